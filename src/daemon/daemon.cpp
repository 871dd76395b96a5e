#include "daemon/daemon.hpp"

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/signal_set.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include <canopy/gateway.hpp>
#include <canopy/node.hpp>

#include "clients/control/control_path.hpp"
#include "clients/control/control_server.hpp"
#include "clients/web/web_server.hpp"
#include "daemon/daemon_log.hpp"
#include "daemon/service_notifier.hpp"
#include "daemon/startup_code.hpp"
#include "io/file_limit.hpp"
#include "io/listen_error.hpp"
#include "io/log.hpp"
#include "storage/queue/api/md5.hpp"

namespace canopy::node {
namespace {

using boost::system::error_code;

// Past stdio and its buffers; a reader that has gone is no reason to stop.
void write_out(int file, std::string_view text) {
  while (!text.empty()) {
    const ssize_t written = ::write(file, text.data(), text.size());
    if (written <= 0) return;
    text.remove_prefix(static_cast<std::size_t>(written));
  }
}

void complain(std::string_view problem) {
  write_out(STDERR_FILENO, fmt::format("canopyd: {}\n", problem));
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
  limits.flow = settings.overlay.scribe.flow.policy;
  limits.payload_bytes_max = settings.payload_max;
  if (!settings.control_group.empty()) limits.group = net::find_user_group(settings.control_group);
  return limits;
}

class Daemon {
 public:
  // Throws StartError or net::ListenError.
  explicit Daemon(const DaemonSettings& settings)
      : settings_(settings), node_(io_.get_executor(), options_) {
    const std::string socket = control_path(settings);
    prepare_control_directory(socket);
    if (settings.gateway.listen) gateway_.emplace(node_, to_gateway_options(settings.gateway));
    control_.emplace(
        io_, node_, socket, [this] { stop(); }, control_limits(settings));
    control_->serve_backups(settings.data);
    if (gateway_) control_->serve_queues(*gateway_);
    if (settings.http.listen)
      web_.emplace(io_, settings.http, node_, options_, gateway_ ? &*gateway_ : nullptr);
  }

  ~Daemon() {
    if (draining_.joinable()) draining_.join();
  }

  int run() {
    signals_.add(SIGHUP);  // before anybody is told where to send it
    announce();
    wait_for_signal();
    node_.async_wait([this](error_code error) { ended(error); });
    notifier_.joining();
    node_.async_start([this](error_code error) {  // a failure ends the node, too
      if (!error && !stopping_) notifier_.active();
      drop_startup_code();
    });
    io_.run();
    if (at_once_) return status_;
    control_.reset();  // its clients get what is queued for them
    if (web_) web_->stop();
    io_.restart();
    io_.run_for(farewell_time_max);
    return status_;
  }

 private:
  void announce() {
    const PeerInfo self = node_.self();
    write_out(STDOUT_FILENO,
              fmt::format("canopyd {} listening on {}\nid {}\ncontrol socket {}\n{}\n", self.name,
                          self.addresses.front(), self.id.to_hex(), control_->path(),
                          describe(node_.beginning(), settings_)));
    if (web_) write_out(STDOUT_FILENO, fmt::format("console and metrics at {}\n", web_->url()));
    if (self.addresses != std::vector{node_.listen_address()})
      write_out(STDOUT_FILENO,
                fmt::format("bound to {}, advertised as {}\n", node_.listen_address(),
                            fmt::join(self.addresses, ", ")));
    if (gateway_) announce_gateway();
  }

  void announce_gateway() {
    write_out(STDOUT_FILENO, fmt::format("queues at {}\n", gateway_->url()));
    if (!gateway_->durable())
      log::warn(
          "queues are kept in memory and will be lost on exit: use --data to store them on disk");
    if (settings_.gateway.values.allow_anonymous)
      log::warn("the gateway accepts unauthenticated requests (--allow-anonymous)");
  }

  void wait_for_signal() {
    signals_.async_wait([this](error_code error, int signal) {
      if (error) return;
      if (signal == SIGHUP) {
        reload();
        return wait_for_signal();
      }
      if (stopping_) {
        log::warn("received {} again: stopping immediately", ::strsignal(signal));
        at_once_ = true;
        return finish(1);
      }
      log::info("{}: departing", ::strsignal(signal));
      stop();
      wait_for_signal();
    });
  }

  // By the settings: the gateway itself goes on another thread.
  bool reloads() const {
    if (settings_.http.has_files()) return true;
    if (!settings_.tls.certificate_file.empty()) return true;
    const GatewaySettings& gateway = settings_.gateway;
    return gateway.listen &&
           !(gateway.values.credentials_file.empty() && gateway.bridge_token_files.empty() &&
             gateway.values.certificate_file.empty());
  }

  void reload() {
    if (stopping_) return;
    if (!reloads()) return log::info("there are no credentials or certificates to reload");
    if (web_) web_->reload();
    try {
      node_.reload_certificates();
    } catch (const std::exception& problem) {
      log::error("{}: keeping the previous peer certificates", problem.what());
    }
    if (!gateway_) return;
    try {
      gateway_->reload_certificate();
    } catch (const std::exception& problem) {
      log::error("{}: keeping the previous certificate and key", problem.what());
    }
    try {
      gateway_->reload_credentials();
      for (const std::string& file : settings_.gateway.bridge_token_files)
        log::info("reloaded the bridge token in {}", file);
    } catch (const std::exception& problem) {
      log::error("{}: keeping the previous values", problem.what());
    }
  }

  void ended(error_code error) {
    if (!error || stopping_) return;
    const std::string failure = node_.failure();
    complain(failure.empty() ? error.message() : failure);
    finish(1);
  }

  void stop() {
    if (std::exchange(stopping_, true)) return;
    if (web_) web_->report_not_ready();
    notifier_.stopping();
    control_->drain(std::min(settings_.departure_time_max, control_drain_max),
                    [this] { drain_gateway(); });
  }

  void drain_gateway() {
    if (!gateway_) return depart();
    // It blocks, and signals have to be heard meanwhile.
    draining_ = std::thread([this] {
      const auto deadline = std::chrono::steady_clock::now() + settings_.departure_time_max;
      while (!at_once_ && !gateway_->drain(drain_step) &&
             std::chrono::steady_clock::now() < deadline) {
      }
      boost::asio::post(io_, [this] { close_gateway(); });
    });
  }

  // Likewise: it waits for the disk.
  void close_gateway() {
    control_->close_queues();
    if (web_) web_->release_gateway();
    draining_.join();
    draining_ = std::thread([this] {
      gateway_.reset();
      boost::asio::post(io_, [this] { depart(); });
    });
  }

  void depart() {
    node_.async_stop([this](error_code error) {
      if (error)
        log::warn("stopped before the handover to other peers was complete: {}", error.message());
      finish(0);
    });
  }

  void finish(int status) {
    status_ = status;
    if (!stopping_) notifier_.stopping();
    stopping_ = true;
    signals_.cancel();
    io_.stop();
  }

  static constexpr auto farewell_time_max = std::chrono::seconds(3);
  static constexpr Duration control_drain_max = std::chrono::seconds(2);
  static constexpr auto drain_step = std::chrono::milliseconds(100);

  const DaemonSettings& settings_;
  const NodeOptions options_ = to_node_options(settings_);
  boost::asio::io_context io_{1};
  boost::asio::signal_set signals_{io_, SIGTERM, SIGINT};
  ServiceNotifier notifier_{io_};
  Node node_;
  std::optional<Gateway> gateway_;
  std::thread draining_;
  std::optional<ControlServer> control_;
  std::optional<web::Server> web_;
  bool stopping_ = false;
  std::atomic<bool> at_once_ = false;
  int status_ = 0;
};

}  // namespace

int run_daemon(const DaemonSettings& settings) {
  ::signal(SIGPIPE, SIG_IGN);
  ::signal(SIGXFSZ, SIG_IGN);  // a limit on the size of files is as good as a full disk
  const DaemonLog log(settings.log_level);
  raise_file_limit();
  try {
    if (settings.gateway.listen) queue::Md5::require();  // before the node first uses OpenSSL
    return Daemon(settings).run();
  } catch (const std::exception& problem) {
    complain(problem.what());
    return 1;
  }
}

}  // namespace canopy::node
