// A peer's certificate and key, the authorities that it trusts and their revocation lists, set up
// for mutual TLS 1.3. Immutable and thread-safe: a reload creates a new object.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/certificate_term.hpp"
#include "node/links/tls/x509.hpp"

namespace canopy::net {

struct TlsFiles {
  std::string ca;
  std::string certificate;  // followed by any intermediate certificates
  std::string key;
  std::string crl = {};  // optional
};

struct TlsProblem {
  enum class Kind : std::uint8_t {
    no_certificate,
    untrusted,
    expired,  // or not valid yet
    revoked,
    wrong_name,
    plaintext,
    other,
    refused_by_peer,
  };
  static constexpr std::size_t kinds = 8;

  Kind kind = Kind::other;
  std::string text;
};

class TlsCredentials {
 public:
  // Blocks. Throws std::runtime_error if a file is unusable or the files do not belong together.
  explicit TlsCredentials(const TlsFiles& files);
  // Trusts the authority of each secret, and issues a certificate for `name` with the first.
  TlsCredentials(const std::vector<std::string>& secrets, const std::string& name);

  // Public names of the secrets, in their order. There are none with certificates from files.
  const std::vector<std::string>& secret_ids() const noexcept { return secret_ids_; }
  // Describes an X509_V_ERR_ code.
  TlsProblem verification_problem(long code) const;

  SSL_CTX* context() const noexcept { return context_.get(); }

  // Checks a chain, which starts with the peer's certificate, for use as both client and server.
  std::optional<TlsProblem> verify(const std::vector<X509*>& chain) const;
  // Why a peer with the same trust would now refuse this certificate under the given name.
  std::optional<TlsProblem> own_problem(const std::string& name) const;

  // The earliest expiry from this peer's certificate up to its CA.
  WallTime expiry() const noexcept { return term_.expiry; }
  // The term of the certificate that expires then.
  const CertificateTerm& term() const noexcept { return term_; }
  // The earliest expiry among the CAs above this peer's certificate; zero if there is none.
  WallTime authority_expiry() const noexcept { return authority_expiry_; }
  // The first peer name in the certificate, or an empty text.
  std::string name() const;
  // When the first revocation list is due for an update; zero if there is none.
  WallTime crl_expiry() const noexcept { return crl_expiry_; }

 private:
  struct Verification {
    int code = 0;
    CertificateTerm term;
    WallTime authority_expiry = {};
  };

  void use_identity(const TlsFiles& files);
  void verify_own_chain();
  void use_revocation_lists(const TlsFiles& files, const Certificates& authorities);
  Verification verify_for(int purpose, const std::vector<X509*>& chain) const;
  std::vector<X509*> own_chain() const;

  OpenSslPtr<SSL_CTX> context_;
  Certificates chain_;
  std::vector<std::string> secret_ids_;
  CertificateTerm term_;
  WallTime authority_expiry_{};
  WallTime crl_expiry_{};
};

}  // namespace canopy::net
