#include "clients/nats/nats_server.hpp"

#include "base/options/option_value.hpp"
#include "base/text/ip_range.hpp"
#include "clients/nats/client_connection.hpp"
#include "clients/nats/shutdown_schedule.hpp"
#include "io/counter_registry.hpp"
#include "io/file_limit.hpp"
#include "io/http/tls_context.hpp"
#include "io/log.hpp"
#include "node/bootstrap/advertise.hpp"

namespace canopy::clients::nats {
namespace {

// So many clients beyond the limit get the protocol's error. Further ones are just closed.
constexpr std::size_t refusals_max = 256;
constexpr auto departure_poll_interval = std::chrono::milliseconds(10);
constexpr auto last_replies_time = std::chrono::milliseconds(250);
constexpr auto reconnection_time = std::chrono::milliseconds(250);
constexpr auto disconnect_time_max = std::chrono::seconds(2);

Tokens configured_tokens(const Settings& settings) {
  if (settings.allow_anonymous) return Tokens::anonymous();
  return Tokens::load(settings.token_file, "the --nats token file");
}

// A client cannot connect to a wildcard address, so it gets the host that other peers use.
Endpoint advertised_address(const Settings& settings, std::uint16_t port, const PeerInfo& self) {
  if (settings.advertise) return *settings.advertise;
  return node::reachable_address({settings.listen->host, port}, self.addresses);
}

}  // namespace

void check_files(const Settings& settings) {
  configured_tokens(settings);
  net::load_tls(settings.certificate_file, settings.key_file);
}

Server::Server(boost::asio::io_context& io, const Settings& settings, Hub& hub)
    : context_{hub, settings, configured_tokens(settings)},
      listener_({&io},
                {*settings.listen, "--nats", settings.connections_max + refusals_max,
                 node::client_descriptors_max(), settings.certificate_file, settings.key_file},
                {[this](std::size_t /*loop*/, const std::shared_ptr<net::Connection>& connection) {
                   return std::make_shared<ClientConnection>(context_, connection);
                 },
                 [this](const Endpoint& /*client*/) {
                   if (context_.log_limit.allow())
                     log::warn(
                         "refused a NATS client: raise --limit-nats-connections or the limit on "
                         "open files");
                 },
                 [this](MonoTime now) {
                   if (!context_.ready) return;  // the first call precedes discovery_
                   context_.hub.access.expire(now);
                   discovery_.tick(now);
                   bridge_.keep_joined();
                 }}),
      discovery_(hub.node,
                 settings.no_advertise ? ""
                                       : format_endpoint(advertised_address(
                                             settings, listener_.endpoint().port, hub.node.self())),
                 certified_hosts(listener_.tls()), context_.long_outage, [this] { update_info(); }),
      bridge_(hub, std::bind_front(&Server::has_subscriber, this)),
      drain_timer_(io) {
  const PeerInfo self = hub.node.self();
  context_.instance = fmt::format("{}-{:x}", self.id.to_hex().substr(0, 12), self.incarnation);
  context_.info = {.id = self.id.to_hex(),
                   .name = self.name,
                   .cluster = hub.cluster,
                   .address = advertised_address(settings, listener_.endpoint().port, self),
                   .payload_bytes_max = hub.payload_bytes_max,
                   .needs_token = !settings.allow_anonymous,
                   .needs_tls = listener_.tls() != nullptr};
  hub.nats = this;
  if (listener_.tls())
    hub.certificates["--nats-certificate"] = [this] { return listener_.tls()->term(); };
  if (settings.allow_anonymous)
    log::warn("NATS clients are accepted without a token (--nats-allow-anonymous)");
}

Server::~Server() {
  context_.hub.nats = nullptr;
  context_.hub.certificates.erase("--nats-certificate");
}

std::string Server::url() const {
  const Endpoint bound = listener_.endpoint();
  Endpoint address = node::reachable_address(bound, context_.hub.node.self().addresses);
  if (tls()) address.host = tls()->url_host(bound.host, address.host);
  return (tls() ? "tls://" : "nats://") + format_endpoint(address);
}

std::string Server::failover_problem() const {
  const Settings& settings = context_.settings;
  if (!tls() || settings.no_advertise) return {};
  if (settings.advertise) {
    // Clients verify an advertised name, but replace an address by the name that they were given.
    const std::string& host = settings.advertise->host;
    if (!queue::parse_ip_address(host) && !tls()->covers(host))
      return fmt::format("--nats-certificate lacks '{}', the name in --nats-advertise", host);
  }
  const std::string other =
      first_without_common_host(certified_hosts(tls()), discovery_.certified_leaves());
  if (other.empty()) return {};
  return fmt::format("no name is in every certificate (see {})", other);
}

void Server::update_info() {
  context_.ready = discovery_.is_ready();
  if (context_.ready) bridge_.keep_joined();
  if (!context_.settings.no_advertise) context_.info.addresses = discovery_.addresses();
  for (const auto& [id, client] : context_.clients) {
    client->send_info();
    client->wake();
  }
}

bool Server::has_subscriber(std::string_view subject) const {
  return std::ranges::any_of(context_.clients, [subject](const auto& client) {
    return client.second->subscribers().serves(subject);
  });
}

void Server::reload() {
  const Settings& settings = context_.settings;
  auto& problems = context_.hub.reload_problems;
  net::reload_file(settings.token_file, "--nats", problems,
                   [&] { context_.tokens = configured_tokens(settings); });
  net::reload_file(settings.certificate_file, "--nats", problems,
                   [&] { listener_.tls()->reload(); });
  discovery_.set_hosts(certified_hosts(tls()));
  for (const auto& [id, client] : context_.clients) client->review_rights();
}

void Server::drain(std::function<void()> done) {
  listener_.stop_accepting();
  discovery_.withdraw();
  context_.info.shutting_down = true;
  update_info();
  await_departures(context_.settings.shutdown_notice, [this, done = std::move(done)] {
    for (const auto& [id, client] : context_.clients) dismissal_.clients.push_back(id);
    dismissal_.started = net::mono_now();
    dismiss_clients(done);
  });
}

void Server::dismiss_clients(const std::function<void()>& done) {
  const std::vector<std::uint64_t>& ids = dismissal_.clients;
  const auto advance = [&](std::size_t& next, Duration elapsed, void (ClientConnection::*step)()) {
    for (; next < clients_due(ids.size(), context_.settings.shutdown_spread, elapsed); ++next)
      if (const auto found = context_.clients.find(ids[next]); found != context_.clients.end())
        (found->second->*step)();
  };
  const Duration elapsed = net::mono_now() - dismissal_.started;
  advance(dismissal_.drained, elapsed, &ClientConnection::drain);
  advance(dismissal_.disconnected, elapsed - last_replies_time, &ClientConnection::dismiss);
  auto& holding = context_.holding_work;
  for (; !holding.empty() && holding.front().first + reconnection_time <= net::mono_now();
       holding.pop_front())
    holding.front().second->release_work();
  if (holding.empty() && (dismissal_.disconnected == ids.size() || context_.clients.empty()))
    return await_departures(disconnect_time_max, done);
  await_departures(departure_poll_interval, [this, done] { dismiss_clients(done); });
}

void Server::await_departures(Duration time_max, std::function<void()> then) {
  if (time_max <= Duration() || (context_.clients.empty() && context_.holding_work.empty() &&
                                 context_.unacknowledged_bytes == 0))
    return then();
  drain_timer_.expires_after(departure_poll_interval);
  drain_timer_.async_wait(
      [this, until = net::mono_now() + time_max, then = std::move(then)](error_code error) {
        if (!error) await_departures(until - net::mono_now(), then);
      });
}

json::object Server::describe(std::size_t clients_max) const {
  json::array clients;
  for (const auto& [id, client] : context_.clients)
    if (clients.size() < clients_max) clients.push_back(client->describe());
  return {{"nats", url()},
          {"clients", std::move(clients)},
          {"complete", context_.clients.size() <= clients_max}};
}

std::vector<Counter> Server::counters() {
  std::uint64_t subscriptions = 0;
  for (const auto& [id, client] : context_.clients) subscriptions += client->subscribers().size();
  const net::Traffic& traffic = listener_.traffic();
  Counts counts = context_.counts;
  counts.slow_clients += traffic.stalled;
  std::vector<Counter> all;
  const CounterSink add = counter_sink(all);
  CANOPY_REPORT_COUNTERS(CANOPY_NATS_COUNTERS, counts, add);
  add(context_.clients.size(),
      {"nats.connections", "Connected NATS clients.", as_gauge("nats_connections")});
  add(subscriptions,
      {"nats.subscriptions", "Subscriptions of NATS clients.", as_gauge("nats_subscriptions")});
  add(traffic.accepted, {"nats.accepted", "Connections accepted on --nats."});
  add(traffic.refused, {"nats.connections_refused", "NATS clients refused at a limit.",
                        warns("limit", "NATS clients were refused",
                              "Raise --limit-nats-connections, or the limit on open files.")});
  add(traffic.malformed,
      {"nats.malformed", "NATS clients disconnected for a malformed or oversized command."});
  add(bridge_.times_full(),
      {"nats.request_limit_reached", "Times that 1,024 native requests awaited NATS subscribers.",
       warns("limit", "requests had to wait, because too many awaited NATS subscribers",
             "The log names a subject. Repair its responder.")});
  if (listener_.tls())
    add(listener_.tls()->expiry(), {"nats.certificate_expiry", "When --nats-certificate expires.",
                                    as_gauge("nats_certificate_expiry_timestamp_seconds")});
  return all;
}

}  // namespace canopy::clients::nats
