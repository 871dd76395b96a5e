#include "daemon/daemon.hpp"

#include <chrono>
#include <climits>
#include <csignal>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>
#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <canopy/node.hpp>

#include "base/options/option_value.hpp"
#include "clients/control/control_path.hpp"
#include "clients/control/control_server.hpp"
#include "clients/session/health.hpp"
#include "clients/session/work_recall.hpp"
#include "daemon/daemon_log.hpp"
#include "daemon/heap_trimmer.hpp"
#include "daemon/reloader.hpp"
#include "daemon/service_notifier.hpp"
#include "daemon/startup_code.hpp"
#include "io/clock.hpp"
#include "io/file_limit.hpp"
#include "io/listen_error.hpp"
#include "io/log.hpp"
#include "node/bootstrap/advertise.hpp"
#include "node/diagnostics/counter_watch.hpp"

namespace canopy::node {
namespace {

using boost::system::error_code;

// Bypasses stdio and its buffers. The rest of the text is dropped if its reader has gone or takes
// nothing for 3 s, because the daemon can neither serve nor stop while it waits.
void write_out(int file, std::string_view text) {
  constexpr int wait_ms_max = 3'000;
  while (!text.empty()) {
    pollfd output{file, POLLOUT, 0};
    const int ready = ::poll(&output, 1, wait_ms_max);
    if (ready < 0 && errno == EINTR) continue;
    if (ready <= 0) return;
    const ssize_t written =
        ::write(file, text.data(), std::min<std::size_t>(text.size(), PIPE_BUF));
    if (written <= 0) return;
    text.remove_prefix(static_cast<std::size_t>(written));
  }
}

void complain(std::string_view problem) {
  write_out(STDERR_FILENO, fmt::format("canopyd: {}\n", problem));
}

// The log's thread cannot be joined while it is blocked on a full pipe.
void close_log_or_exit(std::optional<DaemonLog>& log, int status) {
  constexpr unsigned wait_s_max = 3;
  static volatile std::sig_atomic_t exit_status = 0;
  exit_status = status;
  ::signal(SIGALRM, [](int) { ::_exit(exit_status); });
  ::alarm(wait_s_max);
  log.reset();
  ::alarm(0);
}

std::string describe(Beginning beginning, const DaemonSettings& settings) {
  switch (beginning) {
    case Beginning::founds: return fmt::format("founds the cluster {}", settings.cluster);
    case Beginning::resumes:
      return fmt::format(
          "resumes the cluster {}, alone until others come: give --join if they run already",
          settings.cluster);
    case Beginning::joins: break;
  }
  if (settings.join.empty())
    return fmt::format("joins the cluster {} again by peers that it knows", settings.cluster);
  std::string seeds;
  for (const Endpoint& seed : settings.join)
    seeds += (seeds.empty() ? "" : " or ") + format_endpoint(seed);
  return fmt::format("joins the cluster {} by {}", settings.cluster, seeds);
}

ControlLimits control_limits(const DaemonSettings& settings) {
  ControlLimits limits;
  // The default gives way to the descriptors that peers and the store need.
  limits.clients_max = settings.clients_max == limits.clients_max
                           ? std::min(limits.clients_max, client_descriptors_max())
                           : settings.clients_max;
  limits.flow = settings.overlay.scribe.flow.policy;
  if (!settings.control_group.empty()) limits.group = net::find_user_group(settings.control_group);
  return limits;
}

class Daemon {
 public:
  // Throws StartError.
  Daemon(const DaemonSettings& settings, const Modules& modules, ConfigWatch& config)
      : settings_(settings),
        modules_(modules),
        config_(config),
        node_(io_.get_executor(), options_) {
    hub_.access.set_operators(options_.group_operators);
  }

  ~Daemon() {
    control_.reset();
    for (std::size_t i = modules_.size(); i-- > 0;) modules_[i]->close();
  }

  // Throws StartError or net::ListenError.
  int run() {
    const std::string socket = control_path(settings_);
    prepare_control_directory(socket);
    // Scripts wait for the line of the first module, so it comes last.
    for (Module* module : modules_) listeners_.insert(0, module->start({io_, settings_, hub_}));
    control_.emplace(
        io_, hub_, [this] { stop(); }, control_limits(settings_));
    control_->listen(socket);
    control_->serve_backups(settings_.data);
    reloader_.start(hub_);
    hub_.setup_findings = [this] { return setup_findings(); };
    for (const int signal : {SIGHUP, SIGUSR1, SIGUSR2})
      signals_.add(signal);  // before anybody is told where to send it
    // The first peer of a cluster is active once it has written to its disk, and scripts that wait
    // for the announcement send commands at once.
    if (node_.beginning() == Beginning::joins) announce();
    announcement_timer_.expires_after(announcement_delay_max);
    announcement_timer_.async_wait([this](error_code) { announce(); });
    watch_counters();
    wait_for_signal();
    node_.async_wait([this](error_code error) { ended(error); });
    notifier_.joining();
    node_.async_start([this](error_code error) {  // a failure ends the node, too
      announce();
      if (error || stopping_) return;
      notifier_.active();
      drop_startup_code();
      // The first exchanges with the neighbours also run code that is rarely needed again.
      settle_timer_.expires_after(settle_time);
      settle_timer_.async_wait([](error_code cancelled) {
        if (!cancelled) drop_startup_code();
      });
    });
    io_.run();
    if (at_once_) return status_;
    control_.reset();  // its clients get what is queued for them
    for (Module* module : modules_) module->stop();
    io_.restart();
    io_.run_for(farewell_time_max);
    return status_;
  }

 private:
  void announce() {
    if (std::exchange(announced_, true) || !control_) return;
    const PeerInfo self = node_.self();
    std::string text = fmt::format("canopyd {} listening on {}\nid {}\ncontrol socket {}\n{}\n",
                                   self.name, self.addresses.front(), self.id.to_hex(),
                                   control_->path(), describe(node_.beginning(), settings_));
    if (self.addresses != std::vector{node_.listen_address()})
      text += fmt::format("bound to {}, advertised as {}\n", node_.listen_address(),
                          fmt::join(self.addresses, ", "));
    write_out(STDOUT_FILENO, text + listeners_);
  }

  std::vector<Finding> setup_findings() {
    std::vector<Finding> findings;
    if (const std::optional<Finding>& finding = config_.finding()) findings.push_back(*finding);
    for (const Module* module : modules_) module->diagnose(findings);
    return findings;
  }

  void watch_counters() {
    counter_timer_.expires_after(CounterWatch::interval);
    counter_timer_.async_wait([this](error_code error) {
      if (error || stopping_) return;
      heap_.tick();
      if (settings_.auto_reload) config_.log_finding(false);
      std::vector<Counter> counters = clients::listener_counters(hub_);
      // The node's thread is woken only for news.
      if (!std::ranges::equal(counters, observed_counters_, {}, &Counter::value, &Counter::value) &&
          HealthQueries::observe(node_, counters))
        observed_counters_ = std::move(counters);
      watch_counters();
      watch_address();
    });
  }

  void watch_address() {
    if (!options_.advertise.empty()) return;
    const auto address = replacement_address(
        node_.self().addresses, *parse_endpoint(node_.listen_address()), options_.join);
    if (!address) return;
    // A restart must neither lose what is only in memory nor apply an edit that nobody asked for.
    if (settings_.data.empty() || config_.finding()) {
      if (reported_address_ != *address)
        log::warn("this host's address is now {}: restart the daemon to advertise it", *address);
      reported_address_ = *address;
      return;
    }
    log::warn("this host's address is now {}: exiting with status {}, to be started again",
              *address, address_changed);
    status_after_departure_ = address_changed;
    drain();
  }

  void wait_for_signal() {
    signals_.async_wait([this](error_code error, int signal) {
      if (error) return;
      if (signal == SIGHUP) {
        reloader_.reload_all();
        config_.log_finding(true);
        return wait_for_signal();
      }
      // nats-server reopens its log at SIGUSR1. SIGUSR2 starts its lame duck mode, and service
      // managers send SIGTERM afterwards.
      if (signal == SIGUSR1 ||
          (stopping_ && (signal == SIGUSR2 || std::exchange(lame_duck_, false))))
        return wait_for_signal();
      if (stopping_ && status_after_departure_ != address_changed) {
        log::warn("received {} again: stopping immediately", ::strsignal(signal));
        at_once_ = true;
        return finish(1);
      }
      log::info("{}: departing", ::strsignal(signal));
      lame_duck_ = signal == SIGUSR2;
      stop();
      wait_for_signal();
    });
  }

  void ended(error_code error) {
    if (!error || stopping_) return;
    const std::string failure = node_.failure();
    complain(failure.empty() ? error.message() : failure);
    finish(1);
  }

  // It also turns a restart that is under way into a stop.
  void stop() {
    status_after_departure_ = 0;
    notifier_.stopping();
    drain();
  }

  void drain() {
    if (std::exchange(stopping_, true)) return;
    reloader_.stop();
    control_->drain(settings_.departure_time_max, [this] { drain_modules(modules_.size()); });
  }

  // The last comes first, because its clients may still use the others.
  void drain_modules(std::size_t count) {
    if (count == 0)
      return clients::recall_work(hub_, settings_.departure_time_max, [this] { depart(); });
    modules_[count - 1]->drain([this, count] { drain_modules(count - 1); });
  }

  void depart() {
    node_.async_stop([this](error_code error) {
      if (error)
        log::warn("stopped before the handover to other peers was complete: {}", error.message());
      finish(status_after_departure_);
    });
  }

  void finish(int status) {
    status_ = status;
    if (!stopping_) notifier_.stopping();
    stopping_ = true;
    reloader_.stop();
    signals_.cancel();
    announcement_timer_.cancel();
    session_timers_.stop();
    counter_timer_.cancel();
    settle_timer_.cancel();
    io_.stop();
  }

  static constexpr auto announcement_delay_max = std::chrono::seconds(3);
  static constexpr auto settle_time = std::chrono::seconds(2);
  static constexpr auto farewell_time_max = std::chrono::seconds(3);

  const DaemonSettings& settings_;
  const Modules& modules_;
  ConfigWatch& config_;
  const NodeOptions options_ = to_node_options(settings_);
  boost::asio::io_context io_{1};
  boost::asio::signal_set signals_{io_, SIGTERM, SIGINT};
  boost::asio::steady_timer announcement_timer_{io_};
  TimerQueue session_timers_{io_};
  boost::asio::steady_timer counter_timer_{io_};
  boost::asio::steady_timer settle_timer_{io_};
  std::vector<Counter> observed_counters_;
  HeapTrimmer heap_;
  ServiceNotifier notifier_{io_};
  Reloader reloader_{io_, settings_, modules_};
  Node node_;
  clients::Hub hub_{node_, session_timers_, options_.cluster, options_.payload_bytes_max};
  std::optional<ControlServer> control_;
  std::string listeners_;  // the modules' lines of the announcement
  bool announced_ = false;
  bool stopping_ = false;
  bool lame_duck_ = false;
  bool at_once_ = false;
  std::string reported_address_;
  int status_after_departure_ = 0;
  int status_ = 0;
};

}  // namespace

int run_daemon(const DaemonSettings& settings, const Modules& modules, ConfigWatch& config) {
  ::signal(SIGPIPE, SIG_IGN);
  ::signal(SIGXFSZ, SIG_IGN);  // a limit on the size of files is as good as a full disk
  std::optional<DaemonLog> log(settings.log_level);
  raise_file_limit();
  int status = 1;
  try {
    for (const Module* module : modules) module->prepare();
    status = Daemon(settings, modules, config).run();
  } catch (const std::exception& problem) {
    complain(problem.what());
  }
  close_log_or_exit(log, status);
  return status;
}

}  // namespace canopy::node
