#include <filesystem>
#include <thread>

#include <boost/asio/post.hpp>
#include <malloc.h>

#include "clients/queues/gateway_queues.hpp"
#include "daemon/modules/listener_findings.hpp"
#include "daemon/modules/modules.hpp"
#include "gateway/bridges/bridge_tokens.hpp"
#include "gateway/cluster/attached_storage.hpp"
#include "gateway/cluster/daemon_process.hpp"
#include "gateway/declared_queues.hpp"
#include "gateway/declared_topics.hpp"
#include "gateway/gateway_core.hpp"
#include "gateway/gateway_options.hpp"
#include "gateway/gateway_settings.hpp"
#include "gateway/storage_settings.hpp"
#include "io/log.hpp"
#include "storage/queue/api/md5.hpp"
#include "storage/store/recovery.hpp"

namespace canopy::node {
namespace {

class GatewayModule final : public Module {
  void declare(OptionTable& table) override {
    declare_gateway(table, settings_);
    declare_queue_limits(table, settings_);
  }
  Listen listen() const override { return {"--gateway", settings_.listen}; }

  // Daemons share their queues unless they are told not to.
  GatewayOptions gateway_options() const {
    GatewayOptions options = to_gateway_options(settings_);
    if (options.storage.scope == QueueScope::automatic) options.storage.scope = QueueScope::ring;
    return options;
  }

  void prepare() const override {
    queue::Md5::require();
    // A gateway's threads free each other's memory. The thresholds keep the memory of one batch for
    // the next, which would otherwise fault it in again.
    ::mallopt(M_ARENA_MAX, 4);
    ::mallopt(M_MMAP_THRESHOLD, 4 << 20);
    ::mallopt(M_TRIM_THRESHOLD, 64 << 20);
  }

  void check(const DaemonSettings& daemon) const override {
    const GatewayOptions options = gateway_options();
    std::error_code ignored;
    const bool has_store = !daemon.data.empty() &&
                           std::filesystem::exists(store::store_directory(daemon.data), ignored);
    std::string problem = problem_with_files(options, daemon.cluster);
    if (problem.empty()) problem = problem_with_host(options, to_node_options(daemon));
    if (problem.empty()) problem = problem_with_declared_topics(options, has_store, true);
    if (problem.empty()) problem = problem_with_declared_queues(options, has_store);
    if (!problem.empty()) throw StartError(problem);
  }

  void add_stored_settings(const DaemonSettings& daemon) override {
    settings_.values.storage = with_attached_storage(daemon.data, settings_.values.storage);
  }

  std::string start(const Host& host) override {
    host_.emplace(host);
    routing::is_daemon_process = true;
    gateway_.emplace(host.hub.node, gateway_options());
    host.hub.queues = queues_ = std::make_shared<clients::GatewayQueues>(host.io, *gateway_);
    if (queues_->certificate_term().expiry != WallTime{})
      host.hub.certificates[certificate_option] = [this] { return queues_->certificate_term(); };
    if (!gateway_->durable())
      log::warn(
          "queues are kept in memory and will be lost on exit: use --data to store them on disk");
    if (settings_.values.allow_anonymous)
      log::warn("the gateway accepts unauthenticated requests (--allow-anonymous)");
    return "queues at " + gateway_->url() + '\n';
  }

  std::vector<std::string> reloaded_files() const override {
    const auto& values = settings_.values;
    std::vector<std::string> paths{values.credentials_file, values.certificate_file,
                                   values.key_file, values.sns.http_ca_file};
    for (const std::string& text : settings_.bridge_token_files)
      paths.push_back(parse_bridge_token_file(text).value().file);
    return paths;
  }

  void diagnose(std::vector<Finding>& findings) const override {
    if (!queues_) return;  // another thread may be closing the gateway
    if (settings_.values.allow_anonymous)
      warn_if_exposed(listen(), "read and delete queues and topics",
                      "Replace --allow-anonymous with --credentials", findings);
    // Clients of a public URL usually see the certificate of a proxy.
    if (settings_.values.public_url.empty())
      warn_if_uncertified(listen(), gateway_->url(), gateway_->core().tls(), findings);
    if (!gateway_->durable())
      findings.push_back(
          {"persistence", Finding::Severity::warning,
           "queues and topics are kept in memory, and are lost when the daemon stops",
           "Give --data, or --storage with a PostgreSQL URL."});
  }

  void reload() override {
    try {
      gateway_->reload_certificate();
    } catch (const std::exception& problem) {
      log::error("{}: keeping the previous certificate and key", problem.what());
      host_->hub.reload_problems.emplace_back(problem.what());
    }
    try {
      gateway_->reload_credentials();
      for (const std::string& file : settings_.bridge_token_files)
        log::info("reloaded the bridge token in {}", file);
    } catch (const std::exception& problem) {
      log::error("{}: keeping the previous values", problem.what());
      host_->hub.reload_problems.emplace_back(problem.what());
    }
  }

  // Draining and closing block, and signals must be handled meanwhile.
  void drain(const std::function<void()>& done) override {
    const auto deadline = std::chrono::steady_clock::now() + host_->settings.departure_time_max;
    in_background(
        [this, deadline] {
          while (!closing_ && !gateway_->drain(std::chrono::milliseconds(100)) &&
                 std::chrono::steady_clock::now() < deadline) {
          }
        },
        [this, done] {
          host_->hub.queues = nullptr;
          host_->hub.certificates.erase(certificate_option);
          std::exchange(queues_, nullptr)->fail_all();
          in_background([this] { gateway_.reset(); }, done);
        });
  }

  void in_background(const std::function<void()>& work, const std::function<void()>& then) {
    if (worker_.joinable()) worker_.join();
    worker_ = std::thread([&io = host_->io, work, then] {
      work();
      boost::asio::post(io, then);
    });
  }

  void close() override {
    closing_ = true;
    if (worker_.joinable()) worker_.join();
    if (host_) host_->hub.certificates.erase(certificate_option);
    if (host_) host_->hub.queues = queues_ = nullptr;
    gateway_.reset();
  }

  static constexpr const char* certificate_option = "--gateway-certificate";

  GatewaySettings settings_;
  std::optional<Host> host_;
  std::optional<Gateway> gateway_;
  std::shared_ptr<clients::GatewayQueues> queues_;
  std::thread worker_;
  std::atomic<bool> closing_ = false;
};

}  // namespace

std::unique_ptr<Module> make_gateway_module() { return std::make_unique<GatewayModule>(); }

}  // namespace canopy::node
