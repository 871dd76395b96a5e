#include "node/peer_tls.hpp"

#include <array>
#include <utility>

#include "io/log.hpp"
#include "node/diagnostics/doctor.hpp"

namespace canopy::node {

SharedTlsCredentials load_credentials(const TlsOptions& options) {
  if (options.certificate_file.empty()) return nullptr;
  try {
    return std::make_shared<const net::TlsCredentials>(net::TlsFiles{
        options.ca_file, options.certificate_file, options.key_file, options.crl_file});
  } catch (const std::runtime_error& error) {
    throw StartError(fmt::format("peer TLS: {}", error.what()));
  }
}

SharedTlsCredentials load_valid_credentials(const TlsOptions& options, const std::string& name) {
  SharedTlsCredentials credentials = load_credentials(options);
  if (const auto problem = credentials ? credentials->own_problem(name) : std::nullopt)
    throw StartError(fmt::format("peer TLS: {}: {}", options.certificate_file, problem->text));
  return credentials;
}

void PeerTls::start(SharedTlsCredentials credentials) {
  if (credentials) links_.use_tls(std::move(credentials), options_.tls.mode == TlsMode::required);
  log_problems();
}

void PeerTls::reloaded(SharedTlsCredentials credentials) {
  ++reloads_;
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
  static constexpr CounterInfo problems[net::TlsProblem::kinds] = {
      {"tls.refused.no_certificate", "Peers refused for presenting no certificate."},
      {"tls.refused.untrusted", "Peers refused for a certificate from an unknown CA."},
      {"tls.refused.expired", "Peers refused for an expired certificate."},
      {"tls.refused.revoked", "Peers refused for a revoked certificate."},
      {"tls.refused.wrong_name", "Peers refused for a certificate with another name."},
      {"tls.refused.plaintext", "Peers refused for not using TLS."},
      {"tls.refused.other", "TLS handshakes that failed for another reason."},
      {"tls.refused_by_peer", "TLS handshakes that the other peer refused."}};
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
