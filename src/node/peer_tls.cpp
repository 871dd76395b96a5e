#include "node/peer_tls.hpp"

#include <array>
#include <utility>

#include <boost/asio/ip/tcp.hpp>

#include "base/options/option_value.hpp"
#include "io/log.hpp"
#include "node/diagnostics/doctor.hpp"
#include "node/secret_file.hpp"

namespace canopy::node {
namespace {

bool leads_only_to_loopback(const std::string& address) {
  boost::asio::io_context io;
  boost::system::error_code error;
  const auto found = boost::asio::ip::tcp::resolver(io).resolve(
      parse_endpoint(address)->host, "0", boost::asio::ip::resolver_base::numeric_service, error);
  return !error && std::all_of(found.begin(), found.end(), [](const auto& entry) {
    return entry.endpoint().address().is_loopback();
  });
}

}  // namespace

SharedTlsCredentials load_credentials(const NodeOptions& options) {
  const TlsOptions& tls = options.tls;
  const bool has_secret = !options.secret_file.empty();
  try {
    if (has_secret)
      return std::make_shared<const net::TlsCredentials>(read_secrets(options.secret_file),
                                                         options.name);
    if (tls.certificate_file.empty()) return nullptr;
    return std::make_shared<const net::TlsCredentials>(
        net::TlsFiles{tls.ca_file, tls.certificate_file, tls.key_file, tls.crl_file});
  } catch (const std::runtime_error& error) {
    throw StartError(fmt::format(
        "{}: {}", has_secret ? "--secret-file " + options.secret_file : "peer TLS", error.what()));
  }
}

SharedTlsCredentials load_valid_credentials(const NodeOptions& options) {
  SharedTlsCredentials credentials = load_credentials(options);
  if (const auto problem = credentials ? credentials->own_problem(options.name) : std::nullopt)
    throw StartError(fmt::format("peer TLS: {}: {}", options.tls.certificate_file, problem->text));
  return credentials;
}

void refuse_open_port(const NodeOptions& options) {
  if (options.allow_any_peer || !options.secret_file.empty() ||
      !options.tls.certificate_file.empty())
    return;
  const auto require_loopback = [](const char* option, const std::string& address) {
    if (leads_only_to_loopback(address)) return;
    throw StartError(fmt::format(
        "{} {} is not a loopback address, so the peers need a secret that keeps strangers out:\n"
        "  canopy secret > cluster.secret      # once; copy it to every host\n"
        "  canopyd --listen 0.0.0.0:7400 --join host1:7400 --data /var/lib/canopy "
        "--secret-file cluster.secret\n"
        "To admit anyone who can connect, without encryption, give --allow-any-peer instead",
        option, address));
  };
  for (const std::string& seed : options.join) require_loopback("--join", seed);
  require_loopback("--listen", options.listen);
}

void PeerTls::start(SharedTlsCredentials credentials) {
  links_.use_tls(std::move(credentials), !options_.allow_any_peer);
  log_problems();
}

void PeerTls::reloaded(SharedTlsCredentials credentials) {
  ++reloads_;
  if (const std::size_t secrets = credentials->secret_ids().size(); secrets != 0)
    log::info("{}: reloaded the secret file, which has {} secret(s)", options_.name, secrets);
  else
    log::info("{}: reloaded the peer certificates, valid until {}", options_.name,
              net::format_utc(credentials->expiry()));
  start(std::move(credentials));
}

void PeerTls::log_problems() {
  for (const Finding& finding : assess_certificate(tls_facts(options_, links_), net::wall_now())) {
    if (finding.severity == Finding::Severity::error)
      log::error("{}: {}. {}", options_.name, finding.message, finding.remedy);
    else if (finding.severity == Finding::Severity::warning)
      log::warn("{}: {}. {}", options_.name, finding.message, finding.remedy);
  }
  timers_.cancel(timer_);
  if (links_.tls().credentials())
    timer_ = timers_.after(std::chrono::hours(24), [this] { log_problems(); });
}

void PeerTls::add_counters(const CounterSink& add) const {
  const net::TlsPolicy& tls = links_.tls();
  if (!tls.credentials()) return;
  static constexpr const char* remedy =
      "The log has their addresses. Give every host of the cluster the same --secret-file, or a "
      "certificate from the same CA. Stop the peers that do not belong.";
  static constexpr CounterInfo problems[net::TlsProblem::kinds] = {
      {"tls.refused.no_certificate", "Peers refused for presenting no certificate."},
      {"tls.refused.untrusted", "Peers refused for an unknown secret or CA.",
       warns("certificate", "peers were refused, because their secret or CA is unknown here",
             remedy)},
      {"tls.refused.expired", "Peers refused for an expired certificate."},
      {"tls.refused.revoked", "Peers refused for a revoked certificate."},
      {"tls.refused.wrong_name", "Peers refused for a certificate with another name."},
      {"tls.refused.plaintext", "Peers refused for not using TLS.",
       warns("certificate", "peers were refused, because they have no secret or certificate",
             remedy)},
      {"tls.refused.other", "TLS handshakes that failed for another reason."},
      {"tls.refused_by_peer", "TLS handshakes that the other peer refused.",
       warns("certificate", "other peers did not accept this peer's secret or certificate",
             remedy)}};
  for (std::size_t kind = 0; kind < std::size(problems); ++kind)
    add(tls.counters().problems[kind], problems[kind]);
  const auto unix_seconds = [](WallTime time) {
    return static_cast<std::uint64_t>(time.time_since_epoch() / std::chrono::seconds(1));
  };
  add(tls.counters().handshakes, {"tls.handshakes", "Completed TLS handshakes with peers."});
  add(links_.counters().encrypted, {"tls.links", "Open encrypted links.", as_gauge("tls_links")});
  add(reloads_, {"tls.reloads", "Successful reloads of the peer TLS files."});
  add(reload_failures_, {"tls.reload_failures", "Failed reloads of the peer TLS files."});
  add(unix_seconds(tls.credentials()->expiry()),
      {"tls.certificate_expiry", "When the peer certificate or its chain expires.",
       as_gauge("tls_certificate_expiry_timestamp_seconds")});
  add(unix_seconds(tls.credentials()->crl_expiry()),
      {"tls.crl_expiry", "When the revocation list expires; 0 without one.",
       as_gauge("tls_crl_expiry_timestamp_seconds")});
}

}  // namespace canopy::node
