// Subscriptions. Events stay in the node's queue until the application takes them, so that those of
// a queue group can still go to another member.
#include <poll.h>

#include "c_api/events.hpp"
#include "c_api/held_jobs.hpp"
#include "c_api/options.hpp"
#include "c_api/ready_flag.hpp"
#include "c_api/started_call.hpp"
#include "overlay/peer/subscriptions/subscription_reader.hpp"

namespace canopy::c_api {
namespace {

// After this time, a subscription that is ending returns the jobs whose results are in flight.
constexpr std::chrono::seconds results_wait_max{2};

struct Inbox final : Part, std::enable_shared_from_this<Inbox> {
  explicit Inbox(NodeState& node) : state(node) {}
  Inbox(const Inbox&) = delete;
  Inbox& operator=(const Inbox&) = delete;
  ~Inbox() override {
    if (held) held->leave();
  }

  // Call it without the lock, before jobs are finished. They count as done only when the node's
  // earlier publishes, which may be their results, have succeeded. A client makes room for the next
  // job meanwhile, whereas a peer keeps `job` until then.
  void await_results(std::uint64_t job = 0) {
    if (has_ended || (feed != nullptr ? !feed->has_running_job() : !held)) return;
    const std::uint64_t hold = feed != nullptr ? feed->hold_confirmations() : 0;
    ++awaited_results;
    state.window.after_earlier({}, weak_from_this(), [this, hold, job] { on_results(hold, job); });
  }

  void on_results(std::uint64_t hold, std::uint64_t job) {
    const FailureCount failed = state.failures().of_plain_publishes();
    const std::lock_guard lock(mutex);
    --awaited_results;
    results_changed.notify_all();
    if (has_ended) return;
    if (failed.count != 0) {
      failure = std::string("the subscription has ended and returned its jobs, because ") +
                failed.error().what();
      leave({});
    } else if (feed != nullptr) {
      feed->release_confirmations(hold);
    } else {
      held->confirm(job);
    }
  }

  void interrupt() override {
    if (!held) await_results();
    finish_and_leave({});
  }

  void finish_and_leave(std::span<const std::uint64_t> finished) {
    std::unique_lock lock(mutex);
    const bool has_results = results_changed.wait_for(
        lock, results_wait_max, [this] { return has_ended || awaited_results == 0; });
    leave(has_results ? finished : finished.first(0));
  }

  // These three need the lock.
  void leave(std::span<const std::uint64_t> finished) {
    has_ended = true;
    if (held) held->leave(finished);
    subscription.leave();
    ready->set();
  }

  void require_results() const {
    if (!failure.empty()) throw CallError(CANOPY_UNCONFIRMED, failure);
  }

  HeldJobs& held_jobs() {
    require_results();
    if (!held) throw CallError(CANOPY_INVALID, "subscribe with the option confirm");
    if (has_ended) throw CallError(CANOPY_NOT_JOINED, "the subscription has ended");
    return *held;
  }

  // The flag is cleared first, so no event can come unnoticed.
  detail::SubscriptionReader::Polled poll(std::size_t max_events) const {
    ready->clear();
    auto& queue = detail::SubscriptionReader::of(subscription);
    // Taking the end frees the consumer for another reader, so it comes after the last commit.
    if (!options.consumer.empty() && (options.until || options.until_end))
      max_events = std::min(max_events, std::max<std::size_t>(queue.queued_events(), 2) - 1);
    auto polled = queue.poll(max_events, [flag = ready] { flag->set(); });
    if (polled.has_more || polled.is_over || has_ended) ready->set();
    return polled;
  }

  NodeState& state;
  const std::shared_ptr<const ReadyFlag> ready = std::make_shared<ReadyFlag>();
  Subscription subscription;
  GroupName group;
  JoinOptions options;
  std::atomic<bool> has_ended = false;
  std::mutex mutex;  // keeps `held` in step with the queue
  std::optional<HeldJobs> held;
  client::FeedQueue* feed = nullptr;  // the subscription's queue, on a client
  std::atomic<std::size_t> awaited_results = 0;
  std::condition_variable results_changed;
  std::string failure;  // of a result
};

JoinOptions join_options_from(Options options) {
  for (const char* name : {"queue-group", "consumer"})
    if (Options(options).text(name) == "") Options::refuse(name, "it is empty");
  JoinOptions chosen = clients::read_join(options);
  chosen.token = options.token();
  options.finish();
  return chosen;
}

}  // namespace
}  // namespace canopy::c_api

struct canopy_subscription {
  std::shared_ptr<canopy::c_api::NodeState> node;
  std::shared_ptr<canopy::c_api::Inbox> inbox;
};

int canopy_start_subscribe(canopy_node* node, const char* group, const char* const* options,
                           int timeout_ms, canopy_subscription** subscription, canopy_call** call) {
  using namespace canopy::c_api;
  return guarded_start(call, [&] {
    canopy_subscription*& result = result_place(subscription, "subscription");
    const auto& state = required(node, "node")->node;
    const auto name = canopy::GroupName::parse(required(group, "group"));
    Options given(options);
    const bool confirms = given.flag("confirm");
    const canopy::JoinOptions chosen = join_options_from(given);
    const auto finish = [state, name, chosen, confirms, &result, subject = printable(group)](
                            const boost::system::error_code& error, canopy::Subscription& joined) {
      if (error) throw CallError(error, subject);
      const auto inbox = std::make_shared<Inbox>(*state);
      inbox->group = name;
      inbox->options = chosen;
      inbox->subscription = std::move(joined);
      auto& queue = canopy::detail::SubscriptionReader::of(inbox->subscription);
      inbox->feed = dynamic_cast<canopy::client::FeedQueue*>(&queue);
      if (confirms) inbox->held.emplace(queue);
      inbox->poll(0);
      state->with_node([&](canopy::Node&) { state->attach(inbox); });
      result = new canopy_subscription{state, inbox};
    };
    start_call<canopy::Subscription>(
        state, Deadline(timeout_ms), call,
        [&](canopy::Node& peer, auto done) { peer.async_join(name, chosen, std::move(done)); },
        finish);
  });
}

int canopy_receive(canopy_subscription* subscription, size_t max_events, int timeout_ms,
                   canopy_events** events) {
  using namespace canopy::c_api;
  return guarded([&]() -> int {
    canopy_events*& result = result_place(events, "events");
    const auto& [state, inbox] = *required(subscription, "subscription");
    if (max_events == 0) throw CallError(CANOPY_INVALID, "max_events must be at least 1");
    for (const Deadline deadline(timeout_ms);;) {
      state->require_open();
      if (!inbox->held) inbox->await_results();
      std::unique_lock lock(inbox->mutex);
      inbox->require_results();
      if (inbox->held) inbox->held->require_room();
      auto polled = inbox->poll(max_events);
      if (!polled.events.empty()) {
        auto batch = std::make_unique<EventBatch>(state, inbox->group, std::move(polled.events));
        if (batch->count == 0) continue;
        if (inbox->held) inbox->held->add(*batch);
        result = batch.release();
        return CANOPY_OK;
      }
      lock.unlock();
      state->require_open();
      if (polled.is_over) return fail(CANOPY_NOT_JOINED, "the subscription has ended");
      const int left_ms = deadline.left_ms();
      if (left_ms == 0 && !polled.has_more)
        return fail(CANOPY_TIMED_OUT, "no event has come in time");
      pollfd readable{inbox->ready->fd(), POLLIN, 0};
      ::poll(&readable, 1, left_ms);
    }
  });
}

int canopy_confirm(canopy_subscription* subscription, uint64_t job) {
  using namespace canopy::c_api;
  return guarded([&] {
    const auto& [state, inbox] = *required(subscription, "subscription");
    state->require_open();
    std::unique_lock lock(inbox->mutex);
    inbox->held_jobs().require_number(job);
    lock.unlock();
    inbox->await_results(job);
    lock.lock();
    HeldJobs& held = inbox->held_jobs();
    if (inbox->feed != nullptr) held.confirm(job);
  });
}

int canopy_confirm_and_unsubscribe(canopy_subscription* subscription, const uint64_t* jobs,
                                   size_t count) {
  using namespace canopy::c_api;
  return guarded([&] {
    const auto& [state, inbox] = *required(subscription, "subscription");
    state->require_open();
    std::unique_lock lock(inbox->mutex);
    inbox->held_jobs();
    lock.unlock();
    if (count != 0) inbox->await_results();
    inbox->finish_and_leave({count == 0 ? jobs : required(jobs, "jobs"), count});
  });
}

int canopy_subscription_fd(canopy_subscription* subscription, int* fd) {
  using namespace canopy::c_api;
  return guarded([&] {
    *required(fd, "fd") = -1;
    required(subscription, "subscription")->node->require_open();
    *fd = subscription->inbox->ready->fd();
  });
}

int canopy_start_commit(canopy_subscription* subscription, uint64_t epoch, uint64_t position,
                        int timeout_ms, canopy_call** call) {
  using namespace canopy::c_api;
  return guarded_start(call, [&] {
    const Inbox& inbox = *required(subscription, "subscription")->inbox;
    if (inbox.options.consumer.empty())
      throw CallError(CANOPY_INVALID, "the subscription has no consumer");
    const auto start = [&](canopy::Node& peer, auto done) {
      peer.async_commit(inbox.group, inbox.options.consumer,
                        canopy::StreamPosition{epoch, position}, inbox.options.token,
                        std::move(done));
    };
    start_call<>(subscription->node, Deadline(timeout_ms), call, start,
                 [name = inbox.group.name](const auto& error) {
                   if (error) throw CallError(error, name);
                 });
  });
}

int canopy_unsubscribe(canopy_subscription* subscription) {
  using namespace canopy::c_api;
  return guarded([&] {
    required(subscription, "subscription")->node->require_open();
    subscription->inbox->interrupt();
  });
}

void canopy_subscription_free(canopy_subscription* subscription) {
  if (subscription != nullptr && subscription->node->is_open()) canopy_unsubscribe(subscription);
  canopy::c_api::free_handle(subscription);
}
