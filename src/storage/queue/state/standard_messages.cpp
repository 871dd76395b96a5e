#include "storage/queue/state/standard_messages.hpp"

#include <algorithm>

#include "base/assert.hpp"
#include "base/codec/archive.hpp"
#include "storage/queue/format/keys.hpp"
#include "storage/queue/format/message_record.hpp"
#include "storage/queue/format/receive_note.hpp"
#include "storage/queue/format/transaction.hpp"
#include "storage/queue/state/group_lanes.hpp"

namespace canopy::queue {

StandardMessages::StandardMessages(QueueNumber queue, const Limits& limits,
                                   const store::Reader& reader, const Counters& counters,
                                   Millis now)
    : queue_(queue),
      limits_(limits),
      ungrouped_(keys::message, queue, counters.head, limits.ready_max, limits.ready_bytes_max) {
  if (counters.grouped) groups_ = std::make_unique<GroupLanes>(queue, limits, true);
  if (!counters.noted) return;
  const auto cursor = reader.range(keys::of(keys::receive, queue, counters.head),
                                   keys::after(keys::of(keys::receive, queue)));
  for (; cursor->valid(); cursor->next())
    inherit(decode_receive_note(keys::position_of(cursor->key()), cursor->value()), now);
  check(*cursor);
}

StandardMessages::~StandardMessages() = default;

GroupLanes& StandardMessages::groups() {
  if (!groups_) groups_ = std::make_unique<GroupLanes>(queue_, limits_, false);
  return *groups_;
}

ReadyList* StandardMessages::read_ahead(std::uint64_t lane) {
  if (lane == 0) return &ungrouped_;
  return groups_ ? groups_->read_ahead(lane) : nullptr;
}

// --- What commands did. ---

void StandardMessages::added(const Position& at, const Buffer& record) {
  if (at.lane == 0) return ungrouped_.added(at, record);
  groups().added(at, record);
}

void StandardMessages::removed(const Position& at) {
  const auto flight = flights_.find(at);
  if (flight != flights_.end()) {
    leave_state(*flight);
    unnoted_.erase(at);
    flights_.erase(flight);
    return;
  }
  if (ReadyList* list = read_ahead(at.lane)) list->removed(at);
}

void StandardMessages::purged() {
  flights_.clear();
  in_flight_.clear();
  returned_.clear();
  unnoted_.clear();
  ungrouped_.cleared();
  emptied();
}

void StandardMessages::emptied() { groups_.reset(); }

void StandardMessages::noted(const Position& at) {
  noted_upto_ = std::max(noted_upto_, at.sequence);
}

void StandardMessages::inherit(const command::ReceiveNote& note, Millis now) {
  noted(note.at);
  const command::Hold& hold = note.hold;
  const bool hidden = hold.until > now;
  // The note of a visible message is read when the message has its turn.
  if (!hidden && !is_taken(note.at)) return;
  restore(note.at,
          {hidden ? State::in_flight : State::returned, hidden ? hold.until : now, hold.received_at,
           note.first_received, hold.receive, note.count, note.count, hold.term, hold.until});
}

void StandardMessages::restore(const Position& at, const Flight& saved) {
  removed(at);
  // A removal that was under way is not part of what was saved.
  become(flights_.emplace(at, saved).first,
         saved.state == State::in_flight ? State::in_flight : State::returned, saved.since);
}

// --- States. ---

void StandardMessages::leave_state(const Flights::value_type& flight) {
  const auto& [at, state] = flight;
  if (state.state == State::in_flight) in_flight_.erase({state.since, at});
  if (state.state == State::returned) returned_.erase({at.lane, state.since, state.receive, at});
}

void StandardMessages::become(Flights::iterator flight, State state, Millis since) {
  leave_state(*flight);
  auto& [at, known] = *flight;
  known.state = state;
  known.since = since;
  if (state == State::removing) {
    unnoted_.erase(at);
    return;
  }
  if (state == State::in_flight) {
    in_flight_.emplace(since, at);
  } else {
    returned_.emplace(at.lane, since, known.receive, at);
    if (at.lane != 0) groups().returned(at, since, known.count);
  }
  // An outdated hold in the store would hide the message again after a crash.
  if ((state == State::returned || known.hold_noted != 0) && !known.is_noted()) unnoted_.insert(at);
}

void StandardMessages::return_expired(Millis now) {
  while (!in_flight_.empty() && in_flight_.begin()->first <= now) {
    const auto [since, at] = *in_flight_.begin();
    become(flights_.find(at), State::returned, since);
  }
}

std::size_t StandardMessages::in_flight(Millis now) {
  return_expired(now);
  return in_flight_.size();
}

std::optional<Millis> StandardMessages::next_available(Millis now) {
  return_expired(now);
  if (!returned_.empty()) return 0;
  std::optional<Millis> first;
  const auto consider = [&first](Millis time) { first = std::min(first.value_or(time), time); };
  if (!in_flight_.empty()) consider(in_flight_.begin()->first);
  if (const auto due = ungrouped_.next_due()) consider(*due);
  if (const auto due = groups_ ? groups_->next_due() : std::nullopt) consider(*due);
  return first;
}

Position StandardMessages::head() const {
  const Position low = ungrouped_.low();
  const bool taken = !flights_.empty() && flights_.begin()->first.lane == 0;
  return taken ? std::min(low, flights_.begin()->first) : low;
}

// --- Receiving. ---

ReadyList::IsTaken StandardMessages::taken_test() const {
  return [this](const Position& at, std::string_view) { return is_taken(at); };
}

const Position* StandardMessages::first_returned(std::uint64_t lane) const {
  const auto first = returned_.lower_bound({lane, 0, 0, {}});
  if (first == returned_.end() || std::get<Position>(*first).lane != lane) return nullptr;
  return &std::get<Position>(*first);
}

StandardMessages::Next StandardMessages::next_returned(const store::Reader& reader,
                                                       std::uint64_t lane) {
  while (const Position* first = first_returned(lane)) {
    const Position at = *first;
    const auto record = read(reader, keys::of(keys::message, queue_, at));
    if (record) return ReadyList::Item{at, Buffer::copy_of(*record)};
    removed(at);
  }
  return std::nullopt;
}

StandardMessages::Next StandardMessages::next_returned_of_any_lane(const store::Reader& reader) {
  auto next = returned_.lower_bound({redelivered_lane_ + 1, 0, 0, {}});
  if (next == returned_.end()) next = returned_.begin();
  redelivered_lane_ = std::get<Position>(*next).lane;
  return next_returned(reader, redelivered_lane_);
}

StandardMessages::Next StandardMessages::next_of_lane(const store::Reader& reader,
                                                      std::uint64_t lane, ReadyList& unread,
                                                      bool& redelivered, Millis now) {
  const auto has_new = [&] { return unread.front(reader, now, taken_test()) != nullptr; };
  if (const Position* first = first_returned(lane)) {
    // A message whose only receive was undone keeps its place before the new ones.
    if (!redelivered || flights_.at(*first).count == 0 || !has_new()) {
      redelivered = true;
      if (Next item = next_returned(reader, lane)) return item;
    }
  }
  if (!has_new()) return std::nullopt;
  redelivered = false;
  return unread.take();
}

StandardMessages::Next StandardMessages::next_of_groups(const store::Reader& reader, Millis now) {
  while (true) {
    while (groups_->awake() > 0) {
      GroupLanes::Turn turn = groups_->begin_turn();
      Next item = next_of_lane(reader, turn.lane, turn.unread, turn.redelivered, now);
      // A redelivery must leave the index now, or it would keep its lane awake.
      if (item && turn.redelivered) leave_state(*flights_.find(item->at));
      groups_->end_turn(turn, first_returned(turn.lane) != nullptr, now);
      if (item) return item;
    }
    if (slices_left_ == 0 || !groups_->needs_search(now)) return std::nullopt;
    --slices_left_;
    groups_->refresh(reader, now, taken_test(), returned_.size());
  }
}

StandardMessages::Next StandardMessages::next_in_turn(const store::Reader& reader, Millis now) {
  if (groups_ && group_turns_left_ > 0) {
    --group_turns_left_;
    if (Next item = next_of_groups(reader, now)) return item;
  }
  Next item = next_of_lane(reader, 0, ungrouped_, ungrouped_redelivered_, now);
  if (!groups_) return item;
  if (!item) return next_of_groups(reader, now);
  group_turns_left_ = std::min(groups_->awake(), GroupLanes::short_round_max);
  return item;
}

StandardMessages::Flight StandardMessages::known_receives(const store::Reader& reader,
                                                          const Position& at,
                                                          Millis first_received) {
  Flight flight;
  flight.first_received = first_received;
  if (!may_have_note(at)) return flight;
  if (const auto bytes = read(reader, keys::of(keys::receive, queue_, at))) {
    const command::ReceiveNote note = decode_receive_note(at, *bytes);
    flight.count = flight.count_noted = note.count;
    flight.first_received = note.first_received;
  }
  return flight;
}

// Gives it, or finds that it is dead or too old.
void StandardMessages::judge(const store::Reader& reader, ReadyList::Item item,
                             const PickRules& rules, std::uint64_t& receive, Pick& pick) {
  const auto times = times_of(item.value.view());
  if (!times) damaged("message");
  auto [flight, first_time] = flights_.try_emplace(item.at);
  if (first_time) flight->second = known_receives(reader, item.at, times->first_received);
  Flight& state = flight->second;
  // A flight that is new is in no index; its state says so.
  if (first_time) state.state = State::removing;
  if (times->sent + rules.retention <= rules.now) {
    become(flight, State::removing, 0);
    pick.expired.push_back({item.at, {}});
    return;
  }
  const bool dead = rules.receives_max > 0 && state.count >= rules.receives_max;
  if (dead || rules.for_move) {
    become(flight, State::removing, 0);
    auto& into = dead && !rules.for_move ? pick.dead : pick.given;
    pick.moved_bytes += item.value.size();
    into.push_back({item.at, {}, std::move(item.value), 0, state.count, state.first_received});
    return;
  }
  ++state.count;
  if (state.first_received == 0) state.first_received = rules.now;
  state.received_at = rules.now;
  become(flight, State::in_flight, rules.visible_at);
  state.receive = ++receive;  // only now, because it is part of the key in returned_
  state.term = 0;
  pick.given.push_back(
      {item.at, {}, std::move(item.value), state.receive, state.count, state.first_received});
}

Pick StandardMessages::pick(const store::Reader& reader, const PickRules& rules,
                            std::uint64_t& receive) {
  return_expired(rules.now);
  Pick pick;
  constexpr std::size_t slices_max = 32;
  slices_left_ = slices_max;
  if (groups_) groups_->refresh(reader, rules.now, taken_test(), returned_.size());
  pick.only_redeliveries = returned_.size() >= limits_.redeliveries_max;
  constexpr std::size_t refused_max = 100;
  while (pick.has_room(rules) && pick.dead.size() + pick.expired.size() < refused_max &&
         pick.moved_bytes < limits_.move_bytes_max) {
    if (!rules.for_move && in_flight_.size() >= limits_.in_flight_max) {
      pick.over_limit = true;
      break;
    }
    Next item = (pick.only_redeliveries || rules.redeliveries_first) && !returned_.empty()
                    ? next_returned_of_any_lane(reader)
                    : next_in_turn(reader, rules.now);
    if (!item) break;
    judge(reader, std::move(*item), rules, receive, pick);
  }
  was_full_ = pick.over_limit;
  // With a visibility timeout of 0, messages come back at once, but to the next receive.
  return_expired(rules.now);
  return pick;
}

std::vector<PickedMessage> StandardMessages::peek(const store::Reader& reader,
                                                  const PeekRules& rules) {
  return_expired(rules.now);
  std::vector<PickedMessage> seen;
  std::size_t bytes = 0;
  const auto cursor = reader.range(keys::of(keys::message, queue_, head()),
                                   keys::after(keys::of(keys::message, queue_)));
  for (std::size_t steps = 0; cursor->valid() && rules.go_on(seen.size(), bytes, steps);
       cursor->next(), ++steps) {
    const Position at = keys::position_of(cursor->key());
    const auto flight = flights_.find(at);
    const bool known_here = flight != flights_.end();
    if (known_here && flight->second.state == State::removing) continue;
    const bool in_flight = known_here && flight->second.state == State::in_flight;
    const bool delayed = at.time > rules.now;
    if ((in_flight && !rules.invisible) || (delayed && !rules.delayed)) continue;
    const Buffer record = Buffer::copy_of(cursor->value());
    const Flight known = known_here ? flight->second : known_receives(reader, at, 0);
    seen.push_back({at, {}, record, 0, known.count, known.first_received, in_flight, delayed});
    bytes += record.size();
  }
  check(*cursor);
  return seen;
}

// --- Receipt handles. ---

HandleState StandardMessages::state_of(const store::Reader& reader, const ReceiptHandle& handle,
                                       std::uint64_t term, Millis now) {
  return_expired(now);
  const auto found = flights_.find(handle.at);
  if (found == flights_.end()) {
    // Received in this term and not in flight: it was deleted since.
    if (handle.term == term) return HandleState::gone;
    const bool there = read(reader, keys::of(keys::message, queue_, handle.at)).has_value();
    return there ? HandleState::expired : HandleState::gone;
  }
  const Flight& flight = found->second;
  if (flight.state == State::removing) return HandleState::leaving;
  // While nobody holds the message, the handles of all its receives are alike.
  if (flight.state == State::returned) return HandleState::expired;
  // A handle can be newer than an inherited hold.
  const std::uint64_t held_in = flight.term != 0 ? flight.term : term;
  const bool current = handle.term == held_in ? handle.receive == flight.receive
                                              : handle.term > held_in && handle.term <= term;
  return current ? HandleState::current : HandleState::stale;
}

void StandardMessages::begin_removal(const Position& at) {
  const auto [flight, added] = flights_.try_emplace(at);
  if (added) flight->second.state = State::removing;
  become(flight, State::removing, 0);
  if (ReadyList* list = read_ahead(at.lane)) list->removed(at);
}

void StandardMessages::skip_to(const Position& at) {
  if (ReadyList* list = read_ahead(at.lane)) list->skip_to(at);
}

void StandardMessages::abandon_removal(const Position& at, Millis now) {
  const auto flight = flights_.find(at);
  if (flight != flights_.end()) become(flight, State::returned, now);
}

bool StandardMessages::set_visibility(const Position& at, Millis visible_at, Millis now) {
  const auto flight = flights_.find(at);
  if (flight == flights_.end() || flight->second.state != State::in_flight) return false;
  become(flight, visible_at > now ? State::in_flight : State::returned, visible_at);
  return true;
}

Millis StandardMessages::received_at(const Position& at) const {
  const auto flight = flights_.find(at);
  return flight == flights_.end() ? 0 : flight->second.received_at;
}

void StandardMessages::undo_expired(const Position& at, std::uint64_t receive) {
  const auto found = flights_.find(at);
  if (found == flights_.end()) return;
  Flight& flight = found->second;
  if (flight.state != State::returned || flight.receive != receive) return;
  leave_state(*found);  // the receive is part of its key
  flight.receive = 0;
  if (--flight.count == 0) flight.first_received = 0;
  become(found, State::returned, flight.since);
}

void StandardMessages::undo(const Position& at, Millis now) {
  const auto flight = flights_.find(at);
  if (flight == flights_.end() || flight->second.state != State::in_flight) return;
  if (--flight->second.count == 0) flight->second.first_received = 0;
  flight->second.receive = 0;
  // Before all others that came back.
  become(flight, State::returned, std::min(now, flight->first.time));
}

std::optional<std::string> StandardMessages::save_flights() const {
  if (!can_save_flights()) return std::nullopt;
  return pack(flights_);
}

void StandardMessages::restore_flights(const std::string& saved) {
  const Flights flights = unpack<Flights>(Buffer::copy_of(saved)).value_or(Flights());
  for (const auto& [at, flight] : flights) restore(at, flight);
}

void StandardMessages::note_all() {
  for (const auto& [at, flight] : flights_)
    if (flight.state != State::removing && !flight.is_noted()) unnoted_.insert(unnoted_.end(), at);
}

void StandardMessages::abandon_note(const Position& at) {
  const auto flight = flights_.find(at);
  if (flight != flights_.end()) flight->second.hold_noted = -1;
}

std::vector<command::ReceiveNote> StandardMessages::take_notes(std::size_t max, std::uint64_t term,
                                                               bool with_holds) {
  std::vector<command::ReceiveNote> notes;
  while (!unnoted_.empty() && notes.size() < max) {
    const Position at = *unnoted_.begin();
    unnoted_.erase(unnoted_.begin());
    Flight& flight = flights_.at(at);
    flight.count_noted = flight.count;
    flight.hold_noted = with_holds ? flight.held_until() : 0;
    const command::Hold hold{flight.hold_noted, flight.received_at,
                             flight.term != 0 ? flight.term : term, flight.receive};
    notes.push_back({at, flight.count, flight.first_received, hold});
  }
  return notes;
}

}  // namespace canopy::queue
