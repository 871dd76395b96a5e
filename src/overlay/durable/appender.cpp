#include "overlay/durable/appender.hpp"

#include <algorithm>

#include "base/error_cause.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/durable/epochs.hpp"
#include "overlay/wire/env.hpp"
#include "overlay/wire/split.hpp"

namespace canopy::durable {

namespace {
// Only an append with a single publish can be larger.
constexpr std::size_t append_bytes_max = std::size_t{1} << 20;
constexpr std::size_t append_chunks_max = 1024;
// Less than this waits for the append in flight, and then shares a commit with later publishes.
// With a distant gateway, it waits for at most a quarter of a round trip.
constexpr std::size_t overlap_bytes_min = std::size_t{256} << 10;
// A lane that sends this much within the period asks the gateway to keep its messages for the
// multicast. For a quieter one, the further hop would cost more time than the second copy.
constexpr std::size_t busy_bytes_min = std::size_t{16} << 10;
constexpr Duration busy_period = std::chrono::milliseconds(250);
constexpr Duration busy_memory = std::chrono::seconds(2);
constexpr Duration lane_idle_max = std::chrono::minutes(1);
}  // namespace

void Appender::append(const wire::Publish& publish, wire::LogLabels labels,
                      scribe::Events::Stored done) {
  LogLane& lane = lanes_[publish.group];
  lane.used_at = caller_.now();
  if (!labels.ids.empty() && labels.first_number == 0) lane.has_ids = true;
  lane.waiting.push_back({publish, std::move(labels), std::move(done)});
  lane.waiting_bytes += lane.waiting.back().bytes();
  if (!lane.send_due) {
    bool may_send = true;
    if (!lane.appends.empty()) may_send = try_overlap(publish.group, lane);
    if (may_send) send_after({}, publish.group, lane);
  }
  expire_later();
}

// A lane has at most one task without a delay, and one with a delay.
void Appender::send_after(Duration delay, const Id& group, LogLane& lane) {
  const auto scheduled = delay == Duration::zero() ? &LogLane::send_due : &LogLane::pause_runs;
  if (lane.*scheduled) return;
  lane.*scheduled = true;
  caller_.after(delay, [this, group, scheduled] {
    const auto found = lanes_.find(group);
    if (found == lanes_.end()) return;
    found->second.*scheduled = false;
    send(group, found->second);
  });
}

// Sends what the window allows. The oldest append counts towards neither the window nor the budget,
// so every lane makes progress.
void Appender::send(const Id& group, LogLane& lane) {
  std::size_t in_flight = 0;
  for (std::size_t i = 0; i < lane.appends_max && in_flight < lane.window.bytes(); ++i) {
    if (i != 0 && (lane.appends[i - 1].state == Append::State::failed ||
                   !caller_.budget().has_room_for(append_bytes(lane))))
      return;
    if (i == lane.appends.size()) {
      if (lane.waiting.empty()) return;
      if (i != 0) {
        const bool may_overlap = try_overlap(group, lane);
        if (!may_overlap) return;
      }
      lane.appends.push_back(take_waiting(lane));
    }
    if (lane.appends[i].state == Append::State::unsent) transmit(group, lane, i);
    if (i != 0) in_flight += lane.appends[i].bytes;
  }
}

// Returns whether the waiting publishes may follow the appends in flight now. Sets a timer if they
// may do so later.
bool Appender::try_overlap(const Id& group, LogLane& lane) {
  if (!lane.waiting.front().may_accompany(lane.appends.back().publishes.front())) return false;
  if (lane.waiting_bytes >= std::min(overlap_bytes_min, append_bytes(lane))) return true;
  if (lane.pause_runs) return false;
  const Duration round_trip = caller_.round_trip(group);
  if (round_trip < wire::distant_round_trip) return false;
  const Duration pause = lane.sent_at + round_trip / 4 - caller_.now();
  if (pause > Duration::zero()) send_after(pause, group, lane);
  return pause <= Duration::zero();
}

// If few appends may be in flight, they have to be larger to fill the window.
std::size_t Appender::append_bytes(const LogLane& lane) {
  const std::size_t factor = lane.appends_max < appends_remembered_max ? 2 : 1;
  return std::min(factor * lane.window.call_bytes(), append_bytes_max);
}

Appender::Append Appender::take_waiting(LogLane& lane) {
  Append append;
  do {
    append.bytes += lane.waiting.front().bytes();
    append.publishes.push_back(std::move(lane.waiting.front()));
    lane.waiting.pop_front();
  } while (!lane.waiting.empty() && lane.waiting.front().may_accompany(append.publishes.front()) &&
           append.bytes + lane.waiting.front().bytes() <= append_bytes(lane) &&
           append.publishes.size() < append_chunks_max);
  lane.waiting_bytes -= append.bytes;
  return append;
}

void Appender::note_sent(LogLane& lane, std::size_t bytes) {
  if (lane.sent_at >= lane.counted_from + busy_period) {
    lane.counted_from = lane.sent_at;
    lane.counted_bytes = 0;
  }
  lane.counted_bytes += bytes;
  if (lane.counted_bytes >= busy_bytes_min) lane.busy_until = lane.sent_at + busy_memory;
}

void Appender::transmit(const Id& group, LogLane& lane, std::size_t index) {
  Append& append = lane.appends[index];
  const wire::Publish& first = append.publishes.front().publish;
  Call call = make_call(Call::APPEND, first.name, first.proof);
  for (const Waiting& one : append.publishes)
    *call.add_chunks() = to_chunk(one.publish, one.labels);
  if (const std::string& condition = append.publishes.front().labels.condition;
      !condition.empty()) {
    call.set_kind(Call::APPEND_IF);
    parse(condition, *call.mutable_condition());
  }
  append.state = Append::State::sent;
  ++attempts_;
  append.attempt = attempts_;
  lane.sent_at = caller_.now();
  append.start = lane.window.start(lane.sent_at);
  note_sent(lane, append.bytes);
  if (lane.sent_at < lane.busy_until) call.set_keep(caller_.keep_for(group));
  const bool overlapped = index != 0;
  if (overlapped) caller_.budget().take(append.bytes);
  OnAnswer done = [this, group, attempt = append.attempt, overlapped,
                   bytes = append.bytes](Answer&& answer) {
    if (overlapped) caller_.budget().give_back(bytes);
    answered(group, attempt, overlapped, answer);
  };
  if (!overlapped) {
    caller_.call(std::move(call), std::move(done));
    return;
  }
  append.overlapped = true;
  call.set_after(wire::first_id(lane.appends[index - 1].publishes.front().publish).sequence);
  call.set_unanswered(static_cast<std::uint32_t>(index));
  caller_.call_once(std::move(call), std::move(done));
}

void Appender::answered(const Id& group, std::uint64_t attempt, bool overlapped,
                        const Answer& answer) {
  const auto found = lanes_.find(group);
  if (found == lanes_.end()) return;
  LogLane& lane = found->second;
  const auto append = std::ranges::find(lane.appends, attempt, &Append::attempt);
  if (append == lane.appends.end()) return;
  const errc error = error_of(answer);
  const Waiting& first = append->publishes.front();
  const bool may_be_about_condition = error == errc::conflict || error == errc::limit;
  if (!first.labels.condition.empty() && may_be_about_condition) {
    refuse_condition(group, lane, answer);
    return;
  }
  lane.appends_max = 1;
  if (error == errc{}) {
    lane.appends_max = lane.has_ids ? appends_in_flight_max : appends_remembered_max;
    lane.window.completed(append->start, append->bytes, caller_.round_trip(group), caller_.now());
  }
  if (error != errc{} && !overlapped) {
    fail(group, lane, error_code_of(answer));
    return;
  }
  append->state = error == errc{} ? Append::State::stored : Append::State::failed;
  if (error == errc{}) note_positions(*append, answer);
  finish_stored(group, lane);
}

// The answer lists the messages that the log already had, with their earlier positions. The others
// have consecutive positions from Answer::position on.
void Appender::note_positions(Append& append, const Answer& answer) {
  append.runs.clear();
  auto repeat = answer.repeats().begin();
  std::uint64_t next_position = answer.position();
  std::uint32_t index = 0;
  for (const Waiting& one : append.publishes) {
    for (const std::uint32_t end = index + one.publish.count; index < end;) {
      while (repeat != answer.repeats().end() && repeat->index() + repeat->count() <= index)
        ++repeat;
      const bool has_repeat = repeat != answer.repeats().end();
      const bool repeated = has_repeat && repeat->index() <= index;
      std::uint32_t run_end = end;
      if (has_repeat) run_end = std::min(end, repeat->index() + (repeated ? repeat->count() : 0));
      std::uint32_t count = run_end - index;
      std::uint64_t first = next_position;
      if (repeated) {
        first = repeat->position() + (index - repeat->index());
      } else {
        next_position += count;
      }
      const bool is_refused = repeated && repeat->is_refused();
      if (is_refused && repeat->position() == 0) {
        append.runs.push_back({.count = count, .repeated = true, .is_refused = true});
        index += count;
        continue;
      }
      const std::uint64_t epoch = position_in(answer.head(), first).epoch;
      // A run has one epoch, but repeated messages may have been stored in several.
      while (repeated && position_in(answer.head(), first + count - 1).epoch != epoch) count /= 2;
      append.runs.push_back(
          {count, {epoch, first + count - 1}, repeated, answer.holder(), is_refused});
      index += count;
    }
  }
}

// Completions come last here and in fail(), because they may append again.
void Appender::finish_stored(const Id& group, LogLane& lane) {
  std::vector<Append> finished;
  while (!lane.appends.empty() && lane.appends.front().state == Append::State::stored) {
    finished.push_back(std::move(lane.appends.front()));
    lane.appends.pop_front();
  }
  if (!lane.appends.empty() && lane.appends.front().state == Append::State::failed) {
    for (Append& append : lane.appends) {
      append.state = Append::State::unsent;
      append.attempt = 0;
    }
  }
  send(group, lane);
  for (const Append& append : finished) {
    auto run = append.runs.begin();
    for (const Waiting& one : append.publishes) {
      const auto first = run;
      for (std::uint32_t left = one.publish.count; left > 0; ++run) left -= run->count;
      one.done({}, {first, run});
    }
  }
}

void Appender::fail(const Id& group, LogLane& lane, boost::system::error_code error) {
  // `no_storage` promises that nothing was stored, which an overlapped attempt puts in doubt. Only
  // the oldest append matters, because the log cannot have stored a later one without it.
  if (error == errc::no_storage && lane.appends.front().overlapped)
    error = explained(errc::timed_out, error_cause(error));
  const auto credentials = lane.appends.front().publishes.front().credentials();
  std::vector<Waiting> failed;
  for (Append& append : std::exchange(lane.appends, {}))
    std::ranges::move(append.publishes, std::back_inserter(failed));
  for (Waiting& one : std::exchange(lane.waiting, {})) {
    // A publish with other credentials may be allowed, so it gets its own attempt.
    if (error == errc::denied && one.credentials() != credentials) {
      lane.waiting.push_back(std::move(one));
    } else {
      lane.waiting_bytes -= one.bytes();
      failed.push_back(std::move(one));
    }
  }
  send(group, lane);
  if (error == errc::unsupported || error == errc::no_such_group) lanes_.erase(group);
  for (const Waiting& one : failed) one.done(error, {});
}

void Appender::refuse_condition(const Id& group, LogLane& lane, const Answer& answer) {
  const Waiting refused = std::move(lane.appends.front().publishes.front());
  lane.appends.pop_front();
  send(group, lane);
  // The caller learns the position that the log has instead of the expected one.
  const scribe::StoredRun actual{1, {0, answer.position()}};
  refused.done(error_code_of(answer), {&actual, 1});
}

void Appender::expire_later() {
  if (lanes_.empty() || expiring_) return;
  expiring_ = true;
  caller_.after(lane_idle_max, [this] {
    expiring_ = false;
    std::erase_if(lanes_, [now = caller_.now()](const auto& entry) {
      const LogLane& lane = entry.second;
      return lane.waiting.empty() && lane.appends.empty() && now - lane.used_at >= lane_idle_max;
    });
    expire_later();
  });
}

}  // namespace canopy::durable
