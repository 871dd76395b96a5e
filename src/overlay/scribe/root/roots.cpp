// The part of Roots that begins epochs, and does the periodic work: reviews and refreshes.
//
// A review compares each record with the ring, and starts the handovers and takeovers that follow
// from it. A refresh confirms the replicas, and lets unused states expire.
#include "overlay/scribe/root/roots.hpp"

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/common/housekeeping.hpp"
#include "overlay/scribe/flow/loss_reports.hpp"
#include "overlay/scribe/state/sequencer.hpp"

namespace canopy::scribe {

namespace {

// Replicas are kept for this many refreshes without a root's confirmation.
constexpr int replica_refreshes = 20;
// A review pauses while so many searches are under way.
constexpr std::size_t review_searches_max = 2048;

}  // namespace

Roots::Roots(Environment& core, GroupTable& table, Tree& tree, Ordering& ordering,
             Tracking& tracking, LossReports& losses, RootSearch& search, RootStates& states,
             Keeping& keeping, Publishes& publishes, Replay replay)
    : core_(core),
      table_(table),
      tree_(tree),
      ordering_(ordering),
      tracking_(tracking),
      losses_(losses),
      search_(search),
      states_(states),
      keeping_(keeping),
      publishes_(publishes),
      registry_(states.registry()),
      transfers_(states.transfers()),
      replay_(std::move(replay)),
      eviction_(core, table, tree, states, keeping) {}

PublisherLists Roots::publishers() {
  return {core_, table_, states_, keeping_, losses_.recovery()};
}

// --- Epochs ---

void Roots::begin_epoch(const Id& id, RootRecord& record, const wire::Position& closed,
                        Succession succession) {
  if (!closed || succession == Succession::rival_unused) record.state.recovered = {};
  record.replaced_root = {};
  Group* group = table_.find(id);
  if (record.state.mode == wire::GroupMode::ordered) {
    record.state.epoch = ordering_.begin_epoch(*group, id, record.state.epoch, closed, succession);
  } else {
    ordering_.drop(*group, id);
    ++record.state.epoch;
  }
  ++record.state.version;
  begin_rounds(*group, record);
}

// Chooses the epoch for the rounds of tracked multicasts. An ordered group uses its positions. In
// another group, the state's epoch is raised so that the next root begins above these rounds.
void Roots::begin_rounds(Group& group, RootRecord& record) {
  std::uint64_t epoch = record.state.epoch;
  if (record.state.mode != wire::GroupMode::ordered) {
    const PeerDescriptor& self = core_.env.peers()[core_.self];
    epoch = epoch_above(std::max(group.tracked.epoch, (epoch - 1) << epoch_count_shift), self.id,
                        self.incarnation);
    record.state.epoch = std::max(record.state.epoch, epoch >> epoch_count_shift);
  }
  group.begin_rounds(epoch);
}

void Roots::renew_epoch(const Id& id) {
  RootRecord* record = registry_.find(id);
  CANOPY_ASSERT(record && record->is_own());
  begin_epoch(id, *record);
  states_.replicate(id, *record);
  keeping_.note_change(id);
}

// --- Reviews ---

void Roots::activated() {
  if (!core_.pastry.leaf_set().empty()) search_.arrived();
  ring_changed();
}

void Roots::ring_changed() {
  if (const auto noticed_at = majority_.review()) minority_ended(*noticed_at);
  if (registry_.records().empty()) return;
  repair().ring_changed();
  reviews_.set_next_review(core_.now());
  core_.wake_at(reviews_.next_review_at());
}

void Roots::plan_review() {
  const MonoTime planned = reviews_.next_review_at();
  const MonoTime wanted = std::min(planned, core_.now() + core_.config.heartbeat_interval);
  const MonoTime due = core_.start_timer(wanted);
  reviews_.set_next_review(std::min(planned, due));
}

void Roots::begin_review(MonoTime now) {
  const std::size_t records = registry_.records().size();
  const Duration interval = ReviewSchedule::interval(records, core_.config.heartbeat_interval);
  reviews_.set_next_review(records == 0 ? never : core_.due_at(now + interval));
  reviews_.begin_review();
  repair().begin_review();
  report_lost_rivals();
  probe_resenders();
}

// Looks at the next slice of records.
void Roots::review() {
  if (!core_.pastry.active()) {
    reviews_.abandon_review();
    return;
  }
  if (core_.departing) {
    reviews_.abandon_review();
    repair().pass_all_on();
    return;
  }
  for (const Id& id : reviews_.take_slice(registry_.records())) {
    RootRecord* record = registry_.find(id);
    if (!record) continue;  // It has made room for another.
    const bool still_exists = review_definition(id, *record);
    if (!still_exists) continue;
    const bool inherits = !record->is_own() && core_.pastry.is_root(id) && core_.pastry.may_act(id);
    const bool is_busy =
        record->is_own() ? !search_.may_trace() : inherits && search_.size() >= review_searches_max;
    if (is_busy) {
      reviews_.pause_at(id, core_.now());
      return;
    }
    repair().review(id, *record);
    if (record->is_own()) {
      review_own(id, *record);
    } else {
      review_replica(id, *record, inherits);
    }
  }
  if (!reviews_.is_under_way()) repair().end_review();
}

// --- Refreshes ---

void Roots::plan_refresh() {
  if (refresh_at_ != never) return;
  refresh_at_ = core_.start_timer(core_.now() + core_.config.child_refresh_interval);
}

bool Roots::abandoned(const Id& id, RootRecord& record) {
  const Group* group = table_.find(id);
  CANOPY_ASSERT(group);
  if (group->is_member() || !group->children.empty()) record.touched = core_.now();
  const Config& config = core_.config;
  const Duration expiry = is_filter_group(record.state.name)
                              ? std::min(config.child_expiry, config.empty_group_expiry)
                              : config.empty_group_expiry;
  return !record.state.created && core_.now() - record.touched >= expiry;
}

void Roots::refresh_own(const Id& id) {
  RootRecord* record = registry_.find(id);
  if (!record || !record->is_own() || core_.departing) return;
  if (!abandoned(id, *record)) return states_.replicate(id, *record);
  eviction_.forget_empty_group(id);
}

void Roots::refresh() {
  core_.in_slices(registry_.own_groups(), [this](const Id& id) { refresh_own(id); });
  states_.send_digests();
  const MonoTime since = core_.now() - replica_refreshes * core_.config.child_refresh_interval;
  for (const Id& id : registry_.expired(since, core_.now())) {
    const RootRecord& record = *registry_.find(id);
    if (!record.state.created || repair().may_forget(record)) eviction_.forget(id);
  }
  eviction_.forget_oldest_deletions(core_.config.deletions_max, SIZE_MAX);
  states_.offer_kept();
}

// --- Time ---

void Roots::tick() {
  const MonoTime now = core_.now();
  const std::vector<Id> due = search_.take_due();
  for (const Id& id : due) continue_search(id);
  search_.probe_silent_peers(due);
  if (reviews_.is_review_due(now)) begin_review(now);
  if (reviews_.is_slice_due(now)) review();
  if (refresh_at_ <= now) {
    refresh_at_ = registry_.records().empty() ? never : now + core_.config.child_refresh_interval;
    if (!core_.departing) refresh();
  }
  for (std::size_t left = slice_items_max; left != 0 && eviction_.deadline() <= now; --left)
    eviction_.evict_empty_group(now);
  states_.send_transfers();
  keeping_.look_after_kept();
}

MonoTime Roots::next_deadline() const {
  const MonoTime now = core_.now();
  return std::min({now < orphans_until() ? orphans_until() : never, reviews_.next_deadline(now),
                   refresh_at_, transfers_.next_deadline(), keeping_.next_deadline(),
                   search_.next_deadline(), std::max(now, eviction_.deadline())});
}

}  // namespace canopy::scribe
