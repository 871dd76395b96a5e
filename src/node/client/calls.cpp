#include "node/client/calls.hpp"

#include "base/error_text.hpp"

namespace canopy::client {
namespace {

constexpr std::size_t calls_max = 65'536;
constexpr std::size_t call_bytes_max = std::size_t{64} << 20;
constexpr std::chrono::milliseconds call_wait_max{10'000};
constexpr std::chrono::seconds reply_grace{2};
// What the Publisher leaves of the daemon's limits for sending (ControlLimits).
constexpr std::size_t requests_to_one_max = 240;
constexpr std::size_t line_bytes_max = std::size_t{4} << 20;
// The three lines together stay below ControlLimits::requests_max.
constexpr std::size_t line_calls_max = 20;
// One group may use this many times the calls that it leaves to others, and as many bytes.
constexpr std::size_t group_share = 4;

// Empty unless it is a request to members.
const std::string& asked_group(const Calls::Call& call) {
  return call.request.header.ask().group().name();
}

}  // namespace

Calls::Line& Calls::line_of(const Entry& entry) {
  const control::Request& request = entry.request.header;
  if (!request.has_ask()) return lines_[0];
  return lines_[request.ask().to_all() ? 1 : 2];
}

std::uint64_t Calls::start(Call call) {
  if (entries_.size() >= calls_max || bytes_ >= call_bytes_max) {
    call.done(errc::queue_full, {});
    return 0;
  }
  const std::chrono::milliseconds within(call.request.header.ask().within_ms());
  bytes_ += call.request.body.size();
  const std::uint64_t number = ++last_number_;
  Entry& entry = entries_.emplace(number, Entry{std::move(call)}).first->second;
  entry.deadline = uplink_.now() + (within.count() == 0 ? call_wait_max : within);
  wait(number, entry);
  flush();
  return number;
}

void Calls::wait(std::uint64_t number, Entry& entry) {
  line_of(entry).waiting.insert(number);
  expire_at(entry.deadline, number, entry);
}

void Calls::expire_at(MonoTime time, std::uint64_t number, Entry& entry) {
  uplink_.timers().cancel(entry.timer);
  entry.timer = uplink_.timers().at(time, [this, number] {
    finish(number, with_text(errc::timed_out, {},
                             uplink_.is_online() ? "" : "timed out: no daemon is connected"));
    flush();
  });
}

void Calls::flush() {
  for (Line& line : lines_) {
    const std::size_t limit = &line == &lines_[2] ? requests_to_one_max : line_calls_max;
    while (uplink_.is_online() && !line.waiting.empty() && line.calls < limit &&
           line.bytes < line_bytes_max) {
      const std::uint64_t number = line.waiting.extract(line.waiting.begin()).value();
      const std::string& name = asked_group(entries_.at(number));
      Load& group = line.groups[name];
      if (name.empty() || (group.calls < group_share * (limit - line.calls) &&
                           group.bytes < line_bytes_max - line.bytes))
        send(number);
      else
        group.waiting.insert(number);
    }
  }
}

void Calls::send(std::uint64_t number) {
  Entry& entry = entries_.at(number);
  if (!entry.is_wanted()) return cancel(number);
  const MonoTime now = uplink_.now();
  const bool has_deadline = entry.request.header.ask().within_ms() != 0;
  if (has_deadline) {
    if (now >= entry.deadline) return finish(number, errc::timed_out);
    entry.request.header.mutable_ask()->set_within_ms(
        control::to_ms(std::chrono::ceil<std::chrono::milliseconds>(entry.deadline - now)));
  }
  try {
    entry.id =
        uplink_.connection().start(entry.request, std::bind_front(&Calls::on_answer, this, number));
  } catch (const Failure&) {
    return finish(number, errc::too_large);
  }
  Line& line = line_of(entry);
  for (Load* load : {static_cast<Load*>(&line), &line.groups[asked_group(entry)]}) {
    ++load->calls;
    load->bytes += entry.request.body.size();
  }
  expire_at(has_deadline ? entry.deadline + reply_grace : now + answer_time_max_, number, entry);
}

void Calls::on_answer(std::uint64_t number, const control::AnswerEnvelope& answer, bool more) {
  entries_.at(number).answers.push_back(answer);
  if (more) return;
  control::Failure failure = answer.header.failure();
  if (const control::Replied& end = answer.header.replied(); end.error() != 0) {
    failure.set_error(end.error());
    failure.set_cause(end.cause());
    failure.set_text(end.text());
  }
  if (uplink_.note_shutdown(failure)) return interrupt(number);
  finish(number, failure.error() == 0 ? error_code() : error_of(failure));
  flush();
}

void Calls::take_out_of_flight(Entry& entry) {
  if (entry.id == 0) return;
  uplink_.connection().cancel(std::exchange(entry.id, 0));
  Line& line = line_of(entry);
  for (Load* load : {static_cast<Load*>(&line), &line.groups[asked_group(entry)]}) {
    --load->calls;
    load->bytes -= entry.request.body.size();
  }
}

// Two of the group's waiting requests try again, so that its share can also grow.
void Calls::leave_group(std::uint64_t number, const Entry& entry) {
  Line& line = line_of(entry);
  Load& group = line.groups[asked_group(entry)];
  group.waiting.erase(number);
  for (int i = 0; i < 2 && !group.waiting.empty(); ++i)
    line.waiting.insert(group.waiting.extract(group.waiting.begin()));
  if (group.calls == 0 && group.waiting.empty()) line.groups.erase(asked_group(entry));
}

void Calls::interrupt(std::uint64_t number) {
  Entry& entry = entries_.at(number);
  if (entry.id == 0) return;
  if (!entry.may_repeat)
    return finish(number,
                  with_text(errc::unreachable, {},
                            "the connection to the daemon has ended, so the outcome is unknown"));
  take_out_of_flight(entry);
  entry.answers.clear();
  if (!entry.request.header.has_ask() && !std::exchange(entry.was_interrupted, true))
    entry.deadline = uplink_.now() + call_wait_max;
  wait(number, entry);
}

void Calls::on_offline() {
  for (auto next = entries_.begin(); next != entries_.end();) interrupt((next++)->first);
}

void Calls::fail_all(error_code error) {
  while (!entries_.empty()) finish(entries_.begin()->first, error);
}

void Calls::fail_requests(error_code error) {
  for (auto next = entries_.begin(); next != entries_.end();)
    if (const auto& [number, entry] = *next++; entry.request.header.has_ask())
      finish(number, error);
}

void Calls::finish(std::uint64_t number, error_code error) {
  const auto found = entries_.extract(number);
  if (!found) return;
  Entry& entry = found.mapped();
  take_out_of_flight(entry);
  leave_group(number, entry);
  line_of(entry).waiting.erase(number);
  uplink_.timers().cancel(entry.timer);
  bytes_ -= entry.request.body.size();
  entry.done(error, entry.answers);
}

}  // namespace canopy::client
