#include "sim/engine/virtual_node.hpp"

#include <utility>

#include "base/lazy.hpp"
#include "sim/engine/simulation.hpp"

namespace canopy::sim {

VirtualNode::VirtualNode(Simulation& simulation, NodeIndex index, PeerRef self, Random random)
    : simulation_(simulation), index_(index), self_(self), random_(random) {}

MonoTime VirtualNode::now() const { return clock_.local(simulation_.now()); }

PeerTable& VirtualNode::peers() { return simulation_.peers(); }

void VirtualNode::send(PeerRef to, wire::Message message) {
  simulation_.send(*this, to, std::move(message));
}

std::size_t VirtualNode::backlog(PeerRef to) {
  const NodeIndex target = simulation_.node_of(to);
  return simulation_.network().backlog(index_, target, simulation_.now()) +
         simulation_.links().backlog(index_, target);
}

std::size_t VirtualNode::group_backlog(PeerRef to, const Id& group) {
  return simulation_.links().backlog(index_, simulation_.node_of(to), &group);
}

wire::LinkStatus VirtualNode::link_status(PeerRef to) {
  const NodeIndex target = simulation_.node_of(to);
  const SimulationConfig& config = simulation_.config_;
  if (simulation_.network().cut(index_, target, simulation_.now())
          ? config.cuts_refuse
          : config.refusals && simulation_.stopped(target))
    return {.refused = true};
  if (!simulation_.links().limits(index_, target)) return {};
  return {.bytes_sent = simulation_.links().progress(index_, target).delivered,
          .remote = true,
          .round_trip = 2 * simulation_.network().delay(index_, target)};
}

wire::LinkProgress VirtualNode::link_progress(PeerRef to) {
  const NodeIndex target = simulation_.node_of(to);
  if (simulation_.network().cut(index_, target, simulation_.now()) ||
      simulation_.network().cut(target, index_, simulation_.now()) || simulation_.ref(target) != to)
    return {};
  wire::LinkProgress progress = simulation_.links().progress(index_, target);
  if (progress.received_at != MonoTime::min())
    progress.received_at = now() - (simulation_.now() - progress.received_at);
  return progress;
}

void VirtualNode::wake_at(MonoTime deadline) { simulation_.request_wake(*this, deadline); }

void VirtualNode::multicast(const wire::Multicast& message) {
  for (Observer* observer : simulation_.observers_) observer->multicast(index_, message);
  if (!message.asking.asker) return;
  std::size_t replies = 0;
  for (Observer* observer : simulation_.observers_) replies += observer->asked(index_, message);
  peer_->scribe().expect_replies(message, replies);
}

void VirtualNode::gap(const Id& group, const scribe::Missed& missed) {
  for (Observer* observer : simulation_.observers_) observer->gap(index_, group, missed);
}

void VirtualNode::lost(const Id& group, std::uint64_t count, LossCause cause) {
  for (Observer* observer : simulation_.observers_) observer->lost(index_, group, count, cause);
}

void VirtualNode::presence(const Id& group, const scribe::Presence& presence) {
  for (Observer* observer : simulation_.observers_) observer->presence(index_, group, presence);
}

bool VirtualNode::anycast(const wire::Anycast& message) {
  bool taken = true;
  for (Observer* observer : simulation_.observers_) {
    taken = observer->anycast(index_, message) && taken;
  }
  return taken;
}

void VirtualNode::request_over(const wire::MessageId& id, boost::system::error_code) {
  for (Observer* observer : simulation_.observers_) observer->request_over(index_, id);
}

void VirtualNode::detached(const Id& group, boost::system::error_code reason) {
  for (Observer* observer : simulation_.observers_) observer->detached(index_, group, reason);
}

void VirtualNode::forget_state(const Id& group) {
  if (disk_) disk_->erase(group);
}

void VirtualNode::keep_state(const wire::GroupState& state) {
  get_or_make(disk_)[state.group] = state;
  peer_->scribe().written(state.group, state.epoch, state.version);
}

}  // namespace canopy::sim
