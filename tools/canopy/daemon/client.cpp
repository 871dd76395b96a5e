#include "canopy/daemon/client.hpp"

#include <utility>

#include <boost/asio/executor_work_guard.hpp>
#include <fmt/format.h>

#include "base/options/option_value.hpp"
#include "canopy/output/output.hpp"

namespace canopy::tools {
namespace {

constexpr std::chrono::milliseconds stop_check_interval{50};

}  // namespace

Buffer content_body(const wire::Headers& headers, std::string_view payload) {
  auto body = wire::encode_content(headers, payload, payload.size());
  if (!body) throw Failure(body.error().message());
  return std::move(*body);
}

void throw_if_failure(const control::AnswerEnvelope& answer) {
  if (const auto* failure = control::get_if<control::Failure>(answer))
    throw Failure(failure->text(), failure->error(), failure->cause());
}

// The pauses between attempts do not grow, because a short window must not fall between two.
Client::Client(std::vector<DaemonAddress> daemons, Duration window)
    : uplink_(io_, std::move(daemons), "", client::reconnect_interval, *this), window_(window) {
  open();
  if (refusal_ && refusal_->is_usage()) throw UsageError(refusal_->what());
  if (refusal_) throw Failure(*refusal_);
}

void Client::open() {
  refusal_.reset();
  uplink_.start(client::Uplink::Greeting::skipped);
  io_.restart();
  while (!uplink_.is_online() && !refusal_) io_.run_one();
  if (refusal_) return uplink_.stop();
  // Sending this along with the command's first request saves version() a round trip.
  if (address().server) {
    start(control::request(&control::Request::mutable_version),
          [this](const control::AnswerEnvelope& answer, bool) {
            if (const auto* version = control::get_if<control::Version>(answer))
              version_ = *version;
          });
  }
}

void Client::require_log_labels(std::string_view option, Deadline deadline) {
  if (!version(deadline).log_labels())
    throw Failure("this daemon does not support " + std::string(option) + ": upgrade canopyd");
}

const control::Version& Client::version(Deadline deadline) {
  if (!version_)
    version_ =
        ask<control::Version>(control::request(&control::Request::mutable_version), deadline);
  return *version_;
}

bool Client::run(const std::function<bool()>& done, Deadline deadline) {
  while (!done()) {
    if (outage_) {
      const bool has_reason = outage_->code() != 0 || !outage_->disconnected();
      if (hangup_expected_ && !has_reason) return false;
      throw Failure(*outage_);
    }
    io_.restart();
    if (!deadline) {
      io_.run_one();
    } else if (io_.run_one_until(*deadline) == 0 && Clock::now() >= *deadline) {
      return done();
    }
  }
  return true;
}

void Client::pause() {
  const auto work = boost::asio::make_work_guard(io_);
  io_.restart();
  io_.run_for(client::retry_pause);
}

// --- The uplink's events ---

std::optional<Failure> Client::objection(const control::Status& status) {
  if (!window_.accepts(status, service_, Clock::now())) return Failure("it is not ready");
  window_.reconnected(status, Clock::now());
  version_ = uplink_.version();
  return std::nullopt;
}

void Client::on_online() {
  outage_.reset();
  if (std::exchange(is_announced_, false)) complain("reconnected");
  if (resumer_) resumer_->on_online();
}

void Client::on_offline(const Failure& reason) {
  outage_ = reason;
  version_.reset();
  const bool is_wanted = resumer_ && resumer_->on_offline();
  is_wanted&& reconnects() && is_outage(reason) ? announce(reason) : uplink_.stop();
}

void Client::on_round_failed(const Failure& problems, bool is_conclusive) {
  if (is_conclusive) refusal_ = problems;
}

// --- Reconnecting ---

bool Client::reconnect(const Failure& cause, DaemonService service, const Stop& stop,
                       Deadline limit) {
  const Wait wait = await_daemon(cause, service, stop, limit);
  if (wait == Wait::expired) complain(expiry_text());
  return wait == Wait::reconnected;
}

bool Client::recover(const Failure& cause, DaemonService service, const Stop& stop,
                     Deadline limit) {
  if (service != DaemonService::groups || is_outage(cause) || !may_retry(cause)) {
    const Wait wait = await_daemon(cause, service, stop, limit);
    if (wait == Wait::expired) throw Failure(expiry_text(), cause);
    return wait == Wait::reconnected;
  }
  complain(fmt::format("{}; trying again", cause.what()));
  pause();
  if ((stop && stop()) || (limit && Clock::now() >= *limit)) return false;
  // A connection whose handler has thrown is read no more. If there is no other, the next attempt
  // meets this outage.
  Failure closed("the connection to the daemon was closed");
  closed.set_disconnected(true);
  uplink_.leave(closed);
  open();
  return true;
}

Client::Wait Client::await_daemon(const Failure& cause, DaemonService service, const Stop& stop,
                                  Deadline limit) {
  if (!reconnects() || !is_outage(cause)) return Wait::stopped;
  announce(cause);
  if (!outage_) uplink_.leave(cause);
  service_ = service;
  window_.begin(cause, Clock::now());
  uplink_.start();
  while (outage_) {
    const bool is_stopped = (stop && stop()) || (limit && Clock::now() >= *limit);
    if (is_stopped || Clock::now() >= window_.deadline()) {
      uplink_.stop();
      return is_stopped ? Wait::stopped : Wait::expired;
    }
    io_.restart();
    io_.run_one_for(stop_check_interval);
  }
  return Wait::reconnected;
}

void Client::announce(const Failure& cause) {
  if (std::exchange(is_announced_, true)) return;
  const char* reason = "the connection to the daemon was closed";
  if (!cause.disconnected()) reason = "the daemon is shutting down";
  if (cause.is(errc::unreachable)) reason = cause.what();
  complain(fmt::format("{}; reconnecting", reason));
}

std::string Client::expiry_text() const {
  if (window_.saw_joining())
    return "the daemon came back, but has not entered the ring: see its log";
  return fmt::format("the daemon did not come back within {} (--reconnect)",
                     format_duration(window()));
}

}  // namespace canopy::tools
