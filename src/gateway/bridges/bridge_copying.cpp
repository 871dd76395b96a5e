// The part of Bridges that takes messages from a subscription, and sends them to the queue.
#include <boost/asio/post.hpp>
#include <boost/asio/prefer.hpp>

#include "gateway/bridges/bridge.hpp"
#include "io/log.hpp"

namespace canopy::detail {

using boost::system::error_code;

namespace {

constexpr std::chrono::milliseconds send_pause{200};

}  // namespace

// Takes the next step, if there is one. It may be called at any time.
void Bridges::advance(const BridgePtr& bridge) {
  if (bridge->sending || bridge->stage > Bridge::Stage::flushing) return;
  if (bridge->is_joined() && bridge->stand_in) return;  // whose messages come first
  while (bridge->is_joined() && bridge->received.empty() && watch(bridge)) receive(bridge);
  if (!bridge->received.empty() || bridge->has_news) return send(bridge);
  bridge->from_stand_in.clear();
  if (bridge->stage == Bridge::Stage::flushing) flushed(bridge);
}

// Returns whether events are queued, and otherwise arranges for advance() when one comes. The
// overlay's thread sets the mark as it queues that event, because the executor may be busy for
// long.
bool Bridges::watch(const BridgePtr& bridge) {
  if (bridge->reads_log()) bridge->may_have_lost_backlog = false;
  auto next = mark_ && !bridge->reads_log() ? std::make_shared<BacklogMark::Hold>(mark_) : nullptr;
  auto ready =
      [weak = std::weak_ptr(next),
       tracked = boost::asio::prefer(executor_, boost::asio::execution::outstanding_work.tracked),
       step = bound(bridge, std::mem_fn(&Bridges::advance))]() mutable {
        if (const auto hold = weak.lock()) hold->activate();
        boost::asio::post(tracked, std::move(step));
      };
  const bool has_events =
      SubscriptionReader::of(bridge->subscription).poll(0, std::move(ready)).has_more;
  if (next && (has_events || bridge->may_have_lost_backlog || bridge->lost != 0)) next->activate();
  bridge->mark = std::move(next);
  return has_events;
}

void Bridges::receive(const BridgePtr& bridge) {
  auto events = SubscriptionReader::of(bridge->subscription).poll(part_messages_max, {}).events;
  const StreamPosition position = bridge->subscription.position();
  if (!bridge->reads_log() && durable::is_log_epoch(position.epoch)) {
    // A create has made the group durable. The bridge reads these messages from its log, which may
    // have earlier ones.
    std::erase_if(events, [](const Event& event) {
      const auto* message = std::get_if<Message>(&event);
      return message && durable::is_log_epoch(message->epoch);
    });
    take(*bridge, std::move(events));
    bridge->subscription.leave();
    bridge->on(Bridge::JoinEvent::left);
    bridge->start = Bridge::Start::log_start;
    return join(bridge);
  }
  bridge->position = position;
  if (!bridge->reads_log()) bridge->cursor = SubscriptionReader::of(bridge->subscription).cursor();
  // The mark of an idle group is not worth a write. It is stored when the bridge ends.
  if (events.empty() && !bridge->reads_log()) return;
  bridge->progress_at = net::mono_now();
  bridge->log_problem.clear();
  received(bridge, std::move(events));
}

// Returns the reason if the subscription has ended.
error_code Bridges::take(Bridge& bridge, std::vector<Event> events) {
  for (Event& event : events) {
    if (auto* message = std::get_if<Message>(&event)) {
      if (!bridge.from_stand_in.contains(message->id))
        bridge.received.push_back(std::move(*message));
    } else if (const auto* lost = std::get_if<Lost>(&event)) {
      missed(bridge, lost->count, lost->cause);
    } else if (const auto* gap = std::get_if<Gap>(&event)) {
      gap->last < gap->first ? missed(bridge, 0, gap->cause)
                             : lose(bridge, gap->last - gap->first + 1);
    } else if (const auto* detached = std::get_if<Detached>(&event)) {
      return detached->reason;
    }
  }
  return {};
}

void Bridges::received(const BridgePtr& bridge, std::vector<Event> events) {
  const error_code ended = take(*bridge, std::move(events));
  // The deletion of a log waits only for the bridges of peers.
  if (is_on_client_ && ended == errc::no_such_group && bridge->reads_log())
    missed(*bridge, 0, LossCause::unknown);
  bridge->may_have_lost_backlog = false;
  bridge->has_news |= !ended || bridge->lost != 0 || (is_closed_ && !bridge->cursor.empty());
  if (ended) bridge->on(Bridge::JoinEvent::left);
  if (!ended || bridge->stage >= Bridge::Stage::flushing) return;
  if (log_.allow())
    log::warn("the bridge from {} to {} lost its subscription: {}", bridge->shown_group,
              bridge->name.queue.name, ended.message());
  join_failed(bridge, ended);
}

// A loss of unknown size counts as one, except after the restart of a lone daemon: its root changes
// with every restart, and nobody else can have published. It can only have lost its own backlog,
// or what it published before the bridge had joined.
void Bridges::missed(Bridge& bridge, std::uint64_t count, LossCause cause) {
  const bool is_restart = cause == LossCause::not_subscribed && bridge.joined_first &&
                          !bridge.may_have_lost_backlog &&
                          SubscriptionReader::of(bridge.subscription).resumed_alone;
  if (count != 0) return lose(bridge, count);
  if (is_restart) return;
  ++bridge.lost;
  ++counted_.lost;
  if (log_.allow())
    log::warn("the bridge from {} to {} may have lost messages; that counts as one",
              bridge.shown_group, bridge.name.queue.name);
}

void Bridges::lose(Bridge& bridge, std::uint64_t count) {
  bridge.lost += count;
  counted_.lost += count;
  if (log_.allow())
    log::warn("the bridge from {} to {} has lost {} messages", bridge.shown_group,
              bridge.name.queue.name, count);
}

queue::SendMulticasts Bridges::next_part(Bridge& bridge) const {
  queue::SendMulticasts action = bridge.first_part(cluster_);
  action.lost = bridge.lost;
  if (action.multicasts.size() == bridge.received.size()) {
    action.position = bridge.position;
    action.cursor = bridge.cursor;
    bridge.sent_cursor = bridge.cursor;
  }
  bridge.sending = Bridge::Part{action.multicasts.size(), bridge.lost, action.position};
  bridge.has_news = false;
  ++bridge.attempt;
  return action;
}

void Bridges::send(const BridgePtr& bridge) {
  if (bridge->stage > Bridge::Stage::flushing) return;
  queue::SendMulticasts action = next_part(*bridge);
  ask(std::move(action), [weak = std::weak_ptr(bridge), attempt = bridge->attempt](
                             Bridges& self, const queue::Outcome& outcome) {
    const BridgePtr one = weak.lock();
    if (one && one->stage != Bridge::Stage::over && one->attempt == attempt)
      self.sent(one, outcome);
  });
}

void Bridges::sent(const BridgePtr& bridge, const queue::Outcome& outcome) {
  if (outcome.has_error()) {
    const queue::Error& error = outcome.error();
    if (!error.redirect.empty() || is_gone(error)) return queue_has_gone(bridge);
    if (bridge->is_joined()) bridge->problem = error.message;
    return later(bridge, bridge->send_timer, send_pause, &Bridges::send);
  }
  update_counts(*bridge, get<queue::Bridge>(*outcome).counts);
  if (bridge->is_joined()) bridge->problem.clear();
  bridge->complete_part();
  commit(bridge);
  advance(bridge);
}

// Losses have been added to the total when they happened.
void Bridges::update_counts(Bridge& bridge, const BridgeCounts& counts) {
  if (counts.late > bridge.counts.late && log_.allow())
    log::warn("the bridge from {} to {} has so far skipped {} late messages", bridge.shown_group,
              bridge.name.queue.name, counts.late);
  for_each_count([&](const char*, auto count) {
    if (count != &BridgeCounts::lost) counted_.*count += counts.*count - bridge.counts.*count;
  });
  // A listing may have read the topic's queue just before this part arrived.
  if (is_hidden(bridge.name.queue)) bridge.topic_backlog += counts.sent - bridge.counts.sent;
  bridge.counts = counts;
}

}  // namespace canopy::detail
