#include "gateway/bridges/group_feeder.hpp"

#include <algorithm>
#include <optional>
#include <ranges>
#include <utility>

#include <fmt/format.h>

#include <canopy/error.hpp>

#include "base/text/own_headers.hpp"
#include "base/text_reader.hpp"
#include "gateway/bridges/bridge.hpp"
#include "gateway/bridges/group_content.hpp"
#include "io/clock.hpp"
#include "io/entropy.hpp"
#include "storage/queue/api/arn.hpp"

namespace canopy::detail {

using boost::system::error_code;

namespace {

constexpr std::chrono::seconds poll_time{5};
// A crash delays its batch by this time. It is short, because a log remembers only so many ids.
constexpr std::chrono::seconds visibility_time{6};
constexpr std::chrono::seconds renewal_interval{2};
// A topic's subscription or a group's subjects can close a loop after the bridge was added.
constexpr std::chrono::seconds loop_check_interval{5};
static_assert(loop_check_time_max < loop_check_interval, "checks must not overlap");

std::string refusal_text(const error_code& error) {
  if (!error || (error == errc::no_such_group && error_cause(error) != ErrorCause::deleted))
    return "no subscriber or log has got the message, so it waits in the queue";
  if (error == errc::denied)
    return "access denied: a restricted group needs a token in --bridge-token-file that may "
           "publish, and a client needs an API token with the right `publish`";
  return error.message();
}

}  // namespace

GroupFeeder::GroupFeeder(std::shared_ptr<BridgeHost> host, queue::BridgeName name)
    : host_(std::move(host)), name_(std::move(name)), timer_(host_->executor) {}

// A handler that takes the lock, and calls the step with `bound` and the results.
template <class Step, class... Bound>
auto GroupFeeder::locked(Step step, Bound... bound) {
  return [self = shared_from_this(), step, bound...](auto&&... results) {
    const std::lock_guard lock(self->mutex_);
    ((*self).*step)(bound..., std::forward<decltype(results)>(results)...);
  };
}

template <class Step>
void GroupFeeder::ask(queue::Action action, Step step) {
  host_->call(name_.queue.account, std::move(action), call_on(host_->executor, locked(step)));
}

void GroupFeeder::start() {
  const std::lock_guard lock(mutex_);
  receive();
}

void GroupFeeder::stop() {
  const std::lock_guard lock(mutex_);
  stop_->cancel();
  if (stage_ != Stage::receiving && stage_ != Stage::pausing) return;
  if (const auto poll = poll_.lock()) host_->cancelled(poll);
  timer_.cancel();
  stage_ = Stage::over;
}

bool GroupFeeder::is_over() const {
  const std::lock_guard lock(mutex_);
  return stage_ == Stage::over;
}

// --- A batch ---

void GroupFeeder::receive() {
  stage_ = stop_->cancelled() ? Stage::over : Stage::receiving;
  if (stage_ == Stage::over) return;
  if (!loop_.empty()) {
    check_loop_if_due();
    return pause({});
  }
  queue::ReceiveMessage request;
  request.queue = name_.queue;
  request.messages_max = batch_size_;
  request.bytes_max = part_bytes_max;
  request.visibility_timeout = visibility_time.count();
  request.wait_time_seconds = poll_time.count();
  request.system_attribute_names = {"MessageGroupId", "ApproximateReceiveCount"};
  request.message_attribute_names = {"All"};
  request.for_bridge = true;
  const auto poll = call_on(host_->executor, locked(&GroupFeeder::received), stop_);
  poll_ = poll;
  host_->call(name_.queue.account, std::move(request), poll);
}

void GroupFeeder::received(queue::Outcome outcome) {
  batch_ = {};
  if (outcome) batch_.messages = std::move(get<queue::ReceiveMessageResult>(*outcome).messages);
  if (stage_ == Stage::over) return give_back(0);
  if (!outcome) return queue_failed(outcome.error());
  if (batch_.messages.empty()) {
    problem_.clear();
    return receive();
  }
  check_loop_if_due();
  // The queue may have been deleted and created again, which has removed the bridge.
  stage_ = Stage::confirming;
  ask(queue::SendMulticasts{name_, {}, {}}, &GroupFeeder::confirmed);
}

void GroupFeeder::confirmed(const queue::Outcome& outcome) {
  if (outcome && loop_.empty() && !stop_->cancelled()) return publish();
  give_back(0);
  outcome ? receive() : queue_failed(outcome.error());
}

void GroupFeeder::publish() {
  stage_ = Stage::publishing;
  batch_.unanswered = batch_.acknowledged = batch_.messages.size();
  keep_invisible();
  const GroupName group = group_of(name_);
  const std::string id_prefix = queue::arn_of(name_.queue) + '/';
  PublishOptions common;
  common.ack = ack_;
  common.token = trim_blanks(host_->token_of(group));
  common.chain = node::system_entropy() | 1U;
  for (std::size_t index = 0; index < batch_.messages.size(); ++index) {
    const queue::Message& message = batch_.messages[index];
    std::optional<std::string> message_group;
    if (message.attributes.contains("MessageGroupId"))
      message_group = message.attributes.at("MessageGroupId");
    PublishOptions options = common;
    options.id = id_prefix + message.message_id;
    const Payload payload = group_content(message.body.view(), message.message_attributes,
                                          message_group, options.headers);
    for (const auto& [header, value] : options.headers)
      if (header == key_header) options.key = value;
    host_->node.publish(relative_name(group, host_->cluster), payload, std::move(options),
                        locked(&GroupFeeder::published, index));
  }
}

void GroupFeeder::published(std::size_t index, error_code error, const PublishResult& result) {
  if (!error) ack_ = result.persisted ? Ack::root : Ack::members;
  const bool is_acknowledged = !error && (result.persisted || result.members_reached > 0U);
  if (is_acknowledged && result.duplicate) ++batch_.duplicates;
  if (!is_acknowledged && index < batch_.acknowledged) {
    batch_.acknowledged = index;
    batch_.refusal = error;
  }
  if (--batch_.unanswered == 0) settle();
}

// A publish waits for as long as a subscriber is slow.
void GroupFeeder::keep_invisible() {
  timer_.expires_after(renewal_interval);
  timer_.async_wait(locked(&GroupFeeder::renew_visibility));
}

void GroupFeeder::renew_visibility(error_code cancelled) {
  if (cancelled || stage_ != Stage::publishing) return;
  queue::ChangeMessageVisibilityBatch renewal{name_.queue, {}, true};
  for (const queue::Message& message : batch_.messages)
    renewal.entries.push_back(
        {std::to_string(renewal.entries.size()), message.receipt_handle, visibility_time.count()});
  ask(std::move(renewal), &GroupFeeder::ignore);
  keep_invisible();
}

// Deletes the acknowledged messages, and returns the others to the queue.
void GroupFeeder::settle() {
  stage_ = Stage::deleting;
  timer_.cancel();
  const bool is_too_large = batch_.refusal == errc::too_large;
  if (is_too_large) reject(batch_.messages[batch_.acknowledged]);
  give_back(batch_.acknowledged + (is_too_large ? 1 : 0));
  if (batch_.acknowledged == 0)
    return is_too_large ? receive() : pause(refusal_text(batch_.refusal));
  queue::DeleteMessageBatch deletion{name_.queue, {}, true};
  for (const queue::Message& message : batch_.messages | std::views::take(batch_.acknowledged))
    deletion.entries.push_back({std::to_string(deletion.entries.size()), message.receipt_handle});
  const std::uint64_t duplicates = std::min<std::uint64_t>(batch_.duplicates, batch_.acknowledged);
  count({.sent = batch_.acknowledged - duplicates, .duplicates = duplicates});
  ask(std::move(deletion), &GroupFeeder::deleted);
}

// A message that could not be deleted becomes visible, and is published again.
void GroupFeeder::deleted(const queue::Outcome& outcome) {
  if (!outcome) return queue_failed(outcome.error());
  if (batch_.acknowledged != batch_.messages.size() && batch_.refusal != errc::too_large)
    return pause(refusal_text(batch_.refusal));
  problem_.clear();
  backoff_.reset();
  batch_size_ = part_messages_max;
  receive();
}

// The message stays in flight, so the others pass it unless they are of its FIFO message group. Its
// receive counts, so a redrive policy moves it to the dead-letter queue in the end.
void GroupFeeder::reject(const queue::Message& message) {
  rejection_ = fmt::format(
      "the message {} is too large for the group, and stays in the queue: raise --limit-payload, "
      "delete the message, or give the queue a RedrivePolicy",
      message.message_id);
  rejection_end_ = net::mono_now() + 2 * visibility_time;
  batch_size_ = 1;  // The next message may be as large.
  if (message.attributes.at("ApproximateReceiveCount") == "1") count({.refused = 1});
}

// These do not count as received, so an outage of the group makes no dead letters.
void GroupFeeder::give_back(std::size_t first) {
  std::vector<std::string> handles;
  for (const queue::Message& message : batch_.messages | std::views::drop(first))
    handles.push_back(message.receipt_handle);
  if (!handles.empty()) host_->give_back(name_.queue, std::move(handles));
}

void GroupFeeder::count(const BridgeCounts& more) {
  counted_ += more;
  ask(queue::SendMulticasts{.bridge = name_, .shown_group = {}, .multicasts = {}, .counted = more},
      &GroupFeeder::ignore);
}

// --- Waiting ---

void GroupFeeder::queue_failed(const queue::Error& error) {
  if (is_gone(error)) stop_->cancel();
  pause(error.message);
}

void GroupFeeder::pause(std::string problem) {
  stage_ = stop_->cancelled() ? Stage::over : Stage::pausing;
  if (stage_ == Stage::over) return;
  problem_ = std::move(problem);
  batch_size_ = 1;
  timer_.expires_after(backoff_.next());
  timer_.async_wait(locked(&GroupFeeder::resume));
}

void GroupFeeder::resume(error_code cancelled) {
  if (!cancelled) receive();
}

void GroupFeeder::check_loop_if_due() {
  if (net::mono_now() < next_loop_check_) return;
  next_loop_check_ = net::mono_now() + loop_check_interval;
  check_for_loop(host_, name_, locked(&GroupFeeder::loop_checked));
}

void GroupFeeder::loop_checked(const LoopVerdict& verdict) {
  if (verdict.is_complete || !verdict.loop.empty()) loop_ = verdict.loop;
}

// --- Reports ---

void GroupFeeder::measure_backlog(const std::shared_ptr<void>& listing) {
  const auto measured = [self = shared_from_this(), listing](const queue::Outcome& outcome) {
    if (!outcome) return;
    const std::lock_guard lock(self->mutex_);
    self->backlog_ = 0;
    for (const auto& [name, value] : get<queue::GetQueueAttributesResult>(*outcome).attributes)
      self->backlog_ += std::stoull(value);
  };
  host_->call(
      name_.queue.account,
      queue::GetQueueAttributes{
          name_.queue, {"ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"}},
      call_on(host_->executor, measured));
}

void GroupFeeder::describe(BridgeInfo& info) const {
  const std::lock_guard lock(mutex_);
  info.joined = stage_ != Stage::over;
  info.backlog = backlog_;
  info.problem = loop_.empty() ? problem_ : "it waits, because it is part of a loop: " + loop_;
  if (info.problem.empty() && net::mono_now() < rejection_end_) info.problem = rejection_;
}

BridgeCounts GroupFeeder::counted() const {
  const std::lock_guard lock(mutex_);
  return counted_;
}

}  // namespace canopy::detail
