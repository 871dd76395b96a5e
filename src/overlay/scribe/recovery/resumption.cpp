#include "overlay/scribe/recovery/resumption.hpp"

#include "overlay/scribe/recovery/inbox.hpp"
#include "overlay/wire/split.hpp"

namespace canopy::scribe::recovery {

Resumption::Place& Resumption::place_in(const StreamId& stream) {
  const auto [entry, is_new] = places_.try_emplace(stream);
  if (!is_new) return entry->second;
  if (const auto had = terms_.absence->cursor.index_in(hash_of(stream)))
    entry->second = {*had, true};
  return entry->second;
}

Resumption::Verdict Resumption::judge(const wire::Multicast& live) {
  Place& place = place_in(stream_of(live));
  if (live.chain.index <= place.index) return Verdict::drop;
  // A live batch is delivered only whole. One that overlaps the place goes through the Replay,
  // where take() cuts it.
  const bool has_hole = holes_ == Holes::fetched && predecessor_of(live) > place.index;
  const bool follows = !has_hole && live.chain.index - live.count >= place.index;
  if (!follows) caught_up_at_ = never;
  if (is_catching_up()) return Verdict::hold;
  place = {live.chain.index, true};
  return Verdict::deliver;
}

// A new root learns of streams for some time, so later lists can still show that more is missing.
void Resumption::on_survey(const SurveyReply& reply, MonoTime now, bool is_cut_off) {
  if (holes_ == Holes::left_to_member) return;
  for (const Mark& mark : reply.publishers.marks)
    if (mark.index > place_in(mark.stream).index) caught_up_at_ = never;
  if (coverage_ != Coverage::awaited || !reply.publishers.is_final || reply.number < terms_.survey)
    return;
  if (covers_absence(reply.publishers, now)) {
    coverage_ = Coverage::complete;
  } else if (!is_cut_off) {
    coverage_ = Coverage::incomplete;
  }
}

// The subscriber's former peer may have been missing messages for the length of an outage before it
// noticed.
bool Resumption::covers_absence(const Publishers& publishers, MonoTime now) const {
  const Absence& absence = *terms_.absence;
  const MonoTime needed_from =
      std::max(absence.subscribed_at, absence.current_at - config_.outage_max());
  // Ages leave out the time in transit, so a list can seem to begin just after the subscription.
  // One that begins after the subscriber has left may be that of another founding of the group.
  const MonoTime known_by = std::min(needed_from + config_.heartbeat_interval, absence.current_at);
  // A cursor from the future has no usable times.
  if (absence.current_at > now + config_.heartbeat_interval) return false;
  for (const auto& age_ms : {publishers.gap_age_ms, publishers.bypassed_age_ms})
    if (age_ms && time_of(*age_ms, now) > needed_from) return false;
  // The ledger must have begun before the absence, and must not have forgotten any of it.
  if (time_of(publishers.listed_ms, now) > known_by) return false;
  return needed_from >= now - ledger_lifetime(config_);
}

bool Resumption::is_lost(const Replay::Part& part) const {
  return part.kind == Replay::Part::Kind::lost || part.sent_at <= terms_.sealed_at;
}

// A part without a position comes first in an ordered group, because it may hide an earlier one.
bool Resumption::precedes(const Replay::Part& part, const Replay::Part& other) const {
  const auto rank = [this](const Replay::Part& one) {
    const bool has_place = terms_.order != Order::of_publishers && one.message.epoch != 0;
    return std::pair(
        has_place ? wire::Position{one.message.epoch, one.message.sequence} : wire::Position{},
        one.sent_at);
  };
  return rank(part) < rank(other);
}

// Returns the stream's next part for the subscriber, and moves the place over what it is not owed.
// Returns null at the stream's end, or if the next part has yet to be fetched.
const Resumption::PartEntry* Resumption::next_part(const Replay::Stream& stream,
                                                   Place& place) const {
  const MonoTime subscribed_at = terms_.absence->subscribed_at;
  if (!place.started && stream.end_sent_at < subscribed_at)
    place.index = std::max(place.index, stream.end);
  for (auto next = stream.parts.upper_bound(place.index); place.index < stream.end; ++next) {
    if (next == stream.parts.end() || next->second.after > place.index) break;
    const Replay::Part& part = next->second;
    const bool is_void = part.kind == Replay::Part::Kind::failed;
    if (!is_void && (place.started || part.sent_at >= subscribed_at)) return &*next;
    place.index = next->first;
  }
  return nullptr;
}

std::optional<Resumption::Step> Resumption::next(Replay& replay, MonoTime now) {
  if (!is_catching_up()) return std::nullopt;
  if (coverage_ == Coverage::awaited && now >= began_at_ + config_.outage_max())
    coverage_ = Coverage::incomplete;
  // Older messages may be on their way. A silent publisher or root delays the others only briefly,
  // unless they share an order.
  const Duration patience =
      terms_.order == Order::of_publishers ? config_.heartbeat_interval : 2 * config_.outage_max();
  bool waits = coverage_ == Coverage::awaited && now < began_at_ + patience;
  bool is_behind = coverage_ == Coverage::awaited;
  struct Candidate {
    const Replay::Stream* stream = nullptr;
    Place* place = nullptr;
    const PartEntry* entry = nullptr;
  } oldest;
  for (auto& [id, stream] : replay.streams()) {
    Place& place = place_in(id);
    if (const PartEntry* entry = next_part(stream, place)) {
      if (!oldest.entry || precedes(entry->second, oldest.entry->second))
        oldest = {&stream, &place, entry};
    } else if (place.index < stream.end) {
      stream.wanted_after = std::min(stream.wanted_after.value_or(place.index), place.index);
      is_behind = true;
      if (!stream.asked_after || now < stream.first_asked_at + patience) waits = true;
    }
  }
  if (!oldest.entry && !is_behind) caught_up_at_ = now;
  if (!oldest.entry || waits) return std::nullopt;
  return take(*oldest.stream, *oldest.place, *oldest.entry);
}

Resumption::Step Resumption::take(const Replay::Stream& stream, Place& place,
                                  const PartEntry& entry) {
  Step step{.message = {}, .stream = stream.hash};
  if (is_lost(entry.second)) {
    // One report covers the adjacent parts.
    step.index = entry.first;
    for (auto next = stream.parts.upper_bound(step.index);
         next != stream.parts.end() && next->second.after <= step.index &&
         next->second.kind != Replay::Part::Kind::failed && is_lost(next->second);
         ++next)
      step.index = next->first;
    // Before the start, it is unknown how many of the lost messages were owed.
    step.count = place.started ? step.index - place.index : 0;
  } else {
    const wire::Multicast& batch = entry.second.message;
    step.index = entry.first;
    const auto fresh =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(batch.count, step.index - place.index));
    step.message = fresh == batch.count ? batch : wire::slice(batch, batch.count - fresh, fresh);
    step.count = fresh;
  }
  place = {step.index, true};
  accounted_ += step.count;
  ends_in_loss_ = !step.message;
  return step;
}

}  // namespace canopy::scribe::recovery
