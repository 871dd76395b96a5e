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

void PeerTls::add_counters(std::vector<Counter>& counters) const {
  const net::TlsPolicy& tls = links_.tls();
  if (!tls.credentials()) return;
  constexpr std::array<const char*, net::TlsProblem::kinds> problem_names{
      "tls.refused.no_certificate", "tls.refused.untrusted",  "tls.refused.expired",
      "tls.refused.revoked",        "tls.refused.wrong_name", "tls.refused.plaintext",
      "tls.refused.other",          "tls.refused_by_peer"};
  for (std::size_t kind = 0; kind < problem_names.size(); ++kind)
    counters.push_back({problem_names[kind], tls.counters().problems[kind]});
  const auto unix_seconds = [](WallTime time) {
    return static_cast<std::uint64_t>(time.time_since_epoch() / std::chrono::seconds(1));
  };
  counters.push_back({"tls.handshakes", tls.counters().handshakes});
  counters.push_back({"tls.links", links_.counters().encrypted});
  counters.push_back({"tls.reloads", reloads_});
  counters.push_back({"tls.reload_failures", reload_failures_});
  counters.push_back({"tls.certificate_expiry", unix_seconds(tls.credentials()->expiry())});
  counters.push_back({"tls.crl_expiry", unix_seconds(tls.credentials()->crl_expiry())});
}

}  // namespace canopy::node
