// The part of Distributor that takes the answers of roots and logs. An answer releases or refuses
// the copies that wait for it, and may show that subscribers must be told of a loss.
#include <algorithm>

#include "base/error_cause.hpp"
#include "overlay/delivery/distributor.hpp"
#include "overlay/scribe/common/reach.hpp"

namespace canopy::delivery {
namespace {

using Verdict = channel::PendingBatch::Verdict;

wire::GroupName name_of(const channel::PendingBatch& pending, std::uint32_t item) {
  return {std::string(pending.items[item].entry.name), pending.creator};
}

}  // namespace

// Takes an outcome from Scribe for some messages of a subset, which went to their name's group if
// `is_group`, and otherwise into a pattern's tree.
void Distributor::completed(channel::PendingBatch& pending, const Subset& subset,
                            const scribe::PublishOutcome& outcome, bool is_group) {
  if (subset.diverted_from) routes_.completed(*subset.diverted_from, outcome.count);
  const auto error = static_cast<errc>(outcome.error.value());
  const bool is_deleted = error_cause(outcome.error) == ErrorCause::deleted;
  // The root of a deleted group that was not restricted leaves its messages to their publisher.
  const bool skips_group =
      is_deleted && outcome.no_members && is_group && subset.path != Path::both;
  const bool gives_verdict = subset.gated && is_group && !skips_group;
  const bool passes_gate =
      gives_verdict &&
      (error == errc{} || (error == errc::no_such_group && subset.path == Path::group));
  // That a name has no group is not worth reporting, unless the group was deleted.
  const bool says_something = error != errc::no_such_group || is_deleted;
  const auto place = static_cast<std::uint32_t>(pending.outcomes.size());
  pending.outcomes.push_back(outcome);
  if (subset.awaits_subscriber) pending.outcomes.back().members_missing = true;
  if (!pending.tallies.empty() && error == errc{} && !outcome.reach.complete) {
    for (const PeerRef peer : outcome.reach.unreachable) scribe::miss(pending.missed, peer);
    scribe::miss_unnamed(pending.missed, outcome.reach.more);
  }

  const auto first = subset.items.begin() + outcome.offset;
  const Indices items(first, first + outcome.count);
  std::uint32_t offset = 0;
  for (const std::uint32_t index : items) {
    channel::PendingBatch::Item& item = pending.items[index];
    // One outcome describes each message to its publisher. That of its group is preferred to that
    // of a pattern's tree, but does not replace a log's position or an error.
    const bool describes = is_group ? says_something &&
                                          (outcome.persisted || !pending.is_persisted(item)) &&
                                          item.error == errc{}
                                    : item.outcome == channel::PendingBatch::no_outcome;
    item.duplicate |= outcome.duplicate;
    if (subset.awaits_subscriber && item.outcome != channel::PendingBatch::no_outcome)
      pending.outcomes[item.outcome].members_missing = true;
    // With AckMode::none, the publisher does not learn that the group may lack or have the message.
    const bool is_in_doubt = error == errc::timed_out || error == errc::lost_root;
    if (gives_verdict && !passes_gate)
      item.verdict =
          is_in_doubt && pending.ack == wire::AckMode::none ? Verdict::unknown : Verdict::refused;
    if (describes) {
      item.outcome = place;
      item.offset = offset;
    }
    ++offset;
    if (!pending.tallies.empty() && error == errc{}) {
      channel::PendingBatch::Tally& tally = pending.tallies[index];
      const std::uint64_t members =
          outcome.reach.members - std::min<std::uint64_t>(outcome.reach.members, subset.strangers);
      tally.sum += members;
      tally.largest = std::max(tally.largest, members);
      tally.complete &= outcome.reach.complete;
    }
    // The gates or the deleted names finish this further copy.
    if (passes_gate || skips_group) ++item.copies;
    // AckMode::none reports no errors of the root.
    const bool hidden = pending.ack == wire::AckMode::none && subset.gated && item.sequence != 0;
    pending.finish(index, hidden ? errc::no_such_group : error,
                   error == errc{} && !outcome.no_members);
  }
  pending.touch(touched_);
  bool in_doubt = false;
  if (outcome.persisted && pending.terms.labels) {
    in_doubt = note_stored(interest::hash_name(pending.creator, pending.items[*first].entry.name),
                           outcome);
  }
  if (in_doubt) {
    for (const std::uint32_t index : items) pending.items[index].may_be_unsent = true;
  }
  // If the outcome is recoverable, members that the root lacks fetch the message when they rejoin,
  // or are told of its loss then.
  const bool lacks_members = outcome.no_members && !outcome.recoverable;
  if (lacks_members && subset.path == Path::both) {
    missed_.published().note_skipped(
        interest::hash_name(pending.creator, pending.items[*first].entry.name), pending.started);
  }
  const bool only_group_has_it = subset.gated && !is_group && error != errc{};
  if (error == errc::no_such_group || lacks_members || only_group_has_it || outcome.only_stored ||
      in_doubt)
    note_absent_subscribers(pending, subset, in_doubt);
  if (error == errc::no_such_group && !says_something && subset.path == Path::both)
    missed_.skipped_root(interest::hash_name(pending.creator, pending.items[*first].entry.name));
  if (passes_gate)
    gates_.pass(name_of(pending, *first), pending, items, subset.path == Path::created_group);
  if (gives_verdict) verdicts_.review(pending.creator, pending.items[*first].entry.name);
  if (skips_group) deleted_.add(name_of(pending, *first), pending, items);
  after_completion_();
}

// The queue groups of a log get the messages of its subjects, like its other subscribers.
void Distributor::stored(channel::PendingBatch& pending, std::span<const std::uint32_t> items,
                         const scribe::PublishOutcome& outcome) {
  const wire::GroupName log{outcome.stored_in, pending.creator};
  // A member that the table still lacks is told of its loss when its entry arrives.
  missed_.published().note(log.creator, log.name, host_.env.now(), false);
  const interest::Targets* targets = index_.find(log, true);
  if (!targets || targets->queues().empty()) return;
  bool in_doubt = false;
  if (pending.terms.labels) in_doubt = note_stored(targets->hash, outcome);
  if (in_doubt) {
    for (const auto& queue : targets->queues())
      for (const interest::Entry* member : queue.members)
        if (!queue.name.empty()) missed_.skipped_worker(*member);
  }
  if (outcome.duplicate) return;
  for (const std::uint32_t index : items) {
    ++pending.items[index].copies;
    pending.items[index].accepted = true;
  }
  gates_.pass(log, pending, Indices(items.begin(), items.end()), true);
}

// Remembers the positions at which a log has stored these messages. Returns true if they are
// duplicates whose originals this process is not known to have stored. The publisher of those may
// have failed before it distributed them.
bool Distributor::note_stored(std::uint64_t name, const scribe::PublishOutcome& outcome) {
  bool unknown = false;
  for (std::uint32_t offset = 0; offset < outcome.count; ++offset) {
    const std::uint64_t key = name * (2 * outcome.epoch + 1) + outcome.sequence + offset;
    std::uint64_t& slot = stored_[static_cast<std::uint16_t>(key)];
    if (slot != key) unknown = true;
    slot = key;
  }
  return unknown && outcome.duplicate;
}

// Reports a loss to subscribers that the table lists but the message has not reached, as on one
// side of a partition. Without `everybody`, only the subscribers of the subset's tree count.
void Distributor::note_absent_subscribers(const channel::PendingBatch& pending,
                                          const Subset& subset, bool everybody) {
  const std::string_view name = pending.items[subset.items.front()].entry.name;
  if (subset.path == Path::both)
    missed_.skipped_members(interest::hash_name(pending.creator, name), pending.started);
  index_.match(pending.creator, name, matches_);
  for (const interest::Targets* targets : matches_) {
    if (!everybody && (targets->subscribers.empty() || targets->tree().name != subset.tree))
      continue;
    for (const interest::Entry* filter : targets->subscribers) {
      const bool needed_tree = everybody || filter->kind != interest::FilterKind::route_only;
      if (filter->since <= pending.started && !filter->is_away() && needed_tree)
        missed_.skipped(*filter);
    }
    for (const auto& queue : targets->queues())
      for (const interest::Entry* member : queue.members)
        if (everybody) missed_.skipped_worker(*member);
  }
}

}  // namespace canopy::delivery
