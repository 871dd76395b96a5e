#include "storage/partition/queue_service.hpp"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <sys/statvfs.h>
#include <utility>
#include <variant>

#include <boost/system/system_error.hpp>

#include <canopy/options.hpp>

#include "io/clock.hpp"
#include "io/log.hpp"
#include "io/signal_guard.hpp"
#include "io/thread.hpp"
#include "storage/queue/api/action_traits.hpp"
#include "storage/store/damage.hpp"
#include "storage/store/memory_log.hpp"

namespace canopy::node {

namespace {

// For the answers to what is in the log at the end, and for saving the receives.
constexpr Duration farewell_max = std::chrono::seconds(3);
constexpr Duration farewell_pause = std::chrono::milliseconds(10);

// For deletes: segments of the log, and files of the store until others can go.
constexpr std::uint64_t room_kept_max = std::uint64_t{256} << 20;
constexpr std::uint64_t room_kept_share = 10;  // of a small disk: a tenth
constexpr Duration look_interval = std::chrono::seconds(1);
// Fast senders could use up the reserve within that interval.
constexpr std::uint64_t look_interval_bytes = std::uint64_t{2} << 20;
// Above this much free space, the store is not asked how much it needs.
constexpr std::uint64_t room_ample = std::uint64_t{16} << 30;

// The clock makes up a smaller difference by running faster.
constexpr auto clock_step_min = std::chrono::seconds(2);
// A gateway whose clock differs from its database's has this long to give up the partition, before
// it takes the partition's clock into the future.
constexpr Duration remote_clock_patience = std::chrono::minutes(1);
// After a reboot or a takeover, the time since the last command does not count towards retention.
// Records of the clock bound that time in an idle partition.
constexpr Duration clock_record_interval = std::chrono::hours(1);

}  // namespace

QueueService::QueueService(const QueueServiceOptions& options)
    : directory_(options.directory),
      remote_room_problem_(options.remote_room_problem),
      stored_bytes_max_(options.stored_bytes_max),
      requests_max_(options.requests_max),
      request_bytes_max_(options.request_bytes_max),
      host_(options.host) {
  const SignalGuard guard;
  try {
    const std::function<store::Opened()> reopen = [this, options] {
      // If the volume has disappeared, open() would create an empty store in its place.
      const std::string path = store::store_directory(directory_);
      if (!std::filesystem::exists(path)) throw store::Damage(path, "is missing");
      return open(options);
    };
    host_.start(open(options), options.open_remote ? nullptr : reopen);
  } catch (const store::Damage& damage) {
    throw StartError(damage.what());
  } catch (const boost::system::system_error& error) {
    throw StartError(options.directory + ": " + host_.explain(error.what()));
  }
  clock_ = std::make_shared<PartitionClock>(options.read_time, host_.stored_clock(), host_.time());
  host_.set_clock(clock_->record());
  next_clock_record_ = net::mono_now() + clock_record_interval;
  host_.begin(clock_->now());
  follow_system_clock();
  host_.on_refusal([this] { publish_problem(); });
  thread_ = std::thread([this] { run(); });
}

QueueService::~QueueService() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    asleep_ = false;
  }
  wake_.notify_one();
  thread_.join();
}

store::Opened QueueService::open(const QueueServiceOptions& options) {
  if (options.directory.empty() && !options.open_remote) {
    auto in_memory = std::make_unique<store::MemoryStore>();
    in_memory_ = in_memory.get();
    return {std::move(in_memory), std::make_unique<store::MemoryLog>(host_, post())};
  }
  store::Options store;
  store.owner = options.owner;
  store.log.begin_thread = [] { net::begin_serving_thread("canopy-log"); };
  store.log.on_discard = [this](const std::string& text) {
    ++log_ends_discarded_;
    log::warn("queues: {}", text);
  };
  store.store.memory_bytes = options.memory_bytes;
  store.store.on_problem = [this](const std::string& problem) {
    hand_over([&](Incoming& incoming) {
      incoming.posted.emplace_back([this, problem] { host_.set_store_problem(problem); });
    });
  };
  store.store.on_problem({});  // supersedes the reports of a store that was just closed
  if (options.open_remote) return options.open_remote(std::move(store.store), host_, post());
  return store::open(options.directory, std::move(store), host_, post());
}

// --- From other threads ---

template <class Add>
void QueueService::hand_over(Add add) {
  bool asleep = false;
  {
    const std::lock_guard lock(mutex_);
    add(incoming_);
    asleep = std::exchange(asleep_, false);
  }
  if (asleep) wake_.notify_one();
}

store::Post QueueService::post() {
  return [this](std::function<void()> call) {
    hand_over([&](Incoming& incoming) { incoming.posted.push_back(std::move(call)); });
  };
}

void QueueService::call(queue::Caller caller, queue::Action action,
                        std::shared_ptr<gateway::Call> call) {
  std::vector<gateway::Ask> one;
  one.push_back({std::move(caller), std::move(action), std::move(call)});
  call_all(one);
}

void QueueService::call_all(std::vector<gateway::Ask>& asks) {
  // Those that find no room keep their call.
  hand_over([&](Incoming& incoming) {
    for (gateway::Ask& ask : asks) {
      if (!fits(incoming, ask)) continue;
      incoming.requests.push_back(std::move(ask));
    }
  });
  for (const gateway::Ask& ask : asks)
    if (ask.call)
      ask.call->done(queue::Error{queue::ErrorCode::service_unavailable,
                                  "The service is overloaded. Try again."});
}

// Counts it in if so.
bool QueueService::fits(Incoming& incoming, const gateway::Ask& ask) {
  const std::size_t bytes = sizeof ask + queue::payload_bytes(ask.action);
  const bool room = !stopping_ && incoming.requests.size() < requests_max_ &&
                    incoming.request_bytes + bytes <= request_bytes_max_;
  if (room)
    incoming.request_bytes += bytes;
  else if (!stopping_)
    ++refused_;
  return room;
}

void QueueService::cancelled(const std::shared_ptr<gateway::Call>& call) {
  hand_over([&](Incoming& incoming) { incoming.cancelled.push_back(call); });
}

void QueueService::give_back(queue::QueueName queue, std::vector<std::string> receipt_handles) {
  hand_over([&](Incoming& incoming) {
    incoming.given_back.push_back({std::move(queue), std::move(receipt_handles)});
  });
}

void QueueService::with_store(UseStore use) {
  post()([this, use = std::move(use)] { use(host_.open_store()); });
}

void QueueService::join_cluster() {
  post()([this] { host_.join_cluster(); });
}

std::string QueueService::problem() const {
  const std::lock_guard lock(state_mutex_);
  return problem_;
}

QueueService::Counters QueueService::counters() const {
  Counters counters;
  {
    const std::lock_guard lock(state_mutex_);
    counters = counters_;
  }
  const std::lock_guard lock(mutex_);
  counters.refused = refused_;
  counters.log_ends_discarded = log_ends_discarded_;
  counters.clock_steps = clock_steps_;
  return counters;
}

// --- The loop ---

void QueueService::run() {
  net::begin_serving_thread("canopy-storage");
  MonoTime deadline = never;
  do {
    wait();
    turn();
  } while (!is_over(deadline));
  host_.close();
}

// Once it is to stop: when all that came before is answered, or has taken too long.
bool QueueService::is_over(MonoTime& deadline) {
  std::unique_lock lock(mutex_);
  if (!stopping_) return false;
  if (deadline == never) deadline = net::mono_now() + farewell_max;
  const bool has_requests = !incoming_.requests.empty();
  const bool has_input = !incoming_.empty();
  lock.unlock();  // the log may post
  const bool saved = !has_requests && host_.save_receives();
  if ((has_input || !host_.idle()) && net::mono_now() < deadline) return false;
  if (!saved)
    log::warn(
        "queues: not all receives could be saved: messages in flight on standard queues may be "
        "delivered again early");
  return true;
}

// Until there is something to do.
void QueueService::wait() {
  const std::optional<WallTime> next = host_.next_turn();
  Duration left = next_clock_record_ - net::mono_now();
  if (next) left = std::min<Duration>(left, *next - clock_->now());
  std::unique_lock lock(mutex_);
  // An idle partition of a full database must flush too, so that its log can be cut.
  if (!has_room_ || remote_room_problem_) left = std::min(left, look_interval);
  if (stopping_) left = std::min(left, farewell_pause);
  if (incoming_.empty() && left > Duration()) {
    asleep_ = true;
    wake_.wait_for(lock, left, [this] { return !asleep_; });
    asleep_ = false;
  }
  std::swap(batch_, incoming_);
}

void QueueService::turn() {
  look_at_room();
  for (const auto& call : batch_.posted) call();
  publish_problem();
  follow_system_clock();
  const WallTime now = clock_->now();
  host_.apply(now);
  publish_problem();
  for (gateway::Ask& request : batch_.requests) {
    const WallTime before = std::max(now, host_.time());
    host_.take(std::move(request));
    // A queue that migrates here brings the time of its former partition with it.
    if (host_.time() > before + clock_step_min) step_clock(host_.time());
  }
  for (const auto& call : batch_.cancelled) host_.cancel(call.get());
  for (const GivenBack& given : batch_.given_back) host_.give_back(given.queue, given.handles);
  host_.finish_turn();
  publish_state();
  batch_.posted.clear();
  batch_.requests.clear();
  batch_.cancelled.clear();
  batch_.given_back.clear();
  batch_.request_bytes = 0;
}

void QueueService::follow_system_clock() {
  const MonoTime mono = net::mono_now();
  if (mono >= next_clock_record_) {
    next_clock_record_ = mono + clock_record_interval;
    if (host_.problem().empty()) host_.set_clock(clock_->record());
  }
  const std::chrono::milliseconds lag = clock_->lag();
  if (lag <= clock_step_min) {
    next_clock_step_ = remote_room_problem_ ? mono + remote_clock_patience : mono;
  } else if (mono >= next_clock_step_) {
    next_clock_step_ = mono + look_interval;
    if (host_.may_step_clock(clock_->now())) step_clock(clock_->now() + lag);
  }
}

void QueueService::step_clock(WallTime time) {
  log::warn("queues: the storage's clock steps {} s forward, which does not age stored messages",
            (time - clock_->now()) / std::chrono::seconds(1));
  clock_->step_to(time);
  host_.set_clock(clock_->record());
  ++clock_steps_;
}

// Messages are refused while there is still room for the deletes that make more.
void QueueService::look_at_room() {
  if (has_room_) bytes_since_room_seen_ += batch_.request_bytes;
  const bool due = bytes_since_room_seen_ >= look_interval_bytes ||
                   net::mono_now() - room_seen_ >= look_interval;
  if (!in_memory_ && !remote_room_problem_ && !due) return;
  bytes_since_room_seen_ = 0;
  room_seen_ = net::mono_now();
  std::string problem = room_problem();
  has_room_ = problem.empty();
  host_.set_room_problem(std::move(problem));
}

std::string QueueService::room_problem() const {
  if (remote_room_problem_) return remote_room_problem_();
  if (in_memory_) {
    if (in_memory_->bytes() < stored_bytes_max_) return {};
    return "queues in memory are full (--limit-queues-in-memory): new messages are refused until "
           "some are deleted";
  }
  struct statvfs disk {};
  if (::statvfs(directory_.c_str(), &disk) != 0) return {};
  const std::uint64_t whole = disk.f_blocks * disk.f_frsize;
  const std::uint64_t available = disk.f_bavail * disk.f_frsize;
  if (whole == 0 || available >= room_ample) return {};
  const std::uint64_t reserve = std::min(room_kept_max, whole / room_kept_share);
  const std::uint64_t hysteresis = has_room_ ? 0 : reserve / 4;
  if (available >= reserve + hysteresis + host_.working_bytes()) return {};
  return "the disk is almost full: new messages are refused until space is freed (No space left "
         "outside the reserve for deletes)";
}

// Runs before calls are answered, so that /health agrees with an answer that a client already has.
void QueueService::publish_problem() {
  std::string problem = host_.problem();
  if (problem == problem_) return;  // only this thread writes it
  const std::lock_guard lock(state_mutex_);
  problem_ = std::move(problem);
}

void QueueService::publish_state() {
  publish_problem();
  const std::lock_guard lock(state_mutex_);
  counters_ = {host_.counters(), host_.statistics(), 0};
}

}  // namespace canopy::node
