#include "sim/cluster/virtual_subscriber.hpp"

#include <canopy/pattern.hpp>

#include "overlay/peer/subscriptions/message_run.hpp"
#include "sim/cluster/peer_process.hpp"

namespace canopy::sim {

namespace {

constexpr std::chrono::seconds covered_absence_max{20};

std::size_t number_in(const Message& message) {
  return std::stoul(std::string(message.payload.view().substr(0, 12)));
}

}  // namespace

struct VirtualSubscriber::Session {
  detail::SubscriptionState& queue() const { return detail::SubscriptionState::of(subscription); }

  std::vector<canopy::Event> events;  // that it is working on
  Subscription subscription;          // ends first, so that open requests do not count as declined
};

VirtualSubscriber::VirtualSubscriber(PeerCluster& cluster, SubscriberSetup setup)
    : cluster_(cluster),
      setup_(std::move(setup)),
      record_(cluster.history_.subscribers.back()),
      label_("subscriber" + std::to_string(cluster.history_.subscribers.size() - 1) + ":") {
  record_.queue_group = setup_.queue_group;
  record_.token = setup_.token;
  record_.replays = setup_.replays;
  record_.has_positions = setup_.positions;
  record_.responds = setup_.requests != 0;
  record_.takes_to_one = !setup_.resumes;
  record_.is_slow = setup_.pause != Duration::zero();
  record_.may_drop = setup_.flow != FlowPolicy::wait &&
                     setup_.queue_messages_max < SubscriberSetup().queue_messages_max;
  record_.is_unawaited = setup_.flow == FlowPolicy::drop;
  record_.asked_at = cluster_.now();
  join();
}

void VirtualSubscriber::join() {
  JoinOptions options{.queue_messages_max = setup_.queue_messages_max,
                      .accept_anycast = record_.takes_to_one,
                      .requests = setup_.requests,
                      .token = setup_.token,
                      .presence = setup_.presence,
                      .flow = setup_.flow,
                      .resume_after = position_,
                      .pattern = looks_like_pattern(record_.name),
                      .queue_group = setup_.queue_group,
                      .positions = setup_.positions};
  options.last = setup_.last;
  if (setup_.resumes && setup_.has_cursor) options.cursor = cursor_;
  if (options.pattern || !options.queue_group.empty()) options.resume_after.reset();
  options.direct = setup_.direct;
  if (setup_.replays) options.from = ReplayStart{};
  const auto joined = [this](boost::system::error_code error, Subscription subscription) {
    if (error) return end(error);
    cluster_.trace(record_.node, label_ + "joined", 0);
    record_.joined_at = std::min(record_.joined_at, cluster_.now());
    if (std::exchange(due_back_at_, never) < cluster_.now())
      record_.late_returns.push_back(cluster_.now());
    record_.is_live_only |= subscription.mode() != GroupMode::durable;
    session_ = std::make_shared<Session>(Session{{}, std::move(subscription)});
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
  cluster_.trace(record_.node, label_ + "joins:" + record_.name + ":" + setup_.queue_group,
                 setup_.queue_messages_max);
  cluster_.processes_[record_.node]->peer().messaging().join({record_.name, {}}, options,
                                                             promise_to<Subscription>(joined));
}

void VirtualSubscriber::end(boost::system::error_code error) {
  if (record_.ended_at != never) return;
  record_.ended_at = cluster_.now();
  record_.error = error;
  due_back_at_ = std::min(due_back_at_, cluster_.now() + covered_absence_max);
  const bool jobs_wait = !record_.may_drop && cluster_.now() >= known_from_;
  const Duration patience = jobs_wait ? covered_absence_max : Duration();
  jobs_wait_until_ = std::min(jobs_wait_until_, cluster_.now() + patience);
  cluster_.trace(record_.node, label_ + "ends", static_cast<std::size_t>(error.value()));
}

void VirtualSubscriber::leave() {
  end();
  // Subscription::lost() also counts the jobs whose report a member has not read.
  std::uint64_t unread = record_.queue_group.empty() ? 0 : session_->subscription.lost();
  for (const LossRecord& loss : record_.losses) unread -= std::min(unread, loss.count);
  if (unread != 0) note_loss({unread, cluster_.now(), LossCause::slow_subscriber});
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

void VirtualSubscriber::stall(Duration span) {
  record_.is_slow = true;
  stalled_until_ = cluster_.now() + span;
}

// A stopping peer may still complete a join that it has begun.
bool VirtualSubscriber::can_resume() const {
  return setup_.resumes && position_ && record_.ended_at != never && !session_ &&
         (cluster_.serves(record_.node) || cluster_.simulation_.stopped(record_.node));
}

void VirtualSubscriber::resume(NodeIndex node) {
  record_.node = node;
  record_.has_resumed = true;
  record_.ended_at = never;
  record_.error = {};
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
    if (const auto* message = std::get_if<Message>(&event); message && message->request)
      reply(*message);
  }
  const auto received = [this](boost::system::error_code error, std::vector<canopy::Event> events) {
    if (error) return;  // it has left
    for (const canopy::Event& event : events) note(event);
    session_->events = std::move(events);
    receive_after(setup_.pause);
  };
  session_->queue().receive(setup_.batch, promise_to<std::vector<canopy::Event>>(received));
}

void VirtualSubscriber::note(const canopy::Event& event) {
  const MonoTime now = cluster_.now();
  if (const auto* message = std::get_if<Message>(&event)) {
    const std::size_t number = number_in(*message);
    CANOPY_ASSERT(message->group.name == cluster_.history_.sent.at(number).name);
    record_.received.push_back({number, now, {message->epoch, message->position}});
    cluster_.trace(record_.node, label_ + "got", number);
  } else if (const auto* lost = std::get_if<Lost>(&event)) {
    note_loss({lost->count, now, lost->cause});
  } else if (const auto* gap = std::get_if<Gap>(&event)) {
    note_loss({gap->last == 0 ? 0 : gap->last + 1 - gap->first, now, gap->cause, gap->first});
  } else if (const auto* presence = std::get_if<Presence>(&event)) {
    presence_.members = presence->members;
    presence_.complete = presence->complete;
    presence_.left.insert(presence_.left.end(), presence->left.begin(), presence->left.end());
  } else if (const auto* detached = std::get_if<Detached>(&event)) {
    end(detached->reason);
  }
}

void VirtualSubscriber::note_loss(const LossRecord& loss) {
  record_.losses.push_back(loss);
  cluster_.trace(record_.node, label_ + "told:" + std::to_string(static_cast<int>(loss.cause)),
                 loss.count);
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
