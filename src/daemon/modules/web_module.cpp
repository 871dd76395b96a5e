#include "clients/web/web_server.hpp"
#include "daemon/modules/listener_findings.hpp"
#include "daemon/modules/modules.hpp"
#include "node/health_queries.hpp"

namespace canopy::node {
namespace {

class WebModule final : public Module {
 public:
  explicit WebModule(clients::web::Settings& settings) : settings_(settings) {}

 private:
  void declare(OptionTable& table) override { clients::web::declare_options(table, settings_); }
  Listen listen() const override { return {"--http", settings_.listen}; }
  void check(const DaemonSettings& /*settings*/) const override {
    clients::web::check_files(settings_);
  }

  std::string start(const Host& host) override {
    server_.emplace(host.io, settings_, host.hub, host.settings.data);
    node_ = &host.hub.node;
    share_tokens();
    return "console and metrics at " + server_->url() + '\n';
  }

  std::vector<std::string> reloaded_files() const override {
    return {settings_.token_file, settings_.certificate_file, settings_.key_file};
  }

  void diagnose(std::vector<Finding>& findings) const override {
    if (settings_.allow_anonymous)
      warn_if_exposed(listen(), "read all data and shut the daemon down",
                      "Replace --http-allow-anonymous with --http-token-file", findings);
    if (server_) warn_if_uncertified(listen(), server_->url(), server_->tls(), findings);
  }

  void reload() override {
    server_->reload();
    share_tokens();
  }
  void stop() override { server_->stop(); }
  void close() override { server_.reset(); }

  void share_tokens() {
    if (!settings_.token_file.empty())
      HealthQueries::share_file(*node_, "http-token-file", server_->tokens().digest());
  }

  clients::web::Settings& settings_;
  Node* node_ = nullptr;
  std::optional<clients::web::Server> server_;
};

}  // namespace

std::unique_ptr<Module> make_web_module(clients::web::Settings& settings) {
  return std::make_unique<WebModule>(settings);
}

}  // namespace canopy::node
