#include "clients/control/control_subscriptions.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include "clients/control/control_values.hpp"
#include "overlay/node/subscriptions/message_run.hpp"
#include "overlay/scribe/common/group_name.hpp"

namespace canopy::node {

namespace asio = boost::asio;

namespace {

// Taken from a subscription at a time, so that what is taken but not yet written stays small.
constexpr std::size_t pull_bytes = std::size_t{256} << 10;

}  // namespace

ControlSubscriptions::ControlSubscriptions(ControlHost& host, ControlOutbox& outbox,
                                           std::uint64_t client)
    : host_(host),
      outbox_(outbox),
      client_(client),
      room_(std::make_shared<QueueRoom>(host.limits.client_bytes_max)) {}

void ControlSubscriptions::join(JoinId id, const control::Join& request) {
  if (joins_.size() >= host_.limits.joins_max) {
    const std::string text =
        fmt::format("one connection may join at most {} groups: open another connection",
                    host_.limits.joins_max);
    return outbox_.send(id, control::make_answer(failure_answer(errc::limit, text)));
  }
  if (request.batches() && !progress_) track_progress(request);
  Join& added = *(joins_[id] = std::make_shared<Join>());
  added.id = id;
  added.cancel = std::make_shared<asio::cancellation_signal>();
  added.batches = request.batches();
  added.pattern = request.pattern();
  auto done = [this, weak = added.weak_from_this(), signal = added.cancel](
                  boost::system::error_code error, Subscription subscription) {
    const auto pending = weak.lock();
    if (!pending) return;
    if (!error) return joined(*pending, std::move(subscription));
    joins_.erase(pending->id);
    outbox_.send(pending->id, control::make_answer(to_answer(error)));
  };
  host_.node.async_join(
      GroupName{request.name(), request.creator()}, options_of(request),
      asio::bind_cancellation_slot(added.cancel->slot(),
                                   asio::bind_executor(host_.io.get_executor(), std::move(done))));
}

JoinOptions ControlSubscriptions::options_of(const control::Join& request) const {
  JoinOptions options;
  options.queue_messages_max = host_.limits.subscription_messages_max;
  options.queue_bytes_max = host_.limits.subscription_bytes_max;
  options.shared_room = room_;
  options.token = request.token();
  options.presence = request.presence();
  options.last = request.last();
  options.pattern = request.pattern();
  options.accept_anycast = !request.no_anycast();
  options.requests = request.requests();
  // A policy of a later version counts as unset.
  const bool has_flow =
      request.flow() != 0 && request.flow() <= static_cast<std::uint32_t>(FlowPolicy::drop);
  options.flow = has_flow ? static_cast<FlowPolicy>(request.flow()) : host_.limits.flow;
  options.name =
      request.subscriber().empty() ? fmt::format("client {}", client_) : request.subscriber();
  options.consumer = request.consumer();
  if (request.from_kind() != 0)
    options.from =
        ReplayStart{static_cast<ReplayStart::Kind>(request.from_kind()), request.from_value()};
  if (request.has_resume_after())
    options.resume_after =
        StreamPosition{request.resume_after().epoch(), request.resume_after().sequence()};
  return options;
}

void ControlSubscriptions::track_progress(const control::Join& request) {
  progress_ = std::make_shared<detail::ClientProgress>();
  progress_->messages_max = request.messages_max();
  progress_->prefetch = request.prefetch();
  // The overlay's thread may be reading the present room.
  room_ = std::make_shared<QueueRoom>(host_.limits.client_bytes_max);
  detail::SubscriptionState::attach(*room_, progress_);
}

void ControlSubscriptions::cancel(JoinId id) {
  const Join& join = *joins_.at(id);
  if (!join.subscription) return join.cancel->emit(asio::cancellation_type::terminal);
  joins_.erase(id);
  outbox_.send(id, control::make_answer(done_answer()));
}

void ControlSubscriptions::cancel_all() {
  for (const auto& [id, join] : std::exchange(joins_, {}))
    join->cancel->emit(asio::cancellation_type::terminal);
}

void ControlSubscriptions::on_progress(const control::Progress& report) {
  if (!progress_) return;
  progress_->consumed += report.bytes();
  progress_->anycasts -= std::min(progress_->anycasts.load(), report.anycasts());
}

// Subscriptions take turns, starting after the one that filled the channel.
void ControlSubscriptions::on_outbox_empty() {
  for (const bool later : {true, false})
    for (const auto& [id, join] : joins_)
      if (join->subscription && (id > pulled_last_) == later) schedule_pull(*join);
}

std::weak_ptr<ControlSubscriptions::OpenRequests> ControlSubscriptions::open_requests(
    JoinId id) const {
  const auto found = joins_.find(id);
  if (found == joins_.end()) return {};
  return std::shared_ptr<OpenRequests>(found->second, &found->second->requests);
}

void ControlSubscriptions::joined(Join& join, Subscription subscription) {
  join.subscription = std::move(subscription);
  const GroupName group = join.subscription.group();
  const wire::GroupName name{group.name, group.creator};
  control::Joined answer;
  *answer.mutable_group() = control::to_proto(name);
  answer.set_group_id(control::to_proto(scribe::group_id(name, Id::bits)));
  answer.set_pattern(join.pattern);
  answer.set_mode(static_cast<std::uint32_t>(join.subscription.mode()));
  send_event(join, control::make_answer(std::move(answer)), join.subscription.position());
  pull(join);  // sends the report of missed messages together with the new position
}

void ControlSubscriptions::schedule_pull(Join& join) {
  if (outbox_.empty() && !std::exchange(join.pull_pending, true)) pull_poster(join)();
}

// The result may be called on any thread.
std::function<void()> ControlSubscriptions::pull_poster(Join& join) {
  return [this, &io = host_.io, weak = join.weak_from_this()] {
    asio::post(io, [this, weak] {
      if (const auto ready = weak.lock()) pull(*ready);
    });
  };
}

void ControlSubscriptions::pull(Join& join) {
  join.pull_pending = false;
  if (!outbox_.empty()) return;
  auto taken =
      detail::SubscriptionState::of(join.subscription).take_runs(pull_bytes, pull_poster(join));
  join.pull_pending = taken.empty();
  if (!taken.empty()) pulled_last_ = join.id;
  for (auto& delivery : taken) deliver(join, delivery);
  schedule_pull(join);
}

void ControlSubscriptions::deliver(Join& join, detail::SubscriptionState::Delivery& delivery) {
  auto& [event, count, position] = delivery;
  if (count == 1) return send_event(join, translate(join, event), position, &event);
  auto& run = std::get<Message>(event);
  if (join.batches) return send_event(join, to_answer(run, count), position, &event);
  std::vector<Event> messages;
  take_from_run(run, count, count, &messages);
  for (const Event& message : messages) {
    const std::uint64_t later = std::min<std::uint64_t>(--count, position.sequence);
    send_event(join, translate(join, message), {position.epoch, position.sequence - later},
               &message);
  }
}

// Also records the requests that begin or end, and the end of the subscription.
control::AnswerEnvelope ControlSubscriptions::translate(Join& join, const Event& event) {
  if (const auto* message = std::get_if<Message>(&event)) {
    if (message->request) {
      Message& kept = join.requests[message->id];
      kept.id = message->id;
      kept.request = message->request;
    }
    return to_answer(*message);
  }
  if (const auto* ended = std::get_if<RequestEnded>(&event)) {
    join.requests.erase(ended->id);
    return control::make_answer(to_answer(*ended));
  }
  if (const auto* detached = std::get_if<Detached>(&event)) {
    joins_.erase(join.id);
    return control::make_answer(to_answer(detached->reason));
  }
  if (const auto* gap = std::get_if<Gap>(&event)) return control::make_answer(to_answer(*gap));
  if (const auto* lost = std::get_if<Lost>(&event)) return control::make_answer(to_answer(*lost));
  if (const auto* presence = std::get_if<Presence>(&event))
    return control::make_answer(to_answer(*presence));
  control::AnswerEnvelope answer;
  answer.header.mutable_no_last();
  return answer;
}

void ControlSubscriptions::send_event(const Join& join, control::AnswerEnvelope event,
                                      const StreamPosition& position, const Event* source) {
  if (!join.pattern) {
    event.header.mutable_position()->set_epoch(position.epoch);
    event.header.mutable_position()->set_sequence(position.sequence);
  } else if (const auto* message = std::get_if<Message>(source)) {
    event.header.set_matched_name(message->group.name);
  }
  outbox_.send_event(join.id, std::move(event));
}

}  // namespace canopy::node
