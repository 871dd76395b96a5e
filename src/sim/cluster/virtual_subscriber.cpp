#include "sim/cluster/virtual_subscriber.hpp"

#include <canopy/pattern.hpp>

#include "overlay/peer/subscriptions/message_run.hpp"
#include "sim/cluster/peer_process.hpp"

namespace canopy::sim {

namespace {

// A NATS client's limits are in bytes, and the setup's are in messages.
constexpr std::size_t typical_message_bytes = 128;

}  // namespace

struct VirtualSubscriber::Session {
  detail::SubscriptionState& queue() const { return detail::SubscriptionState::of(subscription); }

  std::vector<canopy::Event> events;  // that it is working on
  Subscription subscription;          // ends first, so that open requests do not count as declined
};

VirtualSubscriber::VirtualSubscriber(PeerCluster& cluster, NodeIndex node, const std::string& name,
                                     SubscriberSetup setup)
    : RecordedSubscriber(cluster, node, name, std::move(setup)) {
  join();
}

void VirtualSubscriber::join() {
  JoinOptions options = join_options();
  if (setup_.resumes && setup_.has_cursor) options.cursor = cursor_;
  if (!options.pattern && options.queue_group.empty()) options.resume_after = position_;
  if (!setup_.native && options.queue_group.empty() && !options.direct && !options.last &&
      options.requests == 0) {
    const bool is_limited = setup_.queue_messages_max < SubscriberSetup().queue_messages_max;
    nats_ = std::make_shared<NatsReader>(
        is_limited ? setup_.queue_messages_max * typical_message_bytes : options.queue_bytes_max);
    options.shared_room = nats_->room();
  }
  const auto joined = [this](boost::system::error_code error, Subscription subscription) {
    if (error) return end(error);
    const GroupMode mode = subscription.mode();
    session_ = std::make_shared<Session>(Session{{}, std::move(subscription)});
    if (session_->queue().known_to == detail::KnownTo::all) {
      note_joined(mode);
    } else if (PeerProcess* process = cluster_.processes_[record_.node]) {
      // After a head start, a NATS client's flush waits for the rest of the join.
      process->peer().messaging().head_starts().when_complete(
          [this, mode, session = std::weak_ptr(session_)] {
            if (!session.expired()) note_joined(mode);
          });
    }
    session_->queue().returns = setup_.resumes;
    session_->queue().keep_cursor();
    // A client reports these itself (node/client/connection/resume_point.hpp).
    if (position_ && looks_like_pattern(record_.name) && setup_.queue_group.empty() &&
        cursor_.empty())
      note_loss({0, cluster_.now(), LossCause::not_subscribed});
    const auto start = session_->queue().member_start();
    const MonoTime wait_end = jobs_wait_until_;
    // A join that a stopping peer completes does not end the absence.
    if (record_.ended_at == never) jobs_wait_until_ = never;
    if (!setup_.queue_group.empty() && wait_end != never &&
        (wait_end < cluster_.now() || !start.have_jobs_waited))
      note_loss({0, cluster_.now(), LossCause::not_subscribed});
    known_from_ = cluster_.now() + std::chrono::seconds(start.may_be_unknown ? 30 : 0);
    receive_after({});
  };
  cluster_.processes_[record_.node]->peer().messaging().join({record_.name, {}}, options,
                                                             promise_to<Subscription>(joined));
}

void VirtualSubscriber::end(boost::system::error_code error) {
  if (record_.ended_at != never) return;
  note_end(error);
  const bool jobs_wait = !record_.may_drop && cluster_.now() >= known_from_;
  const Duration patience = jobs_wait ? covered_absence_max : Duration();
  jobs_wait_until_ = std::min(jobs_wait_until_, cluster_.now() + patience);
}

void VirtualSubscriber::leave() {
  end();
  note_unread_losses(session_->subscription);
  cursor_ = session_->queue().cursor();
  position_ = std::exchange(session_, nullptr)->subscription.position();
}

void VirtualSubscriber::leave_unannounced() {
  session_->queue().returns = false;
  leave();
}

void VirtualSubscriber::drain() {
  end();
  session_->subscription.drain();
}

// A stopping peer may still complete a join that it has begun.
bool VirtualSubscriber::can_resume() const {
  return setup_.resumes && position_ && record_.ended_at != never && !session_ &&
         (cluster_.serves(record_.node) || cluster_.simulation_.stopped(record_.node));
}

void VirtualSubscriber::resume(NodeIndex node) {
  note_return(node);
  join();
}

void VirtualSubscriber::lose_peer(bool killed) {
  end();
  if (!killed || !session_) return;
  jobs_wait_until_ = cluster_.now();
  for (auto& run : session_->queue().withdraw_work()) {
    std::vector<canopy::Event> jobs;
    if (run.count == 1) {
      jobs.push_back(run.event);
    } else {
      node::take_from_run(std::get<Message>(run.event), run.count, run.count, &jobs);
    }
    for (const canopy::Event& job : jobs)
      record_.died_with.insert(number_in(std::get<Message>(job)));
  }
  leave();
}

void VirtualSubscriber::receive_after(Duration delay) {
  cluster_.after(delay, [this, session = std::weak_ptr(session_)] {
    if (!session.expired()) receive();
  });
}

void VirtualSubscriber::receive() {
  if (cluster_.now() < stalled_until_) return receive_after(stalled_until_ - cluster_.now());
  for (const canopy::Event& event : std::exchange(session_->events, {})) {
    if (std::holds_alternative<Detached>(event)) return leave();
    // The listener disconnects a NATS client that has lost messages by being slow.
    if (nats_ && nats_->has_overflowed() && std::holds_alternative<Lost>(event)) return leave();
    if (const auto* message = std::get_if<Message>(&event); message && message->request)
      reply(*message);
  }
  if (nats_) {
    auto events = nats_->read(session_->queue(), setup_.batch * typical_message_bytes,
                              [this] { receive_after({}); });
    if (!events.empty()) take(std::move(events));
    return;
  }
  const auto received = [this](boost::system::error_code error, std::vector<canopy::Event> events) {
    if (!error) take(std::move(events));  // Otherwise it has left.
  };
  session_->queue().receive(setup_.batch, promise_to<std::vector<canopy::Event>>(received));
}

void VirtualSubscriber::take(std::vector<canopy::Event> events) {
  for (const canopy::Event& event : events) {
    const auto* detached = std::get_if<Detached>(&event);
    detached ? end(detached->reason) : note(event);
  }
  session_->events = std::move(events);
  receive_after(setup_.pause);
}

// The reply repeats the request.
void VirtualSubscriber::reply(const Message& request) {
  PeerProcess* process = cluster_.processes_[record_.node];
  if (!process) return;
  process->after({}, [process, request] {
    process->peer().messaging().reply(request.request->handle, request.payload, {},
                                      promise_to<>([](boost::system::error_code) {}));
  });
}

}  // namespace canopy::sim
