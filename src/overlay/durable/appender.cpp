#include "overlay/durable/appender.hpp"

#include <algorithm>

#include "base/error_cause.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/durable/epochs.hpp"
#include "overlay/wire/split.hpp"

namespace canopy::durable {

namespace {
constexpr std::size_t append_bytes_max = std::size_t{1} << 20;  // unless it has one message
constexpr std::size_t append_chunks_max = 1024;
// Less than this waits for the append in flight, and then shares a commit with later publishes.
constexpr std::size_t overlap_bytes_min = std::size_t{256} << 10;
// Half of what a link buffers.
constexpr std::size_t overlapped_bytes_max = std::size_t{4} << 20;
// On a slower path, appends would time out while they queue behind each other.
constexpr Duration quick_answer_max = std::chrono::milliseconds(400);
constexpr Duration lane_idle_max = std::chrono::minutes(1);
}  // namespace

void Appender::append(const wire::Publish& publish, wire::LogLabels labels,
                      scribe::Events::Stored done) {
  Lane& lane = lanes_[publish.group];
  lane.used = caller_.now();
  lane.waiting.push_back({publish, std::move(labels), std::move(done)});
  lane.waiting_bytes += lane.waiting.back().bytes();
  const bool may_send = lane.appends.empty() || lane.waiting_bytes >= overlap_bytes_min;
  if (may_send && !std::exchange(lane.send_due, true))
    caller_.after({}, [this, group = publish.group] {
      const auto found = lanes_.find(group);
      if (found == lanes_.end()) return;
      found->second.send_due = false;
      send(group, found->second);
    });
  expire_later();
}

void Appender::send(const Id& group, Lane& lane) {
  for (std::size_t i = 0; i < lane.window; ++i) {
    const Append* previous = i == 0 ? nullptr : &lane.appends[i - 1];
    if (previous != nullptr &&
        (previous->state == Append::State::failed || overlapped_bytes_ >= overlapped_bytes_max))
      return;
    if (i == lane.appends.size()) {
      if (lane.waiting.empty()) return;
      if (previous != nullptr &&
          (lane.waiting_bytes < overlap_bytes_min ||
           lane.waiting.front().credentials() != previous->publishes.front().credentials()))
        return;
      lane.appends.push_back(take_waiting(lane));
    }
    if (lane.appends[i].state == Append::State::unsent) transmit(group, lane.appends[i], previous);
  }
}

Appender::Append Appender::take_waiting(Lane& lane) {
  Append append;
  do {
    append.bytes += lane.waiting.front().bytes();
    append.publishes.push_back(std::move(lane.waiting.front()));
    lane.waiting.pop_front();
  } while (!lane.waiting.empty() &&
           lane.waiting.front().credentials() == append.publishes.front().credentials() &&
           append.bytes + lane.waiting.front().bytes() <= append_bytes_max &&
           append.publishes.size() < append_chunks_max);
  lane.waiting_bytes -= append.bytes;
  return append;
}

void Appender::transmit(const Id& group, Append& append, const Append* previous) {
  const wire::Publish& first = append.publishes.front().publish;
  Call call = make_call(Call::APPEND, first.name, first.proof);
  for (const Waiting& one : append.publishes)
    *call.add_chunks() = to_chunk(one.publish, one.labels);
  append.state = Append::State::sent;
  append.attempt = ++attempts_;
  const bool overlapped = previous != nullptr;
  const std::size_t counted_bytes = overlapped ? append.bytes : 0;
  overlapped_bytes_ += counted_bytes;
  OnAnswer done = [this, group, attempt = append.attempt, overlapped, counted_bytes,
                   started = caller_.now()](Answer&& answer) {
    overlapped_bytes_ -= counted_bytes;
    answered(group, attempt, overlapped, caller_.now() - started, answer);
  };
  if (!overlapped) return caller_.call(std::move(call), std::move(done));
  append.overlapped = true;
  call.set_after(wire::first_id(previous->publishes.front().publish).sequence);
  caller_.call_once(std::move(call), std::move(done));
}

void Appender::answered(const Id& group, std::uint64_t attempt, bool overlapped, Duration took,
                        const Answer& answer) {
  const auto found = lanes_.find(group);
  if (found == lanes_.end()) return;
  Lane& lane = found->second;
  const auto append = std::ranges::find(lane.appends, attempt, &Append::attempt);
  if (append == lane.appends.end()) return;
  const errc error = error_of(answer);
  const bool grows = error == errc{} && took <= quick_answer_max;
  lane.window = grows ? std::min(lane.window + 1, appends_in_flight_max) : 1;
  if (error != errc{} && !overlapped) return fail(group, lane, error_code_of(answer));
  append->state = error == errc{} ? Append::State::stored : Append::State::failed;
  if (error == errc{}) note_positions(*append, answer);
  finish_stored(group, lane);
}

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
      const std::uint64_t first = repeated ? repeat->position() + (index - repeat->index())
                                           : std::exchange(next_position, next_position + count);
      const std::uint64_t epoch = position_in(answer.head(), first).epoch;
      while (repeated && position_in(answer.head(), first + count - 1).epoch != epoch) count /= 2;
      append.runs.push_back({count, {epoch, first + count - 1}, repeated});
      index += count;
    }
  }
}

// Completions come last here and in fail(), because they may append again.
void Appender::finish_stored(const Id& group, Lane& lane) {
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

void Appender::fail(const Id& group, Lane& lane, boost::system::error_code error) {
  // The log cannot have stored a later append without the oldest one.
  if (error == errc::no_storage && lane.appends.front().overlapped)
    error = explained(errc::timed_out, error_cause(error));
  const auto credentials = lane.appends.front().publishes.front().credentials();
  std::vector<Waiting> failed;
  for (Append& append : std::exchange(lane.appends, {}))
    std::ranges::move(append.publishes, std::back_inserter(failed));
  for (Waiting& one : std::exchange(lane.waiting, {})) {
    if (error == errc::denied && one.credentials() != credentials) {  // it gets its own answer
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

void Appender::expire_later() {
  if (lanes_.empty() || std::exchange(expiring_, true)) return;
  caller_.after(lane_idle_max, [this] {
    expiring_ = false;
    std::erase_if(lanes_, [now = caller_.now()](const auto& entry) {
      const Lane& lane = entry.second;
      return lane.waiting.empty() && lane.appends.empty() && now - lane.used >= lane_idle_max;
    });
    expire_later();
  });
}

}  // namespace canopy::durable
