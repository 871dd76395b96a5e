#include "overlay/scribe/state/membership.hpp"

#include <algorithm>

#include "overlay/scribe/common/access.hpp"
#include "overlay/scribe/common/planted_bug.hpp"

namespace canopy::scribe {

MonoTime incomplete_until(const Group& group, MonoTime now) {
  const MonoTime missing = group.lost ? group.lost->missing_until(now) : MonoTime{};
  const bool forgotten = planted_bug == PlantedBug::moves_forgotten;
  const MonoTime until = forgotten ? missing : std::max(missing, group.unsettled_until);
  return until > now ? until : MonoTime{};
}

bool only_drops(const Group& group) {
  const auto drops = [](const Child& child) { return child.below.drops == 1; };
  return (!group.is_member() || group.local.drops) && std::ranges::all_of(group.children, drops);
}

MemberTally tally_of(const Group& group, MonoTime now) {
  std::uint64_t members = group.is_member() ? 1 : 0;
  bool complete = incomplete_until(group, now) == MonoTime{};
  bool wanted = group.local.watches_members;
  for (const Child& child : group.children) {
    members += child.below.members;
    complete = complete && child.below.complete;
    wanted = wanted || child.below.watched;
  }
  const auto told = static_cast<std::uint32_t>(std::min<std::uint64_t>(members, members_max));
  return to_tally({told, complete, group.is_member(), wanted, told != 0 && only_drops(group)});
}

std::uint64_t edge_hash(const GroupTable& table, const Group& group, const wire::Peers& path) {
  return path_hash(path, table.peers()) ^ access_hash(group.list());
}

Edge edge_above(const GroupTable& table, const Group& group, const Id& id,
                const wire::Peers& root_path) {
  return {id, edge_hash(table, group, root_path), group.told.bits(),
          group.told.watched ? group.shown.bits() : 0};
}

Edge edge_below(const Group& group, const Id& id, const Child& child) {
  return {id, group.told_path_hash, child.below.bits(),
          child.below.watched ? group.shown.bits() : 0};
}

void take_tally(GroupTable& table, const Group& group, const Id& id, Child& child,
                const MemberTally& tally) {
  if (child.below == tally) return;
  const Edge before = edge_below(group, id, child);
  child.below = tally;
  if (child.acknowledged) {
    table.neighbors.change(child.peer, Side::parent_of, before, edge_below(group, id, child));
  }
  table.members_changed(id);
}

void set_told(GroupTable& table, Group& group, const Id& id, const MemberTally& tally) {
  if (group.told == tally) return;
  const Edge before = edge_above(table, group, id, group.root_path());
  group.told = tally;
  if (!group.parent()) return;
  table.neighbors.change(group.parent(), Side::child_of, before,
                         edge_above(table, group, id, group.root_path()));
}

void set_shown(GroupTable& table, Group& group, const Id& id, const ShownMembers& shown) {
  if (group.shown == shown) return;
  const ShownMembers before = group.shown;
  const auto change = [&](PeerRef peer, Side side, Edge edge) {
    Edge old = edge;
    old.shown = before.bits();
    table.neighbors.change(peer, side, old, edge);
  };
  group.shown = shown;
  for (const Child& child : group.children) {
    if (child.acknowledged && child.below.watched) {
      change(child.peer, Side::parent_of, edge_below(group, id, child));
    }
  }
  if (group.parent() && group.told.watched) {
    change(group.parent(), Side::child_of, edge_above(table, group, id, group.root_path()));
  }
}

bool watched(const Group& group) {
  return group.local.watches_members || std::ranges::any_of(group.children, [](const Child& child) {
           return child.below.watched == 1;
         });
}

wire::PresenceUpdate presence_of(const Group& group, const Id& id) {
  return {id, group.shown.members, group.shown.complete == 1, {}};
}

}  // namespace canopy::scribe
