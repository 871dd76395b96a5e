#include "clients/control/control_server.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include <canopy/error.hpp>

#include "clients/control/control_backups.hpp"
#include "clients/control/control_session.hpp"
#include "clients/control/control_values.hpp"
#include "io/counter_registry.hpp"
#include "io/log.hpp"
#include "overlay/wire/control_codec.hpp"

namespace canopy::node {

namespace {

// Clients beyond the limit that hear why at the same time; others are just closed.
constexpr std::size_t farewells_max = 8;

constexpr Duration drain_time_max = std::chrono::seconds(2);
constexpr Duration drain_poll_interval = std::chrono::milliseconds(10);

constexpr Duration majority_poll_interval = std::chrono::seconds(1);
// A shorter outage only delays messages, whereas a client that moves breaks their order.
constexpr Duration minority_notice_delay = std::chrono::seconds(20);

}  // namespace

net::LocalListenerOptions ControlServer::listener_options() {
  net::LocalListenerOptions options;
  options.channels_max = host_->limits.clients_max + farewells_max;
  options.channel.queue_bytes_max = host_->limits.queue_bytes_max;
  options.group = host_->limits.group;
  options.denied = [this](net::FrameChannel& channel, uid_t user) {
    turn_away(channel, errc::denied,
              fmt::format("access denied: user {} is neither the daemon's user nor a member of the "
                          "group given with canopyd --control-group",
                          user));
  };
  return options;
}

ControlServer::ControlServer(boost::asio::io_context& io, clients::Hub& hub,
                             std::function<void()> shutdown, ControlLimits limits)
    : host_(std::make_shared<ControlHost>(ControlHost{hub, io, std::move(shutdown), limits})),
      backups_(std::make_unique<ControlBackups>(io, hub.timers)) {
  host_->backups = backups_.get();
  host_->watch_majority = [this] { watch_majority(); };
  hub.control = this;
  hub.counters["--control"] = [this] {
    std::vector<Counter> all;
    CANOPY_REPORT_COUNTERS(CANOPY_CONTROL_COUNTERS, counters(), counter_sink(all));
    return all;
  };
}

ControlServer::~ControlServer() {
  host_->hub.timers.cancel(drain_timer_);
  host_->hub.timers.cancel(majority_timer_);
  host_->hub.control = nullptr;
  host_->watch_majority = nullptr;
  host_->hub.counters.erase("--control");
  for (const auto& weak : sessions_)
    if (const auto session = weak.lock()) session->finish();
}

void ControlServer::listen(std::string path) {
  listener_ = std::make_unique<net::LocalListener>(
      host_->io, std::move(path),
      [this](std::shared_ptr<net::FrameChannel> channel) { accept(std::move(channel)); },
      listener_options());
}

void ControlServer::serve_backups(const std::string& data_directory) {
  backups_->set_directory(data_directory);
}

void ControlServer::drain(Duration time_max, std::function<void()> done) {
  host_->hub.stopping = true;
  await_sends(host_->hub.timers.now() + std::min(time_max, drain_time_max), std::move(done));
}

void ControlServer::await_sends(MonoTime deadline, std::function<void()> done) {
  const bool sending = std::ranges::any_of(sessions_, [](const auto& weak) {
    const auto session = weak.lock();
    return session && session->is_sending();
  });
  TimerQueue& timers = host_->hub.timers;
  if (!sending || timers.now() >= deadline) return done();
  drain_timer_ = timers.after(drain_poll_interval, [this, deadline, done = std::move(done)] {
    await_sends(deadline, done);
  });
}

void ControlServer::watch_majority() {
  if (majority_timer_ != TimerQueue::none) return;
  majority_timer_ = host_->hub.timers.after(majority_poll_interval, [this] {
    majority_timer_ = TimerQueue::none;
    check_majority();
  });
}

// The polling ends with the last session that wants it, so that an idle daemon stays asleep.
void ControlServer::check_majority() {
  const auto wants_notices = [](const auto& weak) {
    const auto session = weak.lock();
    return session && session->wants_minority_notices();
  };
  if (std::ranges::none_of(sessions_, wants_notices)) return;
  watch_majority();
  host_->hub.node.async_status(
      [sessions = sessions_](boost::system::error_code error, const NodeStatus& status) {
        if (error || status.stale_for < minority_notice_delay) return;
        for (const auto& weak : sessions)
          if (const auto session = weak.lock()) session->send_minority_notice();
      });
}

ControlCounters ControlServer::counters() const noexcept {
  ControlCounters counters = host_->counters;
  if (!listener_) return counters;
  counters.refused += listener_->refused();
  counters.accept_errors = listener_->accept_errors();
  counters.malformed += listener_->counters().malformed + listener_->counters().truncated;
  return counters;
}

std::size_t ControlServer::clients() const noexcept {
  return static_cast<std::size_t>(
      std::count_if(sessions_.begin(), sessions_.end(), [](const auto& weak) {
        const auto session = weak.lock();
        return session && session->is_open() && session->is_local();
      }));
}

void ControlServer::accept(std::shared_ptr<net::FrameChannel> channel) {
  if (sessions_.size() >= host_->limits.clients_max && clients() >= host_->limits.clients_max) {
    ++host_->counters.clients_over_limit;
    return turn_away(*channel, errc::limit,
                     fmt::format("this daemon has reached its limit of {} clients: close one, or "
                                 "raise --limit-clients and the limit on open files",
                                 host_->limits.clients_max));
  }
  serve(std::move(channel), {.rights = clients::Rights::admin, .is_local = true});
}

std::shared_ptr<ControlSession> ControlServer::serve(std::shared_ptr<net::Channel> channel,
                                                     const clients::Client& client) {
  std::erase_if(sessions_, [](const auto& weak) { return weak.expired(); });
  auto session = std::make_shared<ControlSession>(host_, std::move(channel),
                                                  ++host_->counters.clients, client);
  sessions_.push_back(session);
  session->start([this, number = session->number()](std::string_view reason) {
    const std::uint64_t malformed = counters().malformed;
    const bool odd = std::exchange(malformed_seen_, malformed) != malformed;
    log::write(odd ? spdlog::level::warn : spdlog::level::debug, "control client {} closed: {}",
               fmt::make_format_args(number, reason));
  });
  return session;
}

// In a request that has no id yet: of the connection itself.
void ControlServer::turn_away(net::FrameChannel& channel, errc error, const std::string& text) {
  ++host_->counters.refused;
  if (host_->refusal_log.allow()) log::warn("control client rejected: {}", text);
  channel.start({});
  const auto failure = control::make_answer(failure_answer(error, text));
  channel.send(control::encode(0, failure).value());
  channel.finish();
}

}  // namespace canopy::node
