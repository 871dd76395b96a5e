#include "sim/cluster/peer_process.hpp"

#include "sim/cluster/memory_logs.hpp"

namespace canopy::sim {

using namespace std::chrono_literals;

PeerProcess::PeerProcess(VirtualNode& node, PeerRef self, const scribe::OverlayConfig& config,
                         NodeOptions options, std::function<void()> ended)
    : node_(node),
      options_(std::move(options)),
      ended_(std::move(ended)),
      handle_(std::make_shared<peer::HostHandle>(
          peer::HostHandle{[this](std::function<void()>&& task) { after({}, std::move(task)); },
                           [](const std::string&) {}})),
      peer_(options_, config, self, *this) {
  peer_.start();
}

// Nothing that the peer does while it is destroyed reaches the network or the disk.
PeerProcess::~PeerProcess() {
  alive_ = false;
  handle_->post_always = [](std::function<void()>&&) {};
  ended_();
  tasks_.clear();
}

void PeerProcess::store_logs(MemoryLogs& logs) {
  for (const wire::GroupState& state : logs.definitions()) scribe().restore(state);
  const MemoryLogs::Gateway gateway{
      [this](std::function<void()> task) { after(1ms, std::move(task)); },
      [this] { return static_cast<std::uint64_t>(wall_now().time_since_epoch() / 1ms); }};
  peer_.durable().server.set_storage(logs.open(gateway), 2 * node_.index() + 1);
  maintain(logs);
}

void PeerProcess::maintain(const MemoryLogs& logs) {
  for (const wire::GroupState& state : logs.definitions())
    peer_.durable().server.maintain(state.group);
  after(30s, [this, &logs] { maintain(logs); });
}

// The peer gets only the ticks that it has asked for, so that a forgotten request shows.
void PeerProcess::tick() {
  while (!tasks_.empty() && tasks_.begin()->first <= now()) {
    tasks_.extract(tasks_.begin()).mapped()();
    peer_.after_input();
  }
  if (tick_at_ <= now()) {
    tick_at_ = never;
    peer_.tick();
  }
  node_.wake_at(std::min(tick_at_, tasks_.empty() ? never : tasks_.begin()->first));
}

void PeerProcess::depart() {
  peer_.depart([] {});
}

// Like the daemon, it flushes its links before it ends.
bool PeerProcess::departed() {
  if (!overlay().departed()) return false;
  for (std::uint32_t other = 0; other < peers().size(); ++other) {
    if (backlog(PeerRef(other)) == 0) continue;
    node_.wake_after(1ms);
    return false;
  }
  return true;
}

WallTime PeerProcess::wall_now() const {
  return WallTime(1'800'000'000s + std::chrono::milliseconds(now().time_since_epoch() / 1ms));
}

void PeerProcess::send(PeerRef to, wire::Message message) {
  if (alive_) node_.send(to, std::move(message));
}

void PeerProcess::wake_at(MonoTime deadline) {
  if (alive_ && deadline < tick_at_) node_.wake_at(tick_at_ = deadline);
}

void PeerProcess::after(Duration delay, std::function<void()> task) {
  if (alive_) node_.wake_at(tasks_.emplace(now() + delay, std::move(task))->first);
}

std::shared_ptr<detail::SubscriptionState> PeerProcess::make_queue(GroupName group,
                                                                   const JoinOptions& options) {
  return std::make_shared<detail::SubscriptionState>(std::move(group), options);
}

void PeerProcess::keep_state(const wire::GroupState& state) {
  if (alive_) node_.keep_state(state);
}

void PeerProcess::forget_state(const Id& group) {
  if (alive_) node_.forget_state(group);
}

}  // namespace canopy::sim
