#include "overlay/scribe/plan/plan_table.hpp"

#include <algorithm>

#include "base/find.hpp"

namespace canopy::scribe {
namespace {

constexpr std::size_t streams_per_group_max = 8;

void collect_stream_peers(const PlanStream& stream, std::vector<PeerRef>& in_use) {
  const auto add_asker = [&](const wire::Multicast& head) {
    if (head.asking.asker) in_use.push_back(head.asking.asker);
  };
  for (const auto& [number, stored] : stream.chunks.all()) {
    if (stored.chunk.head) add_asker(*stored.chunk.head);
  }
  in_use.insert(in_use.end(), stream.place.sources.begin(), stream.place.sources.end());
  in_use.insert(in_use.end(), stream.place.sinks.begin(), stream.place.sinks.end());
  for (const PlanStream::Sink& sink : stream.sinks) in_use.push_back(sink.peer);
  for (const auto& [source, time] : stream.probed_at) in_use.push_back(source);
  for (const auto& [child, feed] : stream.feeds) in_use.push_back(child);
  for (const auto& [peer, child] : stream.routes) in_use.insert(in_use.end(), {peer, child});
  for (const wire::PlanEntry& entry : stream.reports) in_use.push_back(entry.peer);
  if (stream.announcer) in_use.push_back(stream.announcer);
}

}  // namespace

PlanStream* GroupPlans::find(std::uint64_t stream) {
  return find_by(streams, stream, &PlanStream::id);
}

GroupPlans* PlanTable::find(const Id& group) {
  const auto found = plans.find(group);
  if (found == plans.end()) return nullptr;
  const Group* place = groups_.find(group);
  return place && place->has_plans ? &found->second : nullptr;
}

PlanStream* PlanTable::find(const Id& group, std::uint64_t stream) {
  GroupPlans* all = find(group);
  return all ? all->find(stream) : nullptr;
}

PlanStream* PlanTable::add(const Id& group, std::uint64_t stream, std::uint32_t stripes) {
  if (!find(group)) plans.erase(group);
  const auto known = plans.find(group);
  if (known == plans.end() ? plans.size() >= core_.config.planned_groups_max
                           : known->second.streams.size() >= streams_per_group_max)
    return nullptr;
  groups_.find(group)->has_plans = true;
  PlanStream& added = plans[group].streams.emplace_back(group, stream, stripes, chunk_bytes);
  added.active_at = added.chunk_at = core_.now();
  wake_at(core_.now() + times().review);
  return &added;
}

void PlanTable::wake_at(MonoTime deadline) {
  wake = std::min(wake, deadline);
  core_.wake_at(wake);
}

void PlanTable::collect_peers(std::vector<PeerRef>& in_use) const {
  for (const auto& [id, group] : plans) {
    for (const PlanStream& stream : group.streams) collect_stream_peers(stream, in_use);
    for (const auto& [sender, queue] : group.held) {
      in_use.push_back(sender);
      for (const GroupPlans::Held& held : queue) {
        const auto* multicast = get_if<wire::Multicast>(&held.message);
        if (multicast && multicast->asking.asker) in_use.push_back(multicast->asking.asker);
      }
    }
  }
}

}  // namespace canopy::scribe
