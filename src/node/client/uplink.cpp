#include "node/client/uplink.hpp"

#include <fmt/format.h>

#include "io/clock.hpp"
#include "io/log.hpp"
#include "node/client/connection/reconnecting.hpp"

namespace canopy::client {
namespace {

// With several daemons, every other round is quick, so that a silent one holds up little.
constexpr std::chrono::seconds quick_attempt_time{2};
constexpr std::chrono::seconds attempt_time_max{10};
constexpr std::chrono::seconds round_pause_max{1};
constexpr std::chrono::seconds leaving_time_max{10};
// After all other daemons have been probed in vain.
constexpr std::chrono::seconds probe_round_pause{5};

}  // namespace

Uplink::Uplink(boost::asio::io_context& io, std::vector<DaemonAddress> daemons, std::string cluster,
               Events& events)
    : daemons_(std::move(daemons)),
      cluster_(std::move(cluster)),
      events_(events),
      timers_(io),
      connection_(io, {}, [this] { observe(); }),
      probe_(io, {}),
      pauses_(reconnect_interval, round_pause_max) {
  connection_.on_minority_notice([this] { probe_next(); });
}

void Uplink::stop() {
  state_ = State::idle;
  timers_.cancel(timer_);
  connection_.disconnect();
  probe_.disconnect();
}

void Uplink::after(Duration time, std::function<void()> call) {
  timers_.cancel(timer_);
  timer_ = timers_.after(time, std::move(call));
}

void Uplink::attempt() {
  state_ = State::connecting;
  DaemonAddress& daemon = daemons_[current_];
  daemon.connect_time_max =
      daemons_.size() > 1 && failed_rounds_ % 2 == 0 ? quick_attempt_time : attempt_time_max;
  connection_.set_address(daemon);
  connection_.open([this](const std::optional<Failure>& problem, bool) {
    problem ? attempt_failed(*problem) : greet();
  });
}

void Uplink::greet() {
  after(connection_.address().connect_time_max, [this] {
    attempt_failed(
        Failure(fmt::format("the daemon at {} does not answer", connection_.address().name),
                static_cast<unsigned>(errc::timed_out)));
  });
  connection_.start(
      control::request(&control::Request::mutable_version),
      [this](const control::AnswerEnvelope& answer, bool) { version_ = answer.header.version(); });
  connection_.start(
      control::request(&control::Request::mutable_status),
      [this](const control::AnswerEnvelope& answer, bool) { on_status(answer.header.status()); });
}

void Uplink::on_status(const control::Status& status) {
  const auto refuse = [this](errc error, std::string_view why) {
    attempt_failed(Failure(fmt::format("the daemon at {} {}", connection_.address().name, why),
                           static_cast<unsigned>(error)));
  };
  if (!is_ready(status, DaemonService::groups))
    return refuse(errc::not_active, "is not in its ring");
  // Daemons up to 0.2.0 cannot take jobs back.
  if (!version_.log_labels() || !version_.anycast_streams())
    return refuse(errc::version, "is too old for a client: upgrade canopyd");
  if (!cluster_.empty() && status.cluster() != cluster_)
    return refuse(errc::wrong_cluster, fmt::format("belongs to the cluster '{}', and not to '{}'",
                                                   status.cluster(), cluster_));
  if (!std::exchange(logged_, {}).empty()) log::info("connected to {}", connection_.address().name);
  cluster_ = status.cluster();
  state_ = State::online;
  round_ = {};
  failed_rounds_ = 0;
  pauses_.reset();
  timers_.cancel(timer_);
  probed_ = current_;
  control::Progress wish;
  wish.set_wants_minority_notices(true);
  if (daemons_.size() > 1) report(std::move(wish));
  events_.on_online();
}

void Uplink::attempt_failed(const Failure& problem) {
  const bool was_quick = connection_.address().connect_time_max == quick_attempt_time;
  round_.is_conclusive &=
      !problem.is(errc::not_active) && !(was_quick && problem.is(errc::timed_out));
  round_.code = round_.attempts == 0 || round_.code == problem.code() ? problem.code() : 0;
  round_.text.append(round_.attempts == 0 ? "" : "; ").append(problem.what());
  if (++round_.attempts < daemons_.size()) return move_to(successor(current_), {});
  ++failed_rounds_;
  move_to(successor(current_), pauses_.next());
  const Round round = std::exchange(round_, {});
  if ((!logged_.empty() || !round.is_conclusive) &&
      std::exchange(logged_, round.text) != round.text)
    log::warn("{}; trying again", round.text);
  if (round.is_conclusive) events_.on_round_failed(Failure(round.text, round.code));
}

void Uplink::move_to(std::size_t next, Duration pause) {
  stop();
  daemons_[current_] = connection_.address();
  current_ = next;
  after(pause, [this] { attempt(); });
}

bool Uplink::note_shutdown(const control::Failure& failure) {
  if (!is(failure, errc::shutting_down)) return false;
  if (!is_online()) return true;
  state_ = State::leaving;
  after(leaving_time_max, [this] {
    lose(fmt::format("the daemon at {} is slow to shut down", connection_.address().name));
  });
  return true;
}

void Uplink::report(control::Progress progress) {
  if (is_online() || is_leaving())
    connection_.send(control::request(&control::Request::mutable_progress, std::move(progress)));
}

void Uplink::observe() {
  if (state_ == State::idle) return;
  if (connection_.hung_up())
    return state_ == State::connecting ? attempt_failed(connection_.hangup())
                                       : lose(connection_.hangup().what());
  if (is_leaving() && connection_.is_idle())
    return lose(fmt::format("the daemon at {} is shutting down", connection_.address().name));
  events_.after_answer();
}

// The notices repeat, so they also drive the retries and end a probe that gets no answer.
void Uplink::probe_next() {
  const MonoTime now = net::mono_now();
  if (!is_online() || now < next_probe_at_) return;
  probe_.disconnect();
  probed_ = successor(probed_);
  next_probe_at_ = now + (probed_ == current_ ? probe_round_pause : quick_attempt_time);
  if (probed_ == current_) return;
  probe_.set_address(daemons_[probed_]);
  probe_.open([this](const std::optional<Failure>& problem, bool) {
    if (problem) return;
    probe_.start(control::request(&control::Request::mutable_status),
                 [this](const control::AnswerEnvelope& answer, bool) {
                   on_probe_status(answer.header.status());
                 });
  });
}

void Uplink::on_probe_status(const control::Status& status) {
  probe_.disconnect();
  const bool has_majority = status.has_rights_may_be_stale() && !status.rights_may_be_stale();
  if (is_online() && has_majority && is_ready(status, DaemonService::groups) &&
      status.cluster() == cluster_)
    leave_for(probed_, fmt::format("the daemon at {} is cut off from most of its cluster",
                                   connection_.address().name));
}

void Uplink::leave_for(std::size_t next, const std::string& reason) {
  log::warn("{}; reconnecting", reason);
  logged_ = reason;
  move_to(next, reconnect_interval);
  events_.on_offline();
}

}  // namespace canopy::client
