#include "clients/nats/expectations.hpp"

#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>

#include <canopy/pattern.hpp>

#include "base/number.hpp"
#include "clients/nats/envelope.hpp"
#include "overlay/wire/durable_messages.hpp"
#include "overlay/wire/log_labels.hpp"

namespace canopy::clients::nats {
namespace {

// The headers of JetStream's features that a log lacks, with the refusals of nats-server.
struct MissingFeature {
  std::string_view header_start;
  std::uint32_t code;
  const char* description;
};
constexpr std::uint32_t bad_request = 10003;
constexpr MissingFeature missing_features[] = {
    {"\nNats-Rollup:", bad_request, nullptr},
    {"\nNats-TTL:", 10166, "per-message TTL is disabled"},
    {"\nNats-Incr:", 10168, "message counters is disabled"},
    {"\nNats-Batch-Id:", 10174, "atomic publish is disabled"},
    {"\nNats-Schedule", 10188, "message schedules is disabled"}};

void add_expectation(durable::Condition& condition, std::string_view key, std::string_view value) {
  // As in JetStream, a malformed number matches no position.
  const std::uint64_t position = read_decimal<std::uint64_t>(value).value_or(UINT64_MAX);
  if (key == "Stream") {
    condition.set_log(std::string(value));
  } else if (key == "Last-Sequence") {
    condition.set_last_position(position);
  } else if (key == "Last-Subject-Sequence") {
    condition.set_last_position_of_name(position);
  } else if (key == "Last-Subject-Sequence-Subject" && !looks_like_pattern(value)) {
    condition.set_name(std::string(value));
  } else if (key == "Last-Msg-Id") {
    const wire::IdHash id =
        wire::hash_publish_id(publish_id({{"Nats-Msg-Id", std::string(value)}}));
    condition.set_last_id(id.data(), id.size());
  } else {
    condition.set_unsupported(bad_request);
  }
}

}  // namespace

// The block is read backwards, because the first of equal headers counts.
std::string condition_of(std::string_view subject, std::string_view header_block) {
  constexpr std::string_view prefix = "\nNats-Expected-";
  if (header_block.find("\nNats-") == std::string_view::npos) return {};
  durable::Condition condition;
  for (const MissingFeature& feature : missing_features)
    if (header_block.contains(feature.header_start)) condition.set_unsupported(feature.code);
  for (std::size_t at = 0; (at = header_block.rfind(prefix)) != std::string_view::npos;
       header_block = header_block.substr(0, at)) {
    std::string_view line = header_block.substr(at + prefix.size());
    line = line.substr(0, line.find_first_of("\r\n"));
    const std::string_view key = line.substr(0, line.find(':'));
    const std::size_t value = line.find_first_not_of(" \t", key.size() + 1);
    if (value != std::string_view::npos) add_expectation(condition, key, line.substr(value));
  }
  if (!condition.has_last_position_of_name() && !condition.name().empty())
    condition.set_unsupported(bad_request);
  if (condition.has_last_position_of_name() && condition.name().empty())
    condition.set_name(std::string(subject));
  return condition.SerializeAsString();
}

std::string refusal_of_condition(std::string_view subject, boost::system::error_code error,
                                 const PublishResult& result) {
  const auto refusal = [&](std::uint32_t number, const std::string& description) {
    return boost::json::serialize(boost::json::object{
        {"error", {{"code", 400}, {"err_code", number}, {"description", description}}},
        {"stream", result.stored_in.empty() ? std::string(subject) : result.stored_in},
        {"seq", 0}});
  };
  switch (error_cause(error)) {
    case ErrorCause::wrong_log: return refusal(10060, "expected stream does not match");
    case ErrorCause::wrong_last_id: return refusal(10070, "wrong last msg ID");
    case ErrorCause::wrong_last_position:
      return refusal(10071, "wrong last sequence: " + std::to_string(result.position));
    case ErrorCause::unchecked_condition:
      for (const MissingFeature& feature : missing_features)
        if (feature.code == result.position && feature.description != nullptr)
          return refusal(feature.code, feature.description);
      return refusal(bad_request, error.message());
    default: return {};
  }
}

}  // namespace canopy::clients::nats
