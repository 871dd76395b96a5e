#include "node/client/connection/uplink.hpp"

#include <fmt/format.h>

#include "node/client/connection/reconnecting.hpp"

namespace canopy::client {
namespace {

// With several daemons, every other round is quick, so that a silent one holds up little.
constexpr std::chrono::seconds quick_attempt_time{2};
// A reconnection can repeat messages, so a client waits for its only server through the 20 s outage
// of docs/reference/failures.md, and TCP's backoff after it. With several, it has to leave a dead
// one early enough to resume within those 20 s.
constexpr std::chrono::seconds only_server_silence{45};
constexpr std::chrono::seconds several_servers_silence{8};
constexpr std::chrono::seconds leaving_time_max{10};
// After all other daemons have been probed in vain.
constexpr std::chrono::seconds probe_round_pause{5};

}  // namespace

Uplink::Uplink(boost::asio::io_context& io, std::unique_ptr<node::Timer> timer,
               std::vector<DaemonAddress> daemons, std::string cluster,
               std::chrono::milliseconds pause_max, Events& events)
    : daemons_(std::move(daemons)),
      cluster_(std::move(cluster)),
      events_(events),
      timers_(std::move(timer)),
      connection_(io, timers_, [this] { observe(); }),
      probe_(io, timers_),
      pauses_(reconnect_interval, pause_max) {
  for (DaemonAddress& daemon : daemons_)
    if (daemon.server && daemon.server->silence_timeout == Duration::zero())
      daemon.server->silence_timeout =
          daemons_.size() == 1 ? only_server_silence : several_servers_silence;
  connection_.on_minority_notice([this] { probe_next(); });
}

void Uplink::start() {
  stop();
  round_ = {};
  attempt();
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

Failure Uplink::about_daemon(std::string_view text, errc code) const {
  return Failure(fmt::format("the daemon at {} {}", connection_.address().name, text),
                 static_cast<unsigned>(code));
}

void Uplink::attempt() {
  state_ = State::connecting;
  DaemonAddress daemon = daemons_[current_];
  if (daemons_.size() > 1 && failed_rounds_ % 2 == 0)
    daemon.connect_time_max = std::min<Duration>(daemon.connect_time_max, quick_attempt_time);
  connection_.set_address(std::move(daemon));
  connection_.open([this](const std::optional<Failure>& problem) {
    if (problem) return attempt_failed(*problem);
    greet();
  });
}

void Uplink::greet() {
  after(connection_.address().connect_time_max,
        [this] { attempt_failed(about_daemon("does not answer: timed out", errc::timed_out)); });
  connection_.start(control::hello(), [this](const control::AnswerEnvelope& answer, bool) {
    on_greeting(answer.header);
  });
}

// Why the daemon that has answered a Hello like this can never serve this client.
std::optional<Failure> Uplink::mismatch(const control::Answer& answer) const {
  const control::Greeting& daemon = answer.greeting();
  if (daemon.protocol() != wire::protocol_version) {
    const std::string name = "the daemon at " + connection_.address().name;
    return Failure(
        wire::version_mismatch({"this client", wire::protocol_version}, {name, daemon.protocol()}),
        static_cast<unsigned>(errc::version));
  }
  if (cluster_.empty() || daemon.cluster() == cluster_) return std::nullopt;
  return about_daemon(
      fmt::format("belongs to the cluster '{}', and not to '{}'", daemon.cluster(), cluster_),
      errc::wrong_cluster);
}

void Uplink::on_greeting(const control::Answer& answer) {
  if (answer.has_failure())
    return attempt_failed(
        about_daemon("is not ready: " + answer.failure().text(), errc::not_active));
  if (const std::optional<Failure> why = mismatch(answer)) return attempt_failed(*why);
  if (const std::optional<Failure> why = events_.objection(answer.greeting()))
    return attempt_failed(about_daemon(why->what(), static_cast<errc>(why->code())));
  daemon_ = answer.greeting();
  cluster_ = daemon_.cluster();
  go_online();
}

void Uplink::go_online() {
  state_ = State::online;
  ++connections_;
  round_ = {};
  failed_rounds_ = 0;
  pauses_.reset();
  timers_.cancel(timer_);
  probed_ = current_;
  if (prefers_majority_) prefer_majority();
  events_.on_online();
}

void Uplink::prefer_majority() {
  prefers_majority_ = true;
  control::Progress wish;
  wish.set_wants_minority_notices(true);
  if (daemons_.size() > 1) report(std::move(wish));
}

void Uplink::attempt_failed(const Failure& problem) {
  const bool was_quick =
      connection_.address().connect_time_max < daemons_[current_].connect_time_max;
  round_.is_conclusive &=
      !problem.is(errc::not_active) && !(was_quick && problem.is(errc::timed_out));
  round_.is_usage |= problem.is_usage();
  round_.code = round_.attempts == 0 || round_.code == problem.code() ? problem.code() : 0;
  round_.text.append(round_.attempts == 0 ? "" : "; ").append(problem.what());
  if (++round_.attempts < daemons_.size()) return move_to(successor(current_), {});
  ++failed_rounds_;
  move_to(successor(current_), pauses_.next());
  const Round round = std::exchange(round_, {});
  Failure problems(round.text, round.code);
  problems.set_usage(round.is_usage);
  events_.on_round_failed(problems, round.is_conclusive);
}

void Uplink::move_to(std::size_t next, Duration pause) {
  stop();
  daemons_[current_].server = connection_.address().server;  // with the latest token
  current_ = next;
  after(pause, [this] { attempt(); });
}

bool Uplink::note_shutdown(const control::Failure& failure) {
  if (failure.error() != static_cast<unsigned>(errc::shutting_down)) return false;
  if (!is_online()) return true;
  state_ = State::leaving;
  after(leaving_time_max,
        [this] { leave(about_daemon("is slow to shut down", errc::shutting_down)); });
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
                                       : leave(connection_.hangup());
  if (is_leaving() && connection_.is_idle())
    return leave(about_daemon("is shutting down", errc::shutting_down));
  events_.after_answer();
}

// The notices repeat, so they also drive the retries and end a probe that gets no answer.
void Uplink::probe_next() {
  const MonoTime now = timers_.now();
  if (!is_online() || now < next_probe_at_) return;
  probe_.disconnect();
  probed_ = successor(probed_);
  next_probe_at_ = now + (probed_ == current_ ? probe_round_pause : quick_attempt_time);
  if (probed_ == current_) return;
  probe_.set_address(daemons_[probed_]);
  probe_.open([this](const std::optional<Failure>& problem) {
    if (problem) return;
    probe_.start(control::hello(), [this](const control::AnswerEnvelope& answer, bool) {
      on_probe_greeting(answer.header);
    });
  });
}

void Uplink::on_probe_greeting(const control::Answer& answer) {
  probe_.disconnect();
  const control::Greeting& other = answer.greeting();
  if (!is_online() || mismatch(answer) || !other.has_majority() ||
      !is_ready(other, DaemonService::groups))
    return;
  Failure reason = about_daemon("is cut off from most of its cluster", errc::unreachable);
  reason.set_disconnected(true);
  leave_for(probed_, reason);
}

void Uplink::leave_for(std::size_t next, const Failure& reason) {
  move_to(next, reconnect_interval);
  events_.on_offline(reason);
}

}  // namespace canopy::client
