// The part of Bridges that ends a bridge. A removal and a stop take the same path:
//
//   finish() -> lingering -> stop_listening() -> flushing -> flushed() -> end()
//
// They differ only in whether the bridge's record is erased. A bridge whose queue moves ends at
// once, because the queue's next owner resumes after the last message that was stored.
#include <future>
#include <ranges>

#include "base/error_cause.hpp"
#include "gateway/bridges/bridge.hpp"
#include "gateway/bridges/group_feeder.hpp"
#include "io/log.hpp"

namespace canopy::detail {

using boost::system::error_code;

namespace {

constexpr std::chrono::milliseconds review_interval{50};
// Under steady traffic, messages that were on their way cannot be told from new ones.
constexpr std::chrono::seconds linger_time_max{1};
// After so long without progress, a removal fails.
constexpr std::chrono::seconds removal_patience{5};
constexpr std::chrono::seconds stop_patience{2};

}  // namespace

// Once the root has answered, it has sent every message that it had acknowledged.
void Bridges::finish(const BridgePtr& bridge) {
  if (bridge->stage != Bridge::Stage::listening) return;
  if (bridge->reads_log() && bridge->removals.empty()) return end(bridge);
  bridge->stage = Bridge::Stage::lingering;
  bridge->progress_at = net::mono_now();
  bridge->linger_end = bridge->progress_at + linger_time_max;
  bridge->awaits_root = true;
  if (bridge->reads_log()) {
    Completion<GroupHistory> found = bound(
        bridge, [](Bridges&, const BridgePtr& one, error_code error, const GroupHistory& log) {
          if (error && error != errc::no_such_group) return;  // so the removal fails
          one->awaits_root = false;
          if (!error) one->log_end = log.last;
        });
    node_.run(HistoryQuery{relative_name(bridge->group, cluster_), token_of(*bridge)},
              std::move(found));
  } else {
    node_.access(
        relative_name(bridge->group, cluster_),
        bound(bridge, [](Bridges&, const BridgePtr& one, error_code, const GroupDefinition&) {
          one->awaits_root = false;
          one->progress_at = net::mono_now();
        }));
  }
  later(bridge, bridge->review_timer, review_interval, &Bridges::review);
}

// Runs at intervals while a bridge is ending.
void Bridges::review(const BridgePtr& bridge) {
  using enum Bridge::Stage;
  if (bridge->stage == removing || bridge->stage == listening) return;
  const MonoTime now = net::mono_now();
  const auto idle = now - bridge->progress_at;
  if (!bridge->removals.empty() && idle > removal_patience) return flushed(bridge);
  later(bridge, bridge->review_timer, review_interval, &Bridges::review);
  if (bridge->stage == lingering) {
    const bool is_quiet =
        !bridge->awaits_root && bridge->queued() == 0 && idle >= review_interval / 2;
    const bool has_read_log = !bridge->awaits_root && bridge->position.sequence >= bridge->log_end;
    const bool removal_may_fail =
        !bridge->removals.empty() && !bridge->received.empty() && idle > linger_time_max / 2;
    // What still waits at the daemon would be dropped uncounted.
    const bool daemon_has_more =
        is_on_client_ && !bridge->removals.empty() && bridge->unstored == UnstoredMessages::keep &&
        !bridge->reads_log() && (bridge->awaits_root || bridge->queued() != 0);
    if (daemon_has_more && now >= bridge->linger_end + removal_patience / 2) {
      bridge->fail_requests(errc::unavailable);
      bridge->stage = listening;
    } else if (!removal_may_fail && !daemon_has_more &&
               (bridge->reads_log() ? has_read_log : is_quiet || now >= bridge->linger_end)) {
      stop_listening(*bridge);
    }
  }
  advance(bridge);
}

void Bridges::stop_listening(Bridge& bridge) {
  bridge.stage = std::max(bridge.stage, Bridge::Stage::flushing);
  take_stand_in(bridge);
  if (bridge.is_joined()) bridge.subscription.drain();
}

// A bridge whose removal fails keeps any backlog, and goes on.
void Bridges::flushed(const BridgePtr& bridge) {
  if (bridge->removals.empty()) {
    give_up(*bridge);
    return end(bridge);
  }
  const auto go_on = [bridge](Bridges& self, auto error) {
    bridge->fail_requests(error);
    bridge->stage = Bridge::Stage::listening;
    if (!bridge->is_joined()) self.join(bridge);
    if (bridge->sending) {
      self.send(bridge);
    } else {
      self.advance(bridge);
    }
  };
  const bool has_unstored = bridge->backlog() != 0 || (bridge->reads_log() && bridge->awaits_root);
  if (has_unstored && bridge->unstored == UnstoredMessages::keep) {
    log::warn("the bridge from {} to {} was not removed, because it cannot store its backlog",
              bridge->shown_group, bridge->name.queue.name);
    return go_on(*this, explained(errc::unavailable, ErrorCause::bridge_backlog));
  }
  bridge->stage = Bridge::Stage::removing;
  ask(queue::RemoveBridge{bridge->name},
      [bridge, go_on](Bridges& self, const queue::Outcome& outcome) {
        if (bridge->stage != Bridge::Stage::removing) return;
        if (outcome) {
          for (const auto& operation : std::exchange(bridge->removals, {})) operation->complete({});
          self.forget_consumer(*bridge);
          self.give_up(*bridge);
          bridge->lost = 0;
          return self.end(bridge);
        }
        go_on(self, bridge_error(outcome.error().code));
      });
}

// Counts the backlog as lost.
void Bridges::give_up(Bridge& bridge) {
  const std::uint64_t count = bridge.backlog();
  if (count != 0) {
    log::warn(
        "the bridge from {} to {} has stopped before storing all that it had received: {} messages "
        "are lost",
        bridge.shown_group, bridge.name.queue.name, count);
    bridge.lost += count;
    counted_.lost += count;
  }
  bridge.received.clear();
  bridge.subscription.leave();
  bridge.stand_in = {};
  bridge.on(Bridge::JoinEvent::left);
  bridge.sending.reset();
  ++bridge.attempt;
}

void Bridges::end(const BridgePtr& bridge) {
  // A loss that has not been stored must be reported by the next run.
  if (mark_ && is_closed_ && (bridge->may_have_lost_backlog || bridge->lost != 0))
    mark_->keep_set();
  if (is_closed_ && bridge->owes_commit())
    tell_log(*bridge, bridge->stored_position, [](error_code) {});
  bridge->stage = Bridge::Stage::over;
  bridge->mark.reset();
  bridge->pause.reset();
  bridge->subscription.leave();
  bridge->stand_in = {};
  bridge->fail_requests(is_closed_ ? errc::shutting_down : errc::no_such_bridge);
  std::erase_if(bridges_, [&](const auto& entry) { return entry.second == bridge; });
  progress_.notify_all();
}

// --- When a queue moves ---

void Bridges::join_cluster(std::shared_ptr<WaitingBridges> waiting) {
  const std::lock_guard lock(mutex_);
  waiting_ = std::move(waiting);
}

void Bridges::retire() {
  const std::lock_guard lock(mutex_);
  service_ = nullptr;
  pause_.reset();
  host_->close();
  end_feeders();
  for (const BridgePtr& bridge : all()) {
    let_backlog_wait(*bridge);
    queue_has_gone(bridge);
  }
}

// A bridge that reads a log can always resume. Only one that simply listens keeps its subscription.
void Bridges::let_backlog_wait(Bridge& bridge) {
  if (bridge.reads_log() && !bridge.stand_in) return;
  if (bridge.stage != Bridge::Stage::listening || !bridge.is_joined() || bridge.stand_in) {
    take_stand_in(bridge);
    bridge.end_subscription();
    if (bridge.received.empty()) return;
  }
  waiting_->put(std::exchange(static_cast<Backlog&>(bridge), {}));
  bridge.on(Bridge::JoinEvent::left);
}

bool Bridges::is_over() const {
  const std::lock_guard lock(mutex_);
  return service_ == nullptr;
}

void Bridges::queue_has_gone(const BridgePtr& bridge) {
  if (service_ != nullptr)
    log::info("the bridge from {} ends here: the queue {} was deleted or has moved",
              bridge->shown_group, bridge->name.queue.name);
  // The outcome of an empty part tells a deletion from a move.
  if (service_ != nullptr && bridge->has_consumer()) {
    ask(queue::SendMulticasts{bridge->name, {}, {}, 0},
        [bridge](Bridges& self, const queue::Outcome& sent) {
          if (sent.has_error() && sent.error().redirect.empty() && is_gone(sent.error()))
            self.forget_consumer(*bridge);
        });
  }
  if (waiting_) bridge->fail_requests(errc::shutting_down);  // so the router repeats them
  end(bridge);
}

void Bridges::store_forwarded(queue::SendMulticasts action, const std::function<void(errc)>& done) {
  const std::lock_guard lock(mutex_);
  if (service_ == nullptr) return done(errc::unavailable);
  const queue::BridgeName name = action.bridge;
  action.position = {};  // this bridge's own is further
  ask(std::move(action), [name, done](Bridges& self, const queue::Outcome& outcome) {
    if (!outcome) {
      const bool is_gone = bridge_error(outcome.error().code) == errc::no_such_bridge;
      return done(is_gone ? errc::conflict : errc::unavailable);
    }
    const BridgePtr bridge = self.find(name);
    if (bridge) self.update_counts(*bridge, get<queue::Bridge>(*outcome).counts);
    done({});
  });
}

// --- When the gateway stops ---

std::set<GroupName> Bridges::close() {
  const std::lock_guard lock(mutex_);
  is_closed_ = true;
  feeders_end_ = std::chrono::steady_clock::now() + stop_patience;
  for (const auto& [name, feeder] : feeders_) feeder->stop();
  std::set<GroupName> groups;
  for (const BridgePtr& bridge : all())
    if (!bridge->reads_log()) groups.insert(bridge->group);
  return groups;
}

bool Bridges::drain(std::chrono::steady_clock::time_point deadline) {
  std::unique_lock lock(mutex_);
  is_closed_ = true;
  for (const BridgePtr& bridge : all()) finish(bridge);
  // The executor may not be running, and stop() can end a bridge that has no backlog.
  const auto is_idle = [](const BridgePtr& one) {
    return one->backlog() == 0 && (!one->is_joined() || net::mono_now() >= one->linger_end);
  };
  // A feeder's batch stays in its queue, so this wait only avoids duplicates.
  const auto is_feeding = [this] {
    return std::chrono::steady_clock::now() < feeders_end_ &&
           !std::ranges::all_of(feeders_ | std::views::values, &GroupFeeder::is_over);
  };
  while (!std::ranges::all_of(all(), is_idle) || is_feeding()) {
    const auto now = std::chrono::steady_clock::now();
    if (now >= deadline) return false;
    progress_.wait_until(lock, std::min(deadline, now + review_interval));
  }
  return true;
}

void Bridges::stop(std::chrono::steady_clock::time_point deadline) {
  std::unique_lock lock(mutex_);
  is_closed_ = true;
  pause_.reset();
  end_feeders();
  host_->close();
  for (auto left = all(); !left.empty(); left = all()) {
    const BridgePtr& bridge = left.front();
    if (!bridge->reads_log()) {
      store_rest(bridge, lock, deadline);
      give_up(*bridge);
    }
    end(bridge);
  }
  service_ = nullptr;
}

// Flushes on this thread. The store recognizes the messages of a part that was already under way.
void Bridges::store_rest(const BridgePtr& bridge, std::unique_lock<std::mutex>& lock,
                         std::chrono::steady_clock::time_point deadline) {
  using Clock = std::chrono::steady_clock;
  bridge->stage = Bridge::Stage::over;
  stop_listening(*bridge);
  while (bridge->queued() != 0) receive(bridge);
  while ((!bridge->received.empty() || bridge->has_news) && service_ != nullptr &&
         Clock::now() < deadline) {
    const auto stored = std::make_shared<std::promise<bool>>();
    std::future<bool> answer = stored->get_future();
    service_->call(queue::Caller::local_root(bridge->name.queue.account), next_part(*bridge),
                   gateway::make_call([stored](const queue::Outcome& outcome) {
                     stored->set_value(outcome.has_value());
                   }));
    const std::uint64_t attempt = bridge->attempt;
    lock.unlock();
    const auto status = answer.wait_until(std::min(deadline, Clock::now() + stop_patience));
    lock.lock();
    if (status != std::future_status::ready || !answer.get() || attempt != bridge->attempt) return;
    bridge->complete_part();
  }
}

}  // namespace canopy::detail
