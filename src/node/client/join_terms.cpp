#include "node/client/join_terms.hpp"

#include "overlay/peer/common/shared_content.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/peer/subscriptions/subscription_reader.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::client {

control::Join join_for(const GroupName& group, const JoinOptions& options) {
  constexpr std::size_t window_max = std::size_t{16} << 20;
  const std::size_t by_count =
      wire::flow_bytes(0, std::min(options.queue_messages_max, window_max));
  const auto window = static_cast<std::uint32_t>(
      std::clamp<std::size_t>(std::min(options.queue_bytes_max, by_count), 1, window_max));
  control::Join join;
  join.set_name(group.name);
  join.set_creator(group.creator);
  join.set_window(window);
  join.set_work_window(window);
  join.set_no_anycast(!options.accept_anycast);

  join.set_requests(
      static_cast<std::uint32_t>(std::min<std::size_t>(options.requests, UINT32_MAX)));
  join.set_subscriber(options.name);
  join.set_job_prefetch(options.prefetch);
  join.set_queue_messages_max(options.queue_messages_max);
  join.set_queue_bytes_max(options.queue_bytes_max);
  join.set_token(options.token);
  join.set_presence(options.presence);
  join.set_last(options.last);
  join.set_tells_caught_up(options.tells_caught_up);
  join.set_pattern(options.pattern);
  join.set_token_only(options.token_only);
  join.set_consumer(options.consumer);
  join.set_queue_group(options.queue_group);
  join.set_direct(options.direct);
  join.set_origin(options.origin);
  join.set_filter(options.filter);
  join.set_until_end(options.until_end);
  join.set_identity(options.identity);
  join.set_at_most_once(options.at_most_once);
  join.set_cursor(std::string(detail::cursor_in(options)));
  if (options.flow) join.set_flow(static_cast<std::uint32_t>(*options.flow));
  if (options.from) {
    join.set_from_kind(static_cast<std::uint32_t>(options.from->kind));
    join.set_from_value(options.from->value);
  }
  if (options.until) {
    join.set_until_kind(static_cast<std::uint32_t>(options.until->kind));
    join.set_until_value(options.until->value);
  }
  if (options.resume_after) {
    join.mutable_resume_after()->set_epoch(options.resume_after->epoch);
    join.mutable_resume_after()->set_sequence(options.resume_after->sequence);
  }
  return join;
}

node::Run run_in(const control::AnswerEnvelope& answer, const GroupName& group) {
  const control::Answer& header = answer.header;
  Message run;
  run.group = {header.matched_name().empty() ? group.name : header.matched_name(), group.creator};
  const auto describe = [&run](const auto& first) {
    run.id = value_of(first.id());
    run.epoch = first.epoch();
    run.position = first.position();
    run.stored_at_ms = first.stored_at_ms();
    run.last = first.last();
  };
  const control::MessageBatch& batch = header.message_batch();
  header.has_message() ? describe(header.message()) : describe(batch);
  if (batch.values())
    return node::run_of_values(group.creator, node::to_payload(answer.body), batch.count());
  if (batch.named()) {
    run.group.name.clear();
    return node::run_of_named(std::move(run), {answer.body, batch.count()}, answer.body.size());
  }
  if (batch.count() > 1) {
    run.payload = node::to_payload(answer.body);
    return {std::move(run), batch.count()};
  }
  wire::Content content = answer.content();
  run.payload = node::payload_of(content, answer.body);
  run.headers = std::move(content.headers);
  run.anycast = header.message().anycast();
  return {std::move(run), 1};
}

}  // namespace canopy::client
