#include "clients/nats/nats_server.hpp"
#include "daemon/modules/listener_findings.hpp"
#include "daemon/modules/modules.hpp"
#include "node/health_queries.hpp"

namespace canopy::node {
namespace {

class NatsModule final : public Module {
 public:
  explicit NatsModule(const clients::web::Settings& web) : web_(web) {}

 private:
  void declare(OptionTable& table) override {
    clients::nats::declare_options(table, settings_, web_.token_file);
    table.check([this]() -> std::optional<std::string> {
      if (!settings_.listen || settings_.allow_anonymous || !settings_.key_file.empty() ||
          !web_.is_exposed(*settings_.listen))
        return std::nullopt;
      return "--nats is not on loopback, so its tokens need TLS: give --nats-certificate and "
             "--nats-key, or --trusted-network if nobody can watch the traffic";
    });
  }
  Listen listen() const override { return {"--nats", settings_.listen}; }
  void check(const DaemonSettings& /*settings*/) const override {
    clients::nats::check_files(effective_settings());
  }

  std::string start(const Host& host) override {
    settings_.drops_slow_clients = host.settings.overlay.scribe.flow.policy == FlowPolicy::drop;
    server_.emplace(host.io, effective_settings(), host.hub);
    node_ = &host.hub.node;
    share_tokens();
    return "NATS clients at " + server_->url() + '\n';
  }

  std::vector<std::string> reloaded_files() const override {
    return {effective_settings().token_file, settings_.certificate_file, settings_.key_file};
  }

  void diagnose(std::vector<Finding>& findings) const override {
    if (settings_.allow_anonymous)
      warn_if_exposed(listen(), "publish and subscribe",
                      "Replace --nats-allow-anonymous with --nats-token-file", findings);
    if (!server_) return;
    warn_if_uncertified(listen(), server_->url(), server_->tls(), findings);
    if (const std::string problem = server_->failover_problem(); !problem.empty())
      findings.push_back({"failover", Finding::Severity::warning,
                          "NATS clients cannot fail over: " + problem,
                          "Give every daemon a --nats-certificate with the same --alt-name and any "
                          "name that it advertises, and let clients connect to the common name."});
  }

  void reload() override {
    server_->reload();
    share_tokens();
  }
  void drain(const std::function<void()>& done) override { server_->drain(done); }
  void stop() override { server_->stop(); }
  void close() override { server_.reset(); }

  void share_tokens() {
    if (!settings_.token_file.empty())
      HealthQueries::share_file(*node_, "nats-token-file", server_->tokens().digest());
  }

  clients::nats::Settings effective_settings() const {
    clients::nats::Settings settings = settings_;
    if (!settings.allow_anonymous && settings.token_file.empty())
      settings.token_file = web_.token_file;
    return settings;
  }

  const clients::web::Settings& web_;
  clients::nats::Settings settings_;
  Node* node_ = nullptr;
  std::optional<clients::nats::Server> server_;
};

}  // namespace

std::unique_ptr<Module> make_nats_module(const clients::web::Settings& web) {
  return std::make_unique<NatsModule>(web);
}

}  // namespace canopy::node
