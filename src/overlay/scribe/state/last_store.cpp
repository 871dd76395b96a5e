#include "overlay/scribe/state/last_store.hpp"

#include <algorithm>
#include <cstddef>
#include <list>
#include <utility>

#include "base/lazy.hpp"
#include "overlay/scribe/common/access.hpp"
#include "overlay/scribe/common/id_index.hpp"
#include "overlay/scribe/state/loss_meter.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::scribe {

namespace {

// A body smaller than this does not keep the block alive that it was read into.
constexpr std::size_t small_last_body = std::size_t{16} << 10;
// A message that comes later than this after a later one is none that was held up:
// the group has been founded anew, with smaller epochs.
constexpr int overtaking_intervals = 10;  // heartbeats
constexpr std::size_t many_groups = 256;

struct Kept {
  wire::LastReply message;
  wire::Position newest;  // known of, perhaps elsewhere
  MonoTime came{};
  bool settled = true;
  bool busy = false;    // among many groups, it has had a further message since the last settling
  bool checked = true;  // against an access list
};

// What it occupies, with its place in the list and the map.
std::size_t bytes_kept(const Kept& kept) noexcept {
  return sizeof(Kept) + 128 + kept.message.body.size();
}

wire::LastReply reply_of(const wire::Multicast& message) {
  wire::LastReply reply;
  reply.group = message.group;
  reply.found = true;
  reply.id = message.id;
  reply.epoch = message.epoch;
  reply.sequence = message.sequence;
  reply.reign = message.reign;
  reply.stamp = stamp_of(message);
  reply.body = wire::slice_batch(message.body, message.count, message.count - 1, 1);
  return reply;
}

}  // namespace

wire::Position stamp_of(const wire::Multicast& message) noexcept {
  if (message.epoch != 0) return {message.epoch, message.sequence};
  if (message.reign == 0) return {};
  return {message.reign, count_of(message.sequence) << stamp_count_shift | best_effort_stamp};
}

struct LastStore::State {
  using List = std::list<Kept>;
  struct GroupOf {
    const Id& operator()(List::iterator entry) const noexcept { return entry->message.group; }
  };

  // A group without a message counts as the oldest.
  List::iterator entry(const Id& group) {
    if (const auto* known = by_group.find(group)) return *known;
    const auto added = kept.emplace(kept.begin());
    added->message.group = group;
    by_group.insert(added);
    bytes += bytes_kept(*added);
    return added;
  }
  void put(List::iterator to, wire::LastReply message) {
    bytes -= bytes_kept(*to);
    to->message = std::move(message);
    to->newest = to->message.stamp;
    bytes += bytes_kept(*to);
    // Among many groups, the order within one settling interval is not worth keeping.
    to->busy = !std::exchange(to->settled, false) && kept.size() >= many_groups;
    if (!to->busy) kept.splice(kept.end(), kept, to);
  }
  void drop(List::iterator which) {
    bytes -= bytes_kept(*which);
    by_group.erase(which->message.group);
    kept.erase(which);
  }

  List kept;  // in the order in which their messages came
  IdIndex<List::iterator, GroupOf> by_group;
  std::size_t bytes = 0;
  MonoTime settle_at = never;
  Duration settle_interval{};
};

LastStore::LastStore() noexcept = default;

LastStore::~LastStore() = default;

LastStore::State& LastStore::state() { return get_or_make(state_); }

void LastStore::passed(const wire::Multicast& message, const Config& config, MonoTime now,
                       Counters& counters, bool checked) {
  take(reply_of(message), config, now, counters, checked);
}

void LastStore::take(wire::LastReply reply, const Config& config, MonoTime now, Counters& counters,
                     bool checked) {
  State& all = state();
  const auto kept = all.entry(reply.group);
  const bool overtaken = reply.stamp && reply.stamp < kept->message.stamp &&
                         of_an_order(reply.stamp) == of_an_order(kept->message.stamp) &&
                         now < kept->came + overtaking_intervals * config.heartbeat_interval;
  if (overtaken) return;
  kept->came = now - std::chrono::milliseconds(reply.age_ms);
  all.put(kept, std::move(reply));
  kept->checked = checked;
  all.settle_interval = config.heartbeat_interval;
  if (all.settle_at == never) all.settle_at = now + config.heartbeat_interval;
  while (all.bytes > config.last_bytes_max && !all.kept.empty()) {
    ++counters.last_dropped;
    all.drop(all.kept.begin());
  }
}

bool LastStore::is_later(const Id& group, const wire::MessageId& message,
                         MonoTime published_at) const {
  const auto* found = state_ ? state_->by_group.find(group) : nullptr;
  if (!found || !(*found)->message.found) return true;
  const wire::MessageId& kept = (*found)->message.id;
  return same_publisher(kept, message) ? kept.sequence < message.sequence
                                       : (*found)->came <= published_at;
}

bool LastStore::wants(const wire::LastReply& reply) const {
  const auto here = find(reply.group);
  if (here && !later(reply.stamp, here->stamp)) return false;
  const wire::Position known = newest(reply.group);
  return reply.stamp == known || later(reply.stamp, known);
}

bool LastStore::heard_of(const Id& group, const wire::Position& stamp) {
  if (!later(stamp, newest(group))) return false;
  state().entry(group)->newest = stamp;
  return true;
}

void LastStore::forget_unchecked(const Id& group, const wire::Grant& publishers) {
  if (!state_ || !state_->by_group.find(group)) return;
  const auto kept = state_->entry(group);
  if (std::exchange(kept->checked, true)) return;
  if (!grants(publishers, kept->message.id.publisher)) state_->drop(kept);
}

void LastStore::disbelieve(const Id& group) {
  if (!state_ || !state_->by_group.find(group)) return;
  Kept& kept = *state_->entry(group);
  kept.newest = kept.message.stamp;
}

std::optional<wire::LastReply> LastStore::find(const Id& group) const {
  if (!state_) return std::nullopt;
  const auto* found = state_->by_group.find(group);
  if (!found) return std::nullopt;
  const Kept& kept = **found;
  if (!kept.message.found || later(kept.newest, kept.message.stamp)) return std::nullopt;
  return kept.message;
}

std::optional<wire::LastReply> LastStore::find(const Id& group, MonoTime now) const {
  std::optional<wire::LastReply> reply = find(group);
  if (!reply) return reply;
  const auto age = std::chrono::floor<std::chrono::milliseconds>(now - passed_at(group)).count();
  reply->age_ms = static_cast<std::uint32_t>(std::min<std::int64_t>(age, UINT32_MAX));
  return reply;
}

wire::Position LastStore::newest(const Id& group) const {
  if (!state_) return {};
  const auto* found = state_->by_group.find(group);
  return found ? (*found)->newest : wire::Position{};
}

MonoTime LastStore::passed_at(const Id& group) const {
  const auto* found = state_ ? state_->by_group.find(group) : nullptr;
  return found && (*found)->message.found ? (*found)->came : never;
}

void LastStore::prefetch_slot(const Id& group) const {
  if (state_) state_->by_group.prefetch_slot(group);
}

void LastStore::prefetch_entry(const Id& group) const {
  if (state_) state_->by_group.prefetch_entry(group);
}

void LastStore::forget(const Id& group) {
  if (!state_) return;
  const auto* found = state_->by_group.find(group);
  if (found) state_->drop(*found);
}

MonoTime LastStore::settle_at() const noexcept { return state_ ? state_->settle_at : never; }

// Those that have come since are at the end of the list. A busy group's message stays there for
// another interval, because the next one would replace its copy at once.
void LastStore::settle() {
  if (!state_) return;
  const MonoTime due = std::exchange(state_->settle_at, never);
  State::List& all = state_->kept;
  State::List busy;
  for (auto end = all.end(); end != all.begin() && !std::prev(end)->settled;) {
    const auto kept = std::prev(end);
    if (std::exchange(kept->busy, false)) {
      busy.splice(busy.begin(), all, kept);
      continue;
    }
    end = kept;
    kept->settled = true;
    Buffer& body = kept->message.body;
    if (!body.empty() && body.size() < small_last_body) body = Buffer::copy_of(body.view());
  }
  if (!busy.empty()) state_->settle_at = due + state_->settle_interval;
  all.splice(all.end(), busy);
}

}  // namespace canopy::scribe
