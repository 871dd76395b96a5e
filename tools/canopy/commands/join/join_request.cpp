#include "canopy/commands/join/join_request.hpp"

#include <fmt/format.h>
#include <unistd.h>

namespace canopy::tools {
namespace {

// Bytes of unconfirmed work for each group. A remote daemon needs more to fill a long link.
constexpr std::uint32_t local_work_window = 2U << 20;
constexpr std::uint32_t remote_work_window = 4U << 20;

}  // namespace

void check_daemon(Context& context, const JoinCommand& command) {
  if (command.at_most_once && !context.client.version(context.deadline()).library_options())
    throw Failure("this daemon does not support --at-most-once: upgrade canopyd");
  if (command.until_end || !command.filter.empty())
    context.client.require_log_labels(command.until_end ? "--until-end" : "--filter",
                                      context.deadline());
}

control::Join join_request(const Context& context, const JoinCommand& command,
                           const wire::GroupName& group, std::uint64_t messages_max) {
  control::Join join;
  join.set_name(group.name);
  join.set_creator(group.creator);
  join.set_token(command.token);
  join.set_pattern(command.pattern);
  join.set_queue_group(command.queue_group);
  join.set_at_most_once(command.at_most_once);
  join.set_no_positions(!command.positions);
  join.set_presence(command.presence);
  join.set_last(command.last);
  join.set_until_end(command.until_end);
  join.set_no_anycast(!command.accept_anycast || command.until);  // anycasts have no position
  join.set_standby(command.standby);
  if (command.flow) join.set_flow(static_cast<std::uint32_t>(*command.flow));
  join.set_batches(true);
  join.set_consumer(command.consumer);
  join.set_named_batches(true);
  join.set_filter(command.filter);
  if (command.from) {
    join.set_from_kind(static_cast<std::uint32_t>(command.from->kind));
    join.set_from_value(command.from->value);
  }
  join.set_subscriber(command.name.empty() ? fmt::format("canopy join, pid {}", ::getpid())
                                           : command.name);
  join.set_identity(command.name);
  join.set_work_window(context.client.address().server ? remote_work_window : local_work_window);
  join.set_messages_max(messages_max);
  join.set_prefetch(command.prefetch);
  return join;
}

void check_joined(const JoinCommand& command, const std::string& label,
                  const control::Joined& joined) {
  if (command.pattern && !joined.pattern())
    throw Failure("this daemon does not support patterns: upgrade canopyd");
  if (!command.queue_group.empty() && !joined.queue_group())
    throw Failure("this daemon does not support queue groups: upgrade canopyd");
  if ((command.from || !command.consumer.empty()) &&
      control::mode_of(joined.mode()) != wire::GroupMode::durable)
    throw Failure("this daemon does not support durable groups: upgrade canopyd");
  if (command.until && control::mode_of(joined.mode()) != wire::GroupMode::durable)
    throw Failure(fmt::format("{}: --until needs a durable group", label));
}

}  // namespace canopy::tools
