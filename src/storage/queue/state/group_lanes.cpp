#include "storage/queue/state/group_lanes.hpp"

#include <algorithm>

#include "base/assert.hpp"
#include "storage/queue/format/transaction.hpp"

namespace canopy::queue {

namespace {

// What one slice of a search reads. A search that only refills a busy table takes short slices.
constexpr std::size_t slice_steps_max = 8'192;
constexpr std::size_t refill_steps_max = 256;
constexpr std::size_t slice_bytes_max = std::size_t{4} << 20;
// What is read of one lane to tell whether it is quiet.
constexpr std::size_t lane_sample_bytes_max = std::size_t{64} << 10;

constexpr std::size_t newcomers_max = 128;
constexpr std::size_t regulars_max = 65'536;

std::uint16_t lane_fingerprint(std::uint64_t lane) {
  return static_cast<std::uint16_t>(lane >> 48 | 1);
}

struct LaneSample {
  Position first;  // of the unread messages
  std::uint32_t unread = 0;
  std::size_t steps = 0;
  std::size_t bytes = 0;
  bool whole = true;  // the cursor has left the lane
};

LaneSample sample_lane(store::Cursor& cursor, std::uint64_t lane, std::uint32_t unread_max,
                       const ReadyList::IsTaken& is_taken) {
  LaneSample sample;
  for (; cursor.valid(); cursor.next()) {
    const Position at = keys::position_of(cursor.key());
    if (at.lane != lane) break;
    ++sample.steps;
    sample.bytes += cursor.value().size();
    if (is_taken(at, cursor.value())) continue;
    if (++sample.unread == 1) {
      sample.first = at;
    } else if (sample.unread == unread_max || sample.bytes >= lane_sample_bytes_max) {
      sample.whole = false;
      break;
    }
  }
  return sample;
}

}  // namespace

GroupLanes::GroupLanes(QueueNumber queue, const Limits& limits, bool stored)
    : queue_(queue), limits_(limits), loading_(stored), search_from_(stored ? 1 : 0) {}

// --- The table. ---

GroupLanes::Table::iterator GroupLanes::enter(const Position& first, Millis since) {
  const Position unread{first.lane, is_complete() ? not_due : 0, 0};
  return table_.insert({unread, since, ++last_ticket_, first.sequence}).first;
}

void GroupLanes::update(Table::iterator entry, Millis due, std::uint32_t load) {
  load = std::clamp(load, entry->load, noisy_load);
  const Millis since = entry->asleep ? std::min(entry->since, due) : entry->since;
  if (load == entry->load && since == entry->since) return;
  table_.modify(entry, [&](Entry& changed) {
    changed.load = load;
    changed.since = since;
  });
}

ReadyList GroupLanes::make_list(const Entry& entry, std::size_t items_max) const {
  ReadyList list(keys::message, queue_, entry.unread, items_max, limits_.ready_bytes_max);
  if (entry.unread.time == not_due) list.cleared();
  return list;
}

ReadyList* GroupLanes::read_ahead(std::uint64_t lane) {
  const auto list = read_ahead_.find(lane);
  return list == read_ahead_.end() ? nullptr : &list->second;
}

void GroupLanes::added(const Position& at, const Buffer& record) {
  auto entry = table_.find(at.lane);
  if (entry == table_.end()) {
    if (table_.size() >= limits_.lanes_max) {
      missing_due_ = std::min(missing_due_, at.time);
      return;
    }
    entry = enter(at, at.time);
    if (table_.size() > short_round_max) add_newcomer(at.lane);
    if (may_read_ahead()) read_ahead_.emplace(at.lane, make_list(*entry, limits_.ready_max));
  }
  if (ReadyList* list = read_ahead(at.lane))
    list->added(at, record);
  else if (at < entry->unread)
    table_.modify(entry, [&at](Entry& changed) { changed.unread = at; });
  update(entry, at.time, entry->load + 1);
}

void GroupLanes::returned(const Position& at, Millis since, std::uint32_t receives) {
  const auto entry = table_.find(at.lane);
  update(entry == table_.end() ? enter(at, since) : entry, since, receives + 1);
}

std::optional<Millis> GroupLanes::next_due() const {
  if (awake_ > 0 || search_from_ != 0) return 0;
  const Millis due =
      std::min(missing_due_, table_.empty() ? not_due : table_.get<by_turn>().begin()->since);
  return due == not_due ? std::nullopt : std::optional(due);
}

void GroupLanes::wake(Millis now) {
  auto& turns = table_.get<by_turn>();
  auto entry = turns.lower_bound(Entry().turn());
  for (; entry != turns.end() && entry->since <= now; ++awake_)
    turns.modify(entry++, [](Entry& changed) { changed.asleep = false; });
}

// --- Turns. ---

void GroupLanes::add_newcomer(std::uint64_t lane) {
  if (!regulars_.empty() && regulars_[lane % regulars_max] == lane_fingerprint(lane)) return;
  if (newcomers_.size() == newcomers_max) newcomers_.erase(newcomers_.begin());
  newcomers_.push_back(lane);
}

const GroupLanes::Entry& GroupLanes::choose() {
  const Entry& regular = *table_.get<by_turn>().begin();
  if (awake_ <= short_round_max) return regular;
  const Entry& quietest = *table_.get<by_noise>().begin();
  if (++long_round_turns_ % 2 == 0 || quietest.noise().first == noisy_load) {
    regulars_.resize(regulars_max);
    regulars_[regular.lane() % regulars_max] = lane_fingerprint(regular.lane());
    return regular;
  }
  while (long_round_turns_ % 4 == 3 && !newcomers_.empty()) {
    const Entry& newcomer = *table_.find(newcomers_.front());
    if (newcomer.noise().first == quietest.load) return newcomer;
    newcomers_.erase(newcomers_.begin());
  }
  return quietest;
}

GroupLanes::Turn GroupLanes::begin_turn() {
  CANOPY_ASSERT(awake_ > 0);
  const Entry& entry = choose();
  std::erase(newcomers_, entry.lane());
  ReadyList* list = read_ahead(entry.lane());
  if (list == nullptr && may_read_ahead())
    list = &read_ahead_.emplace(entry.lane(), make_list(entry, limits_.ready_max)).first->second;
  // The second message tells when the lane is due again.
  if (list == nullptr) list = &current_.emplace(make_list(entry, 2));
  return {entry.lane(), *list, entry.redelivered};
}

void GroupLanes::end_turn(const Turn& turn, bool has_redeliveries, Millis now) {
  const Position unread =
      turn.unread.drained() ? Position{turn.lane, not_due, 0} : turn.unread.low();
  current_.reset();
  const auto entry = table_.find(turn.lane);
  if (!has_redeliveries && (unread.time == not_due || table_.size() > limits_.lanes_max)) {
    missing_due_ = std::min(missing_due_, unread.time);
    read_ahead_.erase(turn.lane);
    table_.erase(entry);
    --awake_;
    return;
  }
  table_.modify(entry, [&](Entry& changed) {
    changed.unread = unread;
    changed.asleep = !has_redeliveries && unread.time > now;
    changed.since = changed.asleep ? unread.time : now;
    changed.ticket = ++last_ticket_;
    changed.redelivered = turn.redelivered;
    if (changed.asleep) --awake_;
  });
}

// --- The search for lanes that the table lacks. ---

void GroupLanes::refresh(const store::Reader& reader, Millis now,
                         const ReadyList::IsTaken& is_taken, std::size_t redeliveries) {
  // The search has room of its own, which new lanes cannot take from it.
  const std::size_t awake_max = limits_.lanes_max + limits_.lanes_max / 8 + 1 + redeliveries;
  if (needs_search(now) && awake_ < awake_max) search(reader, now, is_taken, awake_max);
  if (awake_ < table_.size()) wake(now);
}

void GroupLanes::search(const store::Reader& reader, Millis now, const ReadyList::IsTaken& is_taken,
                        std::size_t awake_max) {
  if (search_from_ == 0) {
    search_from_ = 1;
    missing_due_ = not_due;
  }
  const std::string end = keys::after(keys::of(keys::message, queue_));
  const auto seek = [&](Millis time) {
    return reader.range(keys::of(keys::message, queue_, Position{search_from_, time, 0}), end);
  };
  const std::size_t steps_max = loading_ || awake_ == 0 ? slice_steps_max : refill_steps_max;
  auto cursor = seek(0);
  for (std::size_t steps = 0, bytes = 0; cursor->valid();) {
    search_from_ = keys::position_of(cursor->key()).lane;
    if (steps >= steps_max || bytes >= slice_bytes_max || awake_ >= awake_max) return;
    const LaneSample sample = sample_lane(*cursor, search_from_, noisy_load, is_taken);
    steps += sample.steps;
    bytes += sample.bytes;
    if (sample.unread > 0) found(sample.first, sample.unread, now);
    if (!sample.whole) cursor = seek(not_due);
  }
  check(*cursor);
  search_from_ = 0;
  loading_ = false;
}

void GroupLanes::found(const Position& first, std::uint32_t load, Millis now) {
  if (const auto entry = table_.find(first.lane); entry != table_.end())
    return update(entry, first.time, load);
  const bool asleep = first.time > now;
  if (asleep && table_.size() >= limits_.lanes_max) {
    // Delays that end one after another must not start a search each.
    missing_due_ = std::min(missing_due_, std::max(first.time, now + second_ms));
    return;
  }
  Entry entry{first, first.time, first.sequence, first.sequence, load, asleep};
  if (!loading_) {  // it may just have had a turn
    entry.since = std::max(first.time, now);
    entry.ticket = ++last_ticket_;
  }
  table_.insert(entry);
  if (!asleep) ++awake_;
}

}  // namespace canopy::queue
