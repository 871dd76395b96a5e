#include "overlay/scribe/root/publisher_lists.hpp"

#include "overlay/scribe/recovery/recovery.hpp"

namespace canopy::scribe {
namespace {

using Summary = recovery::Ledgers::Summary;

// `encoded_at` is the time from which the ages in GroupState::ended count.
Summary summary_of(const wire::GroupState& state, MonoTime gap_at, MonoTime encoded_at,
                   MonoTime now) {
  Summary summary{state.publishers, gap_at};
  auto record = state.ended.empty() ? std::nullopt : recovery::decode(state.ended, 0);
  auto* copy = record ? std::get_if<recovery::LedgerCopy>(&*record) : nullptr;
  if (!copy) return summary;
  summary.ended = std::move(copy->publishers.marks);
  for (recovery::Mark& mark : summary.ended) mark.age_ms += recovery::age_of(encoded_at, now);
  if (const auto age_ms = copy->publishers.bypassed_age_ms)
    summary.bypassed_at = recovery::time_of(*age_ms, encoded_at);
  return summary;
}

// For a state that has just arrived.
Summary summary_of(const wire::GroupState& state, MonoTime now) {
  const MonoTime gap_at =
      state.gap_age_ms != 0 ? recovery::time_of(state.gap_age_ms, now) : MonoTime::min();
  return summary_of(state, gap_at, recovery::time_of(state.ended_age_ms, now), now);
}

Buffer encode_ended(const Summary& summary, MonoTime now) {
  recovery::Publishers list{summary.ended};
  if (summary.bypassed_at != MonoTime::min())
    list.bypassed_age_ms = recovery::age_of(summary.bypassed_at, now);
  if (list.marks.empty() && !list.bypassed_age_ms) return {};
  return recovery::encode(recovery::LedgerCopy{std::move(list)});
}

bool has_same_end(const recovery::Mark& one, const recovery::Mark& other) {
  return one.stream == other.stream && one.index == other.index;
}

}  // namespace

// A new publisher's first message waits until the next root has the longer list, but only briefly
// if that peer is slow.
void PublisherLists::add(const Id& id, PeerRef publisher) {
  RootRecord& record = *states_.registry().find(id);
  const wire::Peers& listed = record.state.publishers;
  if (record.listed_since == never || listed.size() == wire::GroupState::publishers_max ||
      std::ranges::contains(listed, publisher))
    return;
  update(id, publisher);
  const Group& group = *table_.find(id);
  // Nobody can miss the message if the group has no member, and none that may resume.
  if (!group.is_member() && group.children.empty() && !record.was_left) return;
  record.listed_by = core_.now() + core_.config.heartbeat_interval / 5;
  core_.wake_at(record.listed_by);
}

bool PublisherLists::delays_publishes(const Id& id) const {
  const RootRecord& record = *states_.registry().find(id);
  if (core_.now() >= record.listed_by) return false;
  const PeerRef successor = states_.successor(id);
  return successor && !RootRegistry::holds(record, successor);
}

void PublisherLists::update(const Id& id, PeerRef next, PeerRef ended) {
  RootRecord* record = states_.registry().find(id);
  const Group* group = table_.find(id);
  if (!record || !record->is_own() || !group || group->standing() != Standing::root) return;
  std::optional<recovery::Ledgers::Summary> summary = recovery_->ledgers().summary(*group, id);
  if (!summary) return;
  wire::Peers& listed = summary->publishers;
  const auto list = [&](PeerRef peer) {
    if (listed.size() < wire::GroupState::publishers_max && !std::ranges::contains(listed, peer))
      listed.push_back(peer);
  };
  if (next) list(next);
  // An idle neighbour stays listed until it ends, so that rare messages cause no further copies.
  wire::GroupState& state = record->state;
  for (const PeerRef peer : state.publishers)
    if (peer != ended && core_.live_peer(core_.boot_mark_of(peer))) list(peer);

  const MonoTime now = core_.now();
  const Summary before = summary_of(state, record->gap_at, record->ended_at, now);
  const bool has_changed =
      !std::ranges::is_permutation(listed, state.publishers) ||
      !std::ranges::equal(summary->ended, before.ended, has_same_end) ||
      summary->bypassed_at > before.bypassed_at + core_.config.heartbeat_interval ||
      group->listed_since != record->listed_since ||
      summary->gap_at > record->gap_at + core_.config.heartbeat_interval;
  if (!has_changed) return;
  state.publishers = std::move(listed);
  state.ended = encode_ended(*summary, now);
  record->ended_at = now;
  record->listed_since = group->listed_since;
  record->gap_at = std::max(record->gap_at, summary->gap_at);
  ++state.version;
  states_.replicate(id, *record);
  keeping_.note_change(id);  // A create or an access change may be waiting for the latest version.
}

void PublisherLists::take_over(const Group& group, const Id& id, const RootRecord& record) {
  recovery_->ledgers().succeed(
      group, id, summary_of(record.state, record.gap_at, record.ended_at, core_.now()));
  update(id);
}

void PublisherLists::inherit(Group& group, PeerRef from, const wire::GroupState& state,
                             MonoTime root_since) {
  recovery::Ledgers& ledgers = recovery_->ledgers();
  const MonoTime now = core_.now();
  const MonoTime theirs = recovery::time_of(state.served_ms, now);
  // Two roots that have served side by side for long may have forgotten their early publishers.
  if (std::max(root_since, theirs) < now - core_.config.retention)
    ledgers.note_gap(group, state.group);
  group.root_since = std::min(root_since, theirs);
  if (state.listed_ms != 0)
    group.listed_since = std::min(group.listed_since, recovery::time_of(state.listed_ms, now));
  ledgers.succeed(group, state.group, summary_of(state, now), from);
  update(state.group);
}

void PublisherLists::add_rival(const Group& group, const wire::GroupState& theirs) {
  recovery_->ledgers().succeed(group, theirs.group, summary_of(theirs, core_.now()));
}

void PublisherLists::remove(PeerRef ended) {
  for (const Id& id : states_.registry().own_groups()) {
    if (std::ranges::contains(states_.registry().find(id)->state.publishers, ended))
      update(id, {}, ended);
  }
}

}  // namespace canopy::scribe
