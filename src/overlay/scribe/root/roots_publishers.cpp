// The part of Roots that lists a group's publishers in its replicated state. If the root dies, its
// successor asks them what they have published, and so knows whether anything can be missing.
#include "overlay/scribe/flow/loss_reports.hpp"
#include "overlay/scribe/recovery/recovery.hpp"
#include "overlay/scribe/root/roots.hpp"

namespace canopy::scribe {

// A new publisher's first message waits until the next root has the longer list, but only briefly
// if that peer is slow.
void Roots::note_publisher(const Id& id, PeerRef publisher) {
  RootRecord& record = *registry_.find(id);
  const bool has_list = record.state.listing_root != 0;
  if (!has_list ||
      std::ranges::binary_search(record.state.publishers, core_.boot_mark_of(publisher)))
    return;
  list_publishers(id, publisher);
  const Group& group = *table_.find(id);
  // Nobody can miss the message if the group has no member, and none that may resume.
  if (!group.is_member() && group.children.empty() && !record.was_left) return;
  record.listed_by = core_.now() + core_.config.heartbeat_interval / 5;
  core_.wake_at(record.listed_by);
}

bool Roots::delays_publishes(const Id& id) const {
  const RootRecord& record = *registry_.find(id);
  if (core_.now() >= record.listed_by) return false;
  const PeerRef successor = states_.successor(id);
  return successor && !RootRegistry::holds(record, successor);
}

// A successor knows only its neighbours, so a list is of no use in a larger ring.
void Roots::list_publishers(const Id& id, PeerRef next, PeerRef ended) {
  RootRecord* record = registry_.find(id);
  const Group* group = table_.find(id);
  if (!record || !record->is_own() || !group || group->standing() != Standing::root) return;
  wire::GroupState& state = record->state;
  std::optional<std::vector<std::uint64_t>> listed;
  if (!core_.pastry.leaf_set().full()) listed = losses_.recovery()->ledgers().sources(*group, id);
  if (listed) {
    if (next) listed->push_back(core_.boot_mark_of(next));
    for (const std::uint64_t mark : state.publishers)
      if (const PeerRef peer = core_.live_peer(mark); peer && peer != ended)
        listed->push_back(mark);
    std::ranges::sort(*listed);
    listed->erase(std::unique(listed->begin(), listed->end()), listed->end());
  }
  if (listed && listed->size() > wire::GroupState::publishers_max) listed.reset();
  const bool had_list = state.listing_root != 0;
  const bool is_unchanged = listed ? had_list && *listed == state.publishers : !had_list;
  if (is_unchanged) return;
  state.listing_root = listed ? core_.boot_mark_of(core_.self) : 0;
  state.publishers = std::move(listed).value_or(std::vector<std::uint64_t>());
  ++state.version;
  states_.replicate(id, *record);
  keeping_.note_change(id);  // A create or an access change may be waiting for the latest version.
}

void Roots::unlist_publisher(PeerRef ended) {
  for (const Id& id : registry_.own_groups()) {
    if (std::ranges::binary_search(registry_.find(id)->state.publishers, core_.boot_mark_of(ended)))
      list_publishers(id, {}, ended);
  }
}

}  // namespace canopy::scribe
