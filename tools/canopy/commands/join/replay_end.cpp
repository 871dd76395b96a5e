#include "canopy/commands/join/replay_end.hpp"

#include <poll.h>

#include "canopy/output/output.hpp"
#include "io/clock.hpp"

namespace canopy::tools {
namespace {

constexpr std::int64_t end_clock_lead_ms = 1000;
// A message gets its time before it is written, and the log finds it only afterwards.
constexpr std::int64_t end_write_time_ms = 500;
constexpr std::chrono::milliseconds end_poll_interval{50};

std::int64_t ms_until(std::uint64_t time_ms) {
  return static_cast<std::int64_t>(time_ms) - net::wall_now().time_since_epoch().count();
}

void wait_until_or_stopped(Duration time, const Client::Stop& stop) {
  const auto deadline = Client::Clock::now() + time;
  while (Client::Clock::now() < deadline && !stop())
    ::poll(nullptr, 0, static_cast<int>(end_poll_interval.count()));
}

// The command has reached this daemon before, so a failure is an outage, unless the token is gone.
Client connect_again(const DaemonAddress& address) {
  try {
    return Client({address});
  } catch (Failure& failure) {
    failure.set_disconnected(!failure.is(errc::denied));
    if (failure.disconnected()) complain(failure.what());
    throw;
  }
}

// A subscription's first answer has the position before its first message.
std::optional<std::uint64_t> ask_for_start(const DaemonAddress& address,
                                           const control::RequestEnvelope& join,
                                           const Client::Stop& stop) {
  std::optional<control::AnswerEnvelope> first;
  Client client = connect_again(address);
  client.start(join, [&first](const control::AnswerEnvelope& answer, bool /*more*/) {
    if (!first) first = answer;
  });
  const auto is_answered = [&first] { return first.has_value(); };
  while (!client.run(is_answered, Client::Clock::now() + end_poll_interval))
    if (stop()) return std::nullopt;
  throw_if_failure(*first);
  return first->header.position().sequence();
}

std::optional<std::uint64_t> last_position_before(const DaemonAddress& address,
                                                  const wire::GroupName& group,
                                                  const std::string& token, std::uint64_t time_ms,
                                                  const Client::Stop& stop) {
  auto request = control::group_request(&control::Request::mutable_join, group, token);
  control::Join& join = *request.header.mutable_join();
  join.set_from_kind(static_cast<std::uint32_t>(ReplayStart::Kind::time));
  join.set_from_value(time_ms);
  join.set_no_anycast(true);
  join.set_batches(true);
  join.set_named_batches(true);
  wait_until_or_stopped(std::chrono::milliseconds(ms_until(time_ms) + end_write_time_ms), stop);
  for (bool first = true; !stop(); first = false) {
    try {
      return ask_for_start(address, request, stop);
    } catch (Failure& failure) {
      if (failure.code() == 0) failure.set_disconnected(true);
      const bool is_early = failure.cause() == static_cast<unsigned>(ErrorCause::future_time);
      if (is_outage(failure) || (!is_early && !is_temporary(failure))) throw;
      if (first)
        complain(fmt::format("cannot find the position of --until: {}; trying again",
                             is_early ? "the gateway's clock is behind" : failure.what()));
    }
    wait_until_or_stopped(client::retry_pause, stop);
  }
  return std::nullopt;
}

}  // namespace

ReplayEnd::ReplayEnd(const JoinCommand& command) : command_(command) {
  if (command.until && !is_by_time(command)) until_ = command.until->value;
}

void ReplayEnd::forget_positions() {
  log_end_.reset();
  if (is_by_time(command_)) until_.reset();
}

bool ReplayEnd::needs_until() const {
  return command_.until && !until_ && ms_until(command_.until->value) <= end_clock_lead_ms;
}

void ReplayEnd::find_until(const DaemonAddress& address, const wire::GroupName& group,
                           const Client::Stop& stop) {
  until_ = last_position_before(address, group, command_.token, command_.until->value, stop);
}

control::Gap ReplayEnd::clipped(control::Gap gap) const {
  if (until_ && gap.last() > *until_) gap.set_last(*until_);
  return gap;
}

void ReplayEnd::warn_if_empty(const std::string& label) const {
  if (!reaches_until(start_)) return;
  const bool has_start = command_.from || !command_.consumer.empty();
  complain(fmt::format("{}: nothing to read between the start at #{} and --until{}", label,
                       start_ + 1,
                       has_start ? "" : ": add --from earliest to read stored messages"));
}

}  // namespace canopy::tools
