#include "canopy/daemon/client.hpp"

#include <utility>

#include <boost/asio/executor_work_guard.hpp>
#include <fmt/format.h>

#include "base/options/option_value.hpp"
#include "canopy/output/output.hpp"
#include "canopy/process/stop_signals.hpp"

namespace canopy::tools {
namespace {

constexpr std::chrono::milliseconds outage_check_interval{50};
// This leaves time to report the outcome before a stopped program is ended.
constexpr auto finish_stop_limit = stop_time_max - std::chrono::milliseconds(500);

NodeOptions options_for(const std::vector<DaemonAddress>& daemons) {
  NodeOptions options;
  options.name = "canopy";
  options.departure_time_max = std::chrono::seconds(4);
  if (const auto& server = daemons.front().server) options.client.token_file = server->token_file;
  return options;
}

std::shared_ptr<const peer::HostHandle> host_on(boost::asio::io_context& io) {
  const auto post = [&io](std::function<void()>&& task) { boost::asio::post(io, std::move(task)); };
  return std::make_shared<peer::HostHandle>(peer::HostHandle{post, {}});
}

}  // namespace

Failure to_failure(error_code error) {
  return Failure(error.message(), static_cast<unsigned>(error.value()),
                 static_cast<unsigned>(error_cause(error)));
}

void throw_if_failure(const control::AnswerEnvelope& answer) {
  if (const auto* failure = control::get_if<control::Failure>(answer))
    throw Failure(failure->text(), failure->error(), failure->cause());
}

// The pauses between attempts do not grow, because a short window must not fall between two. Each
// command limits its own wait for an answer.
Client::Client(std::vector<DaemonAddress> daemons, Duration window)
    : window_(window),
      library_(io_, std::make_unique<node::BootTimer>(io_), options_for(daemons), daemons,
               host_on(io_), io_.get_executor(),
               {.owner = this,
                .reconnect_pause_max = client::reconnect_interval,
                .answer_time_max = std::chrono::years(1)}) {
  const auto started = client::posted<>(io_, [](error_code) {});
  library_.start(started);
  while (!started->claimed()) io_.run_one();
  if (refusal_ && refusal_->is_usage()) throw UsageError(refusal_->what());
  if (refusal_) throw Failure(*refusal_);
}

bool Client::run(const std::function<bool()>& done, Deadline deadline) {
  while (!done()) {
    if (!survives_outages_) throw_if_hung_up();
    if (outage_) throw_if_hopeless();
    if (deadline && Clock::now() >= *deadline) return false;
    io_.restart();
    if (outage_)
      io_.run_one_for(outage_check_interval);
    else if (deadline)
      io_.run_one_until(*deadline);
    else
      io_.run_one();
  }
  return true;
}

void Client::survive_outages(std::function<void()> on_reconnected) {
  survives_outages_ = true;
  on_reconnected_ = std::move(on_reconnected);
  if (reconnects()) library_.uplink().prefer_majority();
}

void Client::poll() {
  io_.restart();
  io_.poll();
}

void Client::wait_for_event(Duration time) {
  const auto work = boost::asio::make_work_guard(io_);
  io_.restart();
  io_.run_one_for(time);
}

void Client::pause() {
  const auto work = boost::asio::make_work_guard(io_);
  io_.restart();
  io_.run_for(client::retry_pause);
}

void Client::finish() {
  poll();
  const auto stopped = client::posted<>(io_, [](error_code) {});
  library_.stop(stopped);
  while (!stopped->claimed() && !outage_ && !stop_overdue(finish_stop_limit)) wait_for_event();
  close();
  poll();
}

void Client::close() {
  on_reconnected_ = nullptr;
  library_.close({});
}

// --- The library's events ---

std::optional<Failure> Client::objection(const control::Greeting& daemon) {
  if (!outage_) return std::nullopt;
  if (!window_.accepts(daemon, service_, Clock::now()))
    return Failure("is not ready", static_cast<unsigned>(errc::not_active));
  window_.reconnected(daemon, Clock::now());
  return std::nullopt;
}

void Client::on_online() {
  ++activity_;
  if (!survives_outages_) return;
  outage_.reset();
  if (std::exchange(is_announced_, false)) complain("reconnected");
  if (on_reconnected_) on_reconnected_();
}

void Client::on_offline(const Failure& reason) {
  ++activity_;
  outage_ = reason;
  if (!reconnects() || !is_outage(reason)) {
    refusal_ = reason;
    return library_.uplink().stop();
  }
  window_.begin(reason, Clock::now());
  if (survives_outages_ && library_.state() != NodeState::departing) announce();
}

// Waiting does not help against another protocol version.
void Client::on_round_failed(const Failure& problems, bool is_conclusive) {
  if (is_conclusive && (!outage_ || problems.is(errc::version))) refusal_ = problems;
}

// --- Waiting for a daemon ---

bool Client::recover(const Failure& cause, const Stop& stop, Deadline limit) {
  const auto gives_up = [&] { return (stop && stop()) || (limit && Clock::now() >= *limit); };
  if (!is_outage(cause)) {
    if (service_ != DaemonService::groups || !window_.may_retry(cause, Clock::now())) return false;
    complain(fmt::format("{}; trying again", cause.what()));
    pause();
    return !gives_up();
  }
  if (!reconnects()) return false;
  if (!outage_) library_.uplink().leave(cause);
  announce();
  postpone_giving_up();
  while (!library_.uplink().is_online()) {
    if (gives_up()) return false;
    throw_if_hopeless();
    wait_for_event(outage_check_interval);
  }
  outage_.reset();
  is_announced_ = false;
  complain("reconnected");
  return true;
}

void Client::announce() {
  if (std::exchange(is_announced_, true)) return;
  const char* reason = "the connection to the daemon was closed";
  if (!outage_->disconnected()) reason = "the daemon is shutting down";
  if (outage_->is(errc::unreachable)) reason = outage_->what();
  complain(fmt::format("{}; reconnecting", reason));
}

void Client::throw_if_hopeless() const {
  if (refusal_) throw Failure(*refusal_);
  if (Clock::now() < window_.deadline()) return;
  if (window_.saw_joining())
    throw Failure("the daemon came back, but has not entered the ring: see its log", *outage_);
  throw Failure(fmt::format("the daemon did not come back within {} (--reconnect)",
                            format_duration(window())),
                *outage_);
}

}  // namespace canopy::tools
