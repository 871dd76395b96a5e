#include "node/links/tls/policy.hpp"

#include <utility>

#include <fmt/core.h>

namespace canopy::net {

void TlsPolicy::configure(std::shared_ptr<const TlsCredentials> credentials, bool required) {
  credentials_ = std::move(credentials);
  required_ = required;
}

std::optional<TlsProblem> TlsPolicy::authenticate(const TlsSession* session,
                                                  const std::string& name) {
  auto problem = find_problem(session, name);
  if (problem)
    count(problem->kind);
  else if (session)
    ++counters_.handshakes;
  return problem;
}

std::optional<TlsProblem> TlsPolicy::find_problem(const TlsSession* session,
                                                  const std::string& name) const {
  if (!session) {
    if (!required_) return std::nullopt;
    const char* advice =
        credentials_->secret_ids().empty()
            ? "a certificate: start it with --tls-ca, --tls-certificate and --tls-key"
            : "the cluster's secret: start it with --secret-file";
    return TlsProblem{TlsProblem::Kind::plaintext,
                      fmt::format("TLS is required, but '{}' connected without {}", name, advice)};
  }
  std::string mismatch = name_mismatch(*session->peer_chain().front(), name);
  if (!mismatch.empty()) return TlsProblem{TlsProblem::Kind::wrong_name, "TLS: " + mismatch};
  return recheck(*session, WallTime{});  // a reload may have happened during the handshake
}

std::optional<TlsProblem> TlsPolicy::recheck(const TlsSession& session, WallTime now) const {
  const bool unchanged =
      &session.credentials() == credentials_.get() && now <= session.peer_expiry();
  if (unchanged || session.peer_chain().empty()) return std::nullopt;
  return credentials_->verify(session.peer_chain());
}

}  // namespace canopy::net
