#include "canopy/commands/publish/resumed_import.hpp"

#include <fmt/format.h>

#include <canopy/durable.hpp>

#include "canopy/daemon/subscriber.hpp"
#include "canopy/output/output.hpp"

namespace canopy::tools {
namespace {

constexpr std::size_t skipped_bytes_max = std::size_t{16} << 20;
constexpr std::size_t skipped_line_overhead = 96;

std::string_view line_payload(const Buffer& content) {
  wire::Headers headers;
  const auto payload = wire::parse_content(content.view(), headers, SIZE_MAX);
  return payload ? *payload : std::string_view();
}

}  // namespace

void ResumedImport::note(std::uint64_t number, std::uint32_t count, const PublishResult& outcome,
                         const client::PublishBacklog& backlog) {
  if (!outcome.duplicate) first_new_ = std::min(first_new_, number);
  if (number >= first_new_ || outcome.position == 0 || !may_read_ || !problem_.empty()) return;
  for (std::uint32_t i = 0; i < count; ++i) {
    const Line line{number + i, backlog.content(number + i)};
    bytes_ += skipped_line_overhead + line.content.size();
    skipped_[outcome.position + i] = line;
  }
  if (log_.empty()) log_ = outcome.stored_in;
}

bool ResumedImport::is_full() const noexcept { return bytes_ >= skipped_bytes_max; }

void ResumedImport::compare(Context& context, const GroupName& group,
                            const PublishCommand& command) {
  bytes_ = 0;
  compared_.merge(std::exchange(skipped_, {}));
  if (compared_.empty()) return;
  if (log_.empty()) log_ = group.name;
  const error_code error = read_log(context, group, command.token);
  compared_.clear();
  if (!error) return;
  const std::string text = "cannot compare the skipped lines with the log: " + error.message();
  if (error != errc::denied) throw Failure(text, to_failure(error));
  complain("warning: " + text);
  may_read_ = false;
}

error_code ResumedImport::read_log(const Context& context, const GroupName& group,
                                   const std::string& token) {
  std::optional<error_code> end;
  bool has_events = false;
  const Subscriber log(context.client, {log_, group.creator},
                       {.accept_anycast = false,
                        .token = token,
                        .from = ReplayStart{ReplayStart::Kind::position, compared_.begin()->first},
                        .until_end = true},
                       {}, [&](error_code error) {
                         if (error) end = error;
                         has_events = true;
                       });
  while (!compared_.empty() && problem_.empty()) {
    if (!context.client.run([&] { return has_events; }, context.deadline()))
      throw Failure("timed out comparing the skipped lines with the log");
    if (end) return *end;
    const auto taken = log.queue().poll(wire::batch_count_max, [&] { has_events = true; });
    has_events = taken.has_more;
    for (const Event& event : taken.events) {
      if (const auto* message = std::get_if<Message>(&event)) on_stored(group.name, *message);
      if (const auto* detached = std::get_if<Detached>(&event)) return detached->reason;
    }
  }
  return {};
}

void ResumedImport::on_stored(const std::string& subject, const Message& stored) {
  if (!problem_.empty()) return;
  const std::uint64_t position = stored.position;
  compared_.erase(compared_.begin(), compared_.lower_bound(position));
  const auto found = compared_.extract(position);
  if (!found) return;
  const Line& line = found.mapped();
  const std::string_view before = stored.payload.view();
  const std::string_view now = line_payload(line.content);
  if (stored.group.name != subject) {
    problem_ = fmt::format(
        "lines were skipped, because this --id was used for another subject of {}: publish them "
        "with a new id",
        log_);
  } else if (before.size() < now.size() && now.starts_with(before)) {
    problem_ = fmt::format(
        "line {} was skipped, but an earlier run stored only {} of its {} bytes, at #{}: publish "
        "that line again without this --id",
        line.number, before.size(), now.size(), position);
  } else if (now.size() < before.size() && before.starts_with(now)) {
    problem_ = fmt::format(
        "line {} is truncated: it has only {} of the {} bytes that an earlier run stored",
        line.number, now.size(), before.size());
  }
}

}  // namespace canopy::tools
