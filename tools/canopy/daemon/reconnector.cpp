#include "canopy/daemon/reconnector.hpp"

#include <algorithm>
#include <memory>

#include <boost/asio/executor_work_guard.hpp>
#include <fmt/format.h>

#include "base/options/option_value.hpp"
#include "canopy/output/output.hpp"

namespace canopy::tools {
namespace {

constexpr std::chrono::seconds single_probe_time_max{2};

}  // namespace

bool Reconnector::recover(const Failure& cause, DaemonService service, const Stop& stop,
                          Client::Deadline limit) {
  if (service != DaemonService::groups || !may_retry(cause)) {
    std::string expiry;
    const bool is_back = await_daemon(cause, service, stop, limit, expiry);
    if (!expiry.empty()) throw Failure(expiry, cause);
    return is_back;
  }
  complain(fmt::format("{}; trying again", cause.what()));
  pause();
  if ((stop && stop()) || (limit && Clock::now() >= *limit)) return false;
  // A connection whose handler has thrown is read no more. If this fails, the next attempt meets an
  // outage.
  client_.connect();
  return true;
}

bool Reconnector::reconnect(const Failure& cause, DaemonService service, const Stop& stop,
                            Client::Deadline limit) {
  std::string expiry;
  const bool is_back = await_daemon(cause, service, stop, limit, expiry);
  if (!expiry.empty()) complain(expiry);
  return is_back;
}

bool Reconnector::await_daemon(const Failure& cause, DaemonService service, const Stop& stop,
                               Client::Deadline limit, std::string& expiry) {
  if (!enabled() || !is_outage(cause)) return false;
  announce(cause);
  window_.begin(cause, Clock::now());
  const Stop stopped = [&] { return (stop && stop()) || (limit && Clock::now() >= *limit); };
  while (Clock::now() < window_.deadline()) {
    const Clock::time_point until = window_.deadline();
    const control::Status status = probe(stopped, std::min(until, limit.value_or(until)));
    if (stopped()) return false;
    if (window_.accepts(status, service, Clock::now())) {
      note_reconnected(status);
      return true;
    }
    wait_until(Clock::now() + client::reconnect_interval);
  }
  expiry = window_.saw_joining()
               ? "the daemon came back, but has not entered the ring: see its log"
               : fmt::format("the daemon did not come back within {} (--reconnect)",
                             format_duration(window()));
  return false;
}

bool Reconnector::try_reconnect(const Stop& stop) {
  const auto start = Clock::now();
  if (!enabled() || start < next_try_ || !is_outage(client_.hangup())) return false;
  announce(client_.hangup());
  const control::Status status = probe(stop, start + single_probe_time_max);
  // Attempts that take long leave most of the time to the command.
  next_try_ = Clock::now() + client::reconnect_interval + 4 * (Clock::now() - start);
  if (!client::is_ready(status, DaemonService::groups)) {
    client_.disconnect();
    return false;
  }
  note_reconnected(status);
  return true;
}

void Reconnector::announce(const Failure& cause) {
  if (std::exchange(announced_, true)) return;
  complain(cause.disconnected() ? "the connection to the daemon was closed; reconnecting"
                                : "the daemon is shutting down; reconnecting");
}

void Reconnector::note_reconnected(const control::Status& status) {
  window_.reconnected(status, Clock::now());
  announced_ = false;
  complain("reconnected");
}

// Returns an empty status if no daemon answers.
control::Status Reconnector::probe(const Stop& stop, Clock::time_point until) {
  if (client_.connect().has_value()) return {};
  const auto status = std::make_shared<std::optional<control::Status>>();
  client_.start(
      control::request(&control::Request::mutable_status),
      [status](const control::AnswerEnvelope& answer, bool) { *status = answer.header.status(); });
  client_.run([&] { return status->has_value() || client_.hung_up() || stop(); }, until);
  return status->value_or(control::Status());
}

void Reconnector::wait_until(Clock::time_point until) {
  const auto work = boost::asio::make_work_guard(client_.io());
  client_.io().restart();
  client_.io().run_until(until);
}

}  // namespace canopy::tools
