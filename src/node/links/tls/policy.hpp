// Decides which connections a peer with TLS accepts, and counts the outcomes. One thread.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "node/links/tls/session.hpp"

namespace canopy::net {

struct TlsCounters {
  std::uint64_t handshakes = 0;
  std::array<std::uint64_t, TlsProblem::kinds> problems{};  // by TlsProblem::Kind
};

class TlsPolicy {
 public:
  void configure(std::shared_ptr<const TlsCredentials> credentials, bool required);

  // Null if TLS is off.
  const std::shared_ptr<const TlsCredentials>& credentials() const noexcept { return credentials_; }
  // Whether peers must prove that they belong. Without TLS, their user id is the proof.
  bool required() const noexcept { return required_; }

  // Checks the name that the other side claims. `session` is null on a plain connection. It needs
  // credentials.
  std::optional<TlsProblem> authenticate(const TlsSession* session, const std::string& name);

  // Checks a session's certificate again if it has expired or the credentials have changed.
  std::optional<TlsProblem> recheck(const TlsSession& session, WallTime now) const;

  void count(TlsProblem::Kind kind) { ++counters_.problems.at(static_cast<std::size_t>(kind)); }
  const TlsCounters& counters() const noexcept { return counters_; }

 private:
  std::optional<TlsProblem> find_problem(const TlsSession* session, const std::string& name) const;

  std::shared_ptr<const TlsCredentials> credentials_;
  bool required_ = true;
  TlsCounters counters_;
};

}  // namespace canopy::net
