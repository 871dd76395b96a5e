// Opens, inspects and closes nodes.
#include <filesystem>

#include <boost/json/object.hpp>
#include <boost/json/parse.hpp>
#include <fmt/format.h>

#include "base/user_file.hpp"
#include "c_api/options.hpp"
#include "c_api/started_call.hpp"
#include "daemon/daemon_settings.hpp"
#include "io/entropy.hpp"
#include "io/log.hpp"
#include "node/bootstrap/advertise.hpp"
#include "node/overlay_config.hpp"

namespace canopy::c_api {
namespace {

namespace json = boost::json;

constexpr int implicit_close_ms = 5000;

// A data directory belongs to one name.
std::string lasting_name(const node::DaemonSettings& settings) {
  const std::string identity = settings.data + "/node.json";
  std::error_code ignored;
  if (!settings.data.empty() && std::filesystem::exists(identity, ignored)) {
    boost::system::error_code damaged;
    const json::value stored = json::parse(read_file(identity, 1 << 20), damaged);
    const json::value* name = stored.is_object() ? stored.as_object().if_contains("name") : nullptr;
    if (name != nullptr && name->is_string()) return std::string(name->as_string());
  }
  return node::certified_name({.tls = settings.tls});
}

std::string made_up_name(const node::DaemonSettings& settings) {
  return fmt::format("{}-{:012x}", node::node_name(settings).substr(0, 200),
                     node::system_entropy() >> 16);
}

// Other hosts can reach the node only if it has joined one of them, or if it is told to listen.
Endpoint default_listen_address(const std::vector<Endpoint>& seeds) {
  const auto is_remote = [](const Endpoint& seed) {
    return seed.host != "localhost" && !node::is_loopback(seed);
  };
  const bool has_ipv6 = std::ranges::any_of(
      seeds, [](const Endpoint& seed) { return seed.host.find(':') != std::string::npos; });
  if (std::ranges::any_of(seeds, is_remote)) return {has_ipv6 ? "::" : "0.0.0.0", 0};
  return {has_ipv6 ? "::1" : "127.0.0.1", 0};
}

// The option table has filled in every default, so only `given` shows what the caller has chosen.
void leave_defaults_to_seed(NodeOptions& chosen, const Options& given) {
  chosen.settings_from_seed = true;
  for (const auto& [flag, value] : node::shared_settings(chosen))
    if (given.has(flag)) chosen.own_settings.push_back(flag);
  const auto unset = [&](const char* flag, auto& value) {
    if (!given.has(flag)) value.reset();
  };
  Tuning& tuning = chosen.tuning;
  unset("pastry-heartbeat", tuning.leaf_heartbeat);
  unset("pastry-lease", tuning.lease);
  unset("pastry-probe-timeout", tuning.probe_timeout);
  unset("pastry-probe-retries", tuning.probe_retries);
  unset("scribe-heartbeat", tuning.parent_heartbeat);
  unset("scribe-heartbeats-missed", tuning.parent_heartbeats_missed);
  unset("scribe-child-refresh", tuning.child_refresh);
  unset("scribe-child-expiry", tuning.child_expiry);
  unset("scribe-request-timeout", tuning.request_timeout);
  unset("scribe-root-replicas", tuning.root_replicas);
}

// A client has no place in the ring, so it takes none of the options that describe one.
NodeOptions client_options_from(Options options) {
  for (const char* name : {"join", "listen"})
    if (options.has(name)) Options::refuse(name, "only a peer takes it: omit server and control");
  NodeOptions chosen;
  ClientOptions& client = chosen.client;
  const auto control = options.text("control");
  client.control = control.value_or("");
  client.servers = options.all("server");
  if (control && !client.servers.empty()) Options::refuse("control", "give either it or server");
  if (control && control->find('/') == control->npos && !std::filesystem::exists(*control))
    Options::refuse("control", "'" + *control + "' is not the path of a daemon's socket");
  client.token = options.text("server-token").value_or("");
  client.token_file = options.text("server-token-file").value_or("");
  if (!client.token.empty() && !client.token_file.empty())
    Options::refuse("server-token-file", "give either it or server-token");
  client.ca_file = options.text("server-ca").value_or("");
  Duration silence_timeout = client.silence_timeout;
  options.read("server-silence-timeout", silence_timeout);
  client.silence_timeout = std::chrono::ceil<std::chrono::milliseconds>(silence_timeout);
  chosen.data_directory = options.text("data").value_or("");
  chosen.name = options.text("name").value_or("");
  options.finish();
  return chosen;
}

NodeOptions node_options_from(const Options& options) {
  for (const char* name :
       {"server-token", "server-token-file", "server-ca", "server-silence-timeout"})
    if (options.has(name) && !options.has("server")) Options::refuse(name, "it needs server");
  if (options.has("server") || options.has("control")) return client_options_from(options);
  for (const char* name : {"auto-reload", "check-config", "check-store", "config", "control-group",
                           "json", "limit-clients", "log-level"})
    if (options.has(name)) Options::refuse(name, "only canopyd takes it");
  node::DaemonSettings settings;
  OptionTable table("canopyd");
  node::declare_options(table, settings);
  options.apply_to(table);
  if (settings.name.empty()) settings.name = lasting_name(settings);
  const bool is_nameless = settings.name.empty();
  if (is_nameless) settings.name = made_up_name(settings);
  if (!options.has("listen")) settings.listen = default_listen_address(settings.join);
  NodeOptions chosen = node::to_node_options(settings);
  if (!options.has("transient")) chosen.transient.reset();
  chosen.seeds_manage_groups = is_nameless;
  leave_defaults_to_seed(chosen, options);
  return chosen;
}

json::object self_json(const PeerInfo& self) {
  return {{"name", self.name},
          {"addresses", json::array(self.addresses.begin(), self.addresses.end())}};
}

json::object status_json(const NodeStatus& status, const std::string& listen) {
  json::array neighbors;
  for (const PeerInfo& peer : status.leaves) neighbors.emplace_back(printable(peer.name));
  json::object counters;
  for (const Counter& counter : status.counters) counters[counter.name] = counter.value;
  return {{"name", status.self.name},
          {"id", status.self.id.to_hex()},
          {"state", to_string(status.state)},
          {"cluster", status.cluster},
          {"listen", listen},
          {"addresses", json::array(status.self.addresses.begin(), status.self.addresses.end())},
          {"leaves", std::move(neighbors)},
          {"links", status.links},
          {"groups", status.groups},
          {"subscriptions", status.subscriptions},
          {"counters", std::move(counters)}};
}

json::object doctor_json(const std::vector<Finding>& found) {
  json::array findings;
  for (const Finding& finding : found)
    findings.push_back(json::object{{"check", finding.check},
                                    {"severity", to_string(finding.severity)},
                                    {"message", printable(finding.message)},
                                    {"remedy", printable(finding.remedy)}});
  return {{"ok", std::ranges::count(found, Finding::Severity::error, &Finding::severity) == 0},
          {"findings", std::move(findings)}};
}

// Passes the result of start(node, handler) to `describe`.
template <class Result, class Start, class Describe>
void inspect(const canopy_node& handle, int timeout_ms, char*& text, canopy_call** call,
             const Start& start, const Describe& describe) {
  start_call<Result>(
      handle.node, Deadline(timeout_ms), call, start,
      [&text, describe](const boost::system::error_code& error, const Result& result) {
        if (error) throw CallError(error);
        text = c_text(describe(result));
      });
}

// A client learns the name of its cluster from its daemon.
template <class Done>
void start_client(NodeState& state, Node& node, const Done& done) {
  const auto on_status = [&state, done](boost::system::error_code error, const NodeStatus& status) {
    if (!error) state.cluster = status.cluster;
    done(error);
  };
  node.async_start([&state, done, on_status](boost::system::error_code error) {
    const auto ask = [&](Node& started) { started.async_status(on_status); };
    if (!error && guarded([&] { state.with_node(ask); }) != CANOPY_OK) error = errc::shutting_down;
    if (error) done(error);
  });
}

void check_started(NodeState& state, const NodeOptions& options,
                   const boost::system::error_code& error) {
  if (error == errc::timed_out && options.client.is_set())
    throw CallError(CANOPY_TIMED_OUT,
                    fmt::format("no daemon has answered in time at {}{}", options.client.control,
                                fmt::join(options.client.servers, ", ")));
  if (const auto advice = state.dialability->advice(); error == errc::timed_out && !advice.empty())
    throw CallError(CANOPY_TIMED_OUT,
                    fmt::format("the node has not joined its cluster in time: {}", advice));
  if (error == errc::timed_out)
    throw CallError(
        CANOPY_TIMED_OUT,
        fmt::format("the node has not joined its cluster in time: check that a peer is "
                    "running at {}, and has the same secret file; the log has the details",
                    options.join.empty() ? "its earlier addresses"
                                         : fmt::to_string(fmt::join(options.join, ", "))));
  if (!error) return;
  std::string details;
  state.with_node([&](Node& node) { details = node.failure(); });
  throw details.empty() ? CallError(error) : CallError(error.value(), details);
}

}  // namespace
}  // namespace canopy::c_api

int canopy_start_open(const char* const* options, int timeout_ms, canopy_node** node,
                      canopy_call** call) {
  using namespace canopy::c_api;
  return guarded_start(call, [&] {
    const Deadline deadline(timeout_ms);
    canopy_node*& result = result_place(node, "node");
    const canopy::NodeOptions chosen = node_options_from(Options(options));
    const auto state = std::make_shared<NodeState>(chosen);
    const auto finish = [state, chosen, &result](const boost::system::error_code& error) {
      check_started(*state, chosen, error);
      state->with_node(
          [&](canopy::Node& joined) { state->payload_bytes_max = joined.payload_bytes_max(); });
      result = new canopy_node{state};
    };
    const auto start = [&](canopy::Node& fresh, auto done) {
      if (chosen.client.is_set()) return start_client(*state, fresh, done);
      fresh.async_start(std::move(done));
    };
    start_call<>(state, deadline, call, start, finish);
  });
}

int canopy_start_close(canopy_node* node, int timeout_ms, canopy_call** call) {
  using namespace canopy::c_api;
  return guarded_start(call, [&] {
    const auto close = [state = required(node, "node")->node, timeout_ms] {
      const FailureCount failed = state->close(Deadline(timeout_ms));
      if (failed.count != 0) throw failed.error();
      return std::string();
    };
    start_blocking_call(node->node, call, nullptr, close);
  });
}

void canopy_node_free(canopy_node* node) { canopy_node_free_checked(0, node); }

void canopy_node_free_checked(int status, canopy_node* node) {
  using namespace canopy::c_api;
  if (node == nullptr || !node->node->is_open()) return free_handle(node);
  if (node->publisher.kind != Publisher::Kind::node) {
    node->node->failures().release(node->publisher);
  } else if (canopy_close(node, implicit_close_ms) != CANOPY_OK) {
    canopy::log::warn("a node was freed without being closed: {}", canopy_error_message());
    if (status != 0) canopy_fail_at_exit(status);
  }
  free_handle(node);
}

int canopy_start_inspect(canopy_node* node, const char* what, int timeout_ms, char** json,
                         canopy_call** call) {
  using namespace canopy::c_api;
  return guarded_start(call, [&] {
    char*& result = result_place(json, "json");
    NodeState& state = *required(node, "node")->node;
    const std::string_view wanted = required(what, "what");
    if (wanted == "status") {
      std::string listen;
      state.with_node([&](canopy::Node& peer) { listen = peer.listen_address(); });
      inspect<canopy::NodeStatus>(
          *node, timeout_ms, result, call,
          [](canopy::Node& peer, auto done) { peer.async_status(std::move(done)); },
          [listen](const canopy::NodeStatus& status) { return status_json(status, listen); });
    } else if (wanted == "doctor") {
      inspect<std::vector<canopy::Finding>>(
          *node, timeout_ms, result, call,
          [](canopy::Node& peer, auto done) { peer.async_diagnose(std::move(done)); },
          &doctor_json);
    } else if (wanted == "self") {
      inspect<canopy::PeerInfo>(
          *node, timeout_ms, result, call,
          [](canopy::Node& peer, auto done) { done(boost::system::error_code(), peer.self()); },
          &self_json);
    } else {
      throw CallError(CANOPY_INVALID, "`what` must be status, doctor or self");
    }
  });
}
