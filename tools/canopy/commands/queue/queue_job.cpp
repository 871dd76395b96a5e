#include "canopy/commands/queue/queue_job.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include "canopy/output/output.hpp"
#include "canopy/process/stop_signals.hpp"
#include "storage/queue/api/bridged_message.hpp"

namespace canopy::tools {
namespace {

constexpr std::string_view attribute_variable_prefix = "CANOPY_ATTRIBUTE_";
// Linux refuses to start a program with a larger environment than 128 KiB under some limits.
constexpr std::size_t attribute_variables_bytes_max = std::size_t{64} << 10;

const boost::json::object& object_in(const boost::json::object& object, std::string_view member) {
  static const boost::json::object none;
  const boost::json::value* value = object.if_contains(member);
  return value && value->is_object() ? value->get_object() : none;
}

bool is_encoded(const boost::json::object& message) {
  const auto& encoding =
      object_in(object_in(message, "MessageAttributes"), queue::encoding_attribute);
  return text_of(encoding, "StringValue") == "base64";
}

ShellCommand::Variables attribute_variables(const boost::json::object& message) {
  const boost::json::object& attributes = object_in(message, "MessageAttributes");
  ShellCommand::Variables variables = without_inherited(attribute_variable_prefix);
  std::size_t room = attribute_variables_bytes_max;
  // A bridge's own attributes come first, so that no header of a publisher displaces them.
  for (const bool own : {true, false}) {
    for (const auto& attribute : attributes) {
      const std::string_view key = attribute.key();
      if (key.starts_with("canopy.") != own) continue;
      if (key == queue::encoding_attribute && is_encoded(message)) continue;
      const boost::json::object& given = object_in(attributes, key);
      const bool is_binary = given.contains("BinaryValue");
      const std::string name =
          variable_name(attribute_variable_prefix, key) + (is_binary ? "_BASE64" : "");
      std::string value = text_of(given, is_binary ? "BinaryValue" : "StringValue");
      const bool is_taken = variables[name].has_value();
      if (is_taken || name.size() + value.size() > room) {
        complain(fmt::format(
            "warning: {}: the job does not get the attribute '{}', because {}",
            text_of(message, "MessageId"), key,
            is_taken ? "another one is also called " + name : "the attributes exceed 64 KiB"));
        continue;
      }
      room -= name.size() + value.size();
      variables[name] = std::move(value);
    }
  }
  return variables;
}

ShellCommand::Variables job_variables(const boost::json::object& message) {
  ShellCommand::Variables variables = attribute_variables(message);
  const boost::json::object& system = object_in(message, "Attributes");
  variables["CANOPY_MESSAGE_ID"] = text_of(message, "MessageId");
  variables["CANOPY_MESSAGE_GROUP"] = text_of(system, "MessageGroupId");
  variables["CANOPY_RECEIVE_COUNT"] = text_of(system, "ApproximateReceiveCount");
  return variables;
}

}  // namespace

std::optional<std::string> published_payload(const boost::json::object& message) {
  std::string body = text_of(message, "Body");
  if (is_encoded(message)) return queue::decode_payload(body);
  return body;
}

QueueJob::QueueJob(Context& context, const QueueWork& command, const boost::json::object& message,
                   std::string_view input)
    : command_(command),
      id_(text_of(message, "MessageId")),
      shell_(
          context.client.io(), (context.json ? "exec >&2\n" : "") + command.exec,
          fmt::format("CANOPY_RUN={}-{}", ::getpid(), id_), input, std::nullopt,
          [this](const ShellCommand::Result& result) { status_ = result.status; },
          job_variables(message)) {
  kill_at_forced_exit(shell_.process_group());
}

QueueJob::~QueueJob() { kill_at_forced_exit(0); }

void QueueJob::poll() {
  if (has_ended_) return;
  has_ended_ = shell_.reap();
  if (has_ended_) return kill_at_forced_exit(0);
  if (stop_overdue(command_.grace.value_or(stop_grace))) interrupt();
  if (!kill_at_) {
    if (command_.grace && stop_requested() && !std::exchange(has_seen_stop_, true))
      complain(fmt::format("{}: waiting for the job to finish before stopping (--grace)", id_));
  } else if (std::chrono::steady_clock::now() >= *kill_at_ && !std::exchange(is_killed_, true)) {
    shell_.kill();
    complain(
        fmt::format("{}: killed the unfinished job{}", id_,
                    command_.grace || !stop_requested() ? "" : "; --grace gives it more time"));
  }
}

void QueueJob::interrupt() {
  if (has_ended_ || kill_at_) return;
  kill_at_ = std::chrono::steady_clock::now();
  if (!command_.grace) return;
  *kill_at_ += kill_delay;
  shell_.terminate();
  complain(fmt::format("{}: sent SIGTERM to the unfinished job", id_));
}

}  // namespace canopy::tools
