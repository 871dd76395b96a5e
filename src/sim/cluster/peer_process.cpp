#include "sim/cluster/peer_process.hpp"

#include <algorithm>

#include "sim/cluster/memory_logs.hpp"

namespace canopy::sim {

using namespace std::chrono_literals;

WallTime wall_time_at(MonoTime now) {
  return WallTime(1'800'000'000s + std::chrono::milliseconds(now.time_since_epoch() / 1ms));
}

PeerProcess::PeerProcess(VirtualNode& node, PeerRef self, const scribe::OverlayConfig& config,
                         NodeOptions options, PeerDisk& disk,
                         const std::shared_ptr<interest::Index>& index, std::function<void()> ended)
    : node_(node),
      options_(std::move(options)),
      disk_(disk),
      ended_(std::move(ended)),
      handle_(std::make_shared<peer::HostHandle>(
          peer::HostHandle{[this](std::function<void()>&& task) { after({}, std::move(task)); },
                           [](const std::string&) {}})),
      peer_(options_, config, self, *this, index) {
  // The peer may rewrite its chunks while it reads them.
  for (const std::string& chunk : std::vector(disk_.names)) peer_.interest().names().restore(chunk);
  peer_.name_sync().restore(true);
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

void PeerProcess::keep_names(const std::vector<std::string>& chunks, bool replaces) {
  if (!alive_) return;
  if (replaces) disk_.names.clear();
  disk_.names.insert(disk_.names.end(), chunks.begin(), chunks.end());
}

// A former neighbour is missing if it would be a leaf, even though a farther peer has its place.
scribe::RingStanding PeerProcess::ring_standing() {
  const pastry::LeafSet& leaves = peer_.pastry().lasting_leaves();
  scribe::RingStanding standing{.present = leaves.size()};
  Id lowest = peers().id(peer_.pastry().self());
  for (const pastry::Leaf& leaf : leaves.all()) lowest = std::min(lowest, leaf.id);
  for (const Id& neighbour : disk_.neighbours) {
    const auto is_it = [&](const pastry::Leaf& leaf) { return peers().id(leaf.peer) == neighbour; };
    if (std::ranges::any_of(leaves.all(), is_it) || !leaves.would_take(neighbour)) continue;
    ++standing.missing;
    if (disk_.ended.contains(neighbour)) continue;
    ++standing.silent;
    standing.lacks_lowest_id |= neighbour < lowest;
  }
  if (!standing.is_minority()) has_met_majority_ = true;
  standing.has_met_majority = has_met_majority_;
  return standing;
}

void PeerProcess::keep_state(const wire::GroupState& state) {
  if (alive_) node_.keep_state(state);
}

void PeerProcess::forget_state(const Id& group) {
  if (alive_) node_.forget_state(group);
}

}  // namespace canopy::sim
