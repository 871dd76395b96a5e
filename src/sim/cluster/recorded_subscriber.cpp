#include "sim/cluster/recorded_subscriber.hpp"

#include <canopy/pattern.hpp>

namespace canopy::sim {

RecordedSubscriber::RecordedSubscriber(PeerCluster& cluster, NodeIndex node,
                                       const std::string& name, SubscriberSetup setup)
    : cluster_(cluster),
      setup_(std::move(setup)),
      record_(cluster.history_.subscribers.emplace_back(node, name)),
      label_("subscriber" + std::to_string(cluster.history_.subscribers.size() - 1) + ":") {
  record_.queue_group = setup_.queue_group;
  record_.token = setup_.token;
  record_.replays = setup_.replays;
  record_.is_native = setup_.native;
  record_.responds = setup_.requests != 0;
  record_.takes_to_one = !setup_.resumes && (setup_.native || setup_.requests != 0);
  record_.is_slow = setup_.pause != Duration::zero();
  record_.may_drop = setup_.flow != FlowPolicy::wait &&
                     setup_.queue_messages_max < SubscriberSetup().queue_messages_max;
  record_.is_unawaited = setup_.flow == FlowPolicy::drop;
  record_.asked_at = cluster_.now();
  cluster_.trace(node, label_ + "joins:" + name + ":" + setup_.queue_group,
                 setup_.queue_messages_max);
}

std::size_t RecordedSubscriber::number_in(const Message& message) {
  return std::stoul(std::string(message.payload.view().substr(0, 12)));
}

JoinOptions RecordedSubscriber::join_options() const {
  JoinOptions options{.queue_messages_max = setup_.queue_messages_max,
                      .accept_anycast = record_.takes_to_one,
                      .requests = setup_.requests,
                      .token = setup_.token,
                      .presence = setup_.presence,
                      .flow = setup_.flow,
                      .pattern = looks_like_pattern(record_.name),
                      .queue_group = setup_.queue_group};
  options.last = setup_.last;
  options.until_end = setup_.until_end;
  options.direct = setup_.direct;
  if (setup_.replays) options.from = ReplayStart{};
  return options;
}

void RecordedSubscriber::stall(Duration span) {
  record_.is_slow = true;
  stalled_until_ = cluster_.now() + span;
}

void RecordedSubscriber::note_joined(GroupMode mode) {
  cluster_.trace(record_.node, label_ + "joined", 0);
  record_.joined_at = std::min(record_.joined_at, cluster_.now());
  if (std::exchange(due_back_at_, never) < cluster_.now())
    record_.late_returns.push_back(cluster_.now());
  record_.is_live_only |= mode != GroupMode::durable;
}

void RecordedSubscriber::note_return(NodeIndex node) {
  record_.node = node;
  record_.has_resumed = true;
  record_.ended_at = never;
  record_.error = {};
  cluster_.trace(node, label_ + "returns", 0);
}

void RecordedSubscriber::note_end(boost::system::error_code error) {
  if (record_.ended_at != never) return;
  record_.ended_at = cluster_.now();
  record_.error = error;
  due_back_at_ = std::min(due_back_at_, cluster_.now() + covered_absence_max);
  cluster_.trace(record_.node, label_ + "ends", static_cast<std::size_t>(error.value()));
}

void RecordedSubscriber::note(const canopy::Event& event) {
  const MonoTime now = cluster_.now();
  if (const auto* message = std::get_if<Message>(&event)) {
    const std::size_t number = number_in(*message);
    CANOPY_ASSERT(message->group.name == cluster_.history_.sent.at(number).name);
    record_.received.push_back({number, now, {message->epoch, message->position}, record_.node});
    cluster_.trace(record_.node, label_ + "got", number);
  } else if (const auto* lost = std::get_if<Lost>(&event)) {
    note_loss({lost->count, now, lost->cause});
  } else if (const auto* gap = std::get_if<Gap>(&event)) {
    note_loss({gap->last == 0 ? 0 : gap->last + 1 - gap->first, now, gap->cause, gap->first});
  } else if (const auto* presence = std::get_if<Presence>(&event)) {
    presence_.members = presence->members;
    presence_.complete = presence->complete;
    presence_.left.insert(presence_.left.end(), presence->left.begin(), presence->left.end());
  } else if (const auto* sync = std::get_if<Sync>(&event)) {
    record_.syncs.push_back({sync->state, now, record_.received.size(), record_.losses.size()});
  } else if (const auto* detached = std::get_if<Detached>(&event)) {
    note_end(detached->reason);
  }
}

void RecordedSubscriber::note_loss(const LossRecord& loss) {
  record_.losses.push_back(loss);
  cluster_.trace(record_.node, label_ + "told:" + std::to_string(static_cast<int>(loss.cause)),
                 loss.count);
}

void RecordedSubscriber::note_unread_losses(const Subscription& subscription) {
  std::uint64_t unread = record_.queue_group.empty() ? 0 : subscription.lost();
  for (const LossRecord& loss : record_.losses) unread -= std::min(unread, loss.count);
  if (unread != 0) note_loss({unread, cluster_.now(), LossCause::slow_subscriber});
}

}  // namespace canopy::sim
