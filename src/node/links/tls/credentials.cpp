#include "node/links/tls/credentials.hpp"

#include <algorithm>
#include <stdexcept>

#include <fmt/core.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "node/links/tls/certificate_authority.hpp"

namespace canopy::net {
namespace {

constexpr int chain_depth_max = 8;
constexpr long chain_bytes_max = 32 << 10;
// Two records. More would save system calls, but OpenSSL moves the unread rest after each record.
constexpr std::size_t read_ahead_bytes = 34'000;

// An outdated revocation list stays in force instead of disconnecting the whole cluster, and an
// authority does not need to have a list.
int tolerate_list_age(int valid, X509_STORE_CTX* context) {
  const int code = X509_STORE_CTX_get_error(context);
  if (code != X509_V_ERR_UNABLE_TO_GET_CRL && code != X509_V_ERR_CRL_HAS_EXPIRED &&
      code != X509_V_ERR_CRL_NOT_YET_VALID)
    return valid;
  X509_STORE_CTX_set_error(context, X509_V_OK);
  return 1;
}

OpenSslPtr<SSL_CTX> new_peer_context() {
  OpenSslPtr<SSL_CTX> owner(SSL_CTX_new(TLS_method()));
  SSL_CTX* context = owner.get();
  // A peer makes many handshakes when it joins. P-384, which some hosts prefer, triples their cost.
  std::string groups = "X25519:P-256";
  require_openssl(
      context && SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) &&
          SSL_CTX_set_ciphersuites(
              context,
              "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256") &&
          SSL_CTX_set1_groups_list(context, groups.data()),
      "cannot set up TLS 1.3");
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, tolerate_list_age);
  SSL_CTX_set_verify_depth(context, chain_depth_max);
  SSL_CTX_set_max_cert_list(context, chain_bytes_max);
  // A resumed session would skip the certificate checks.
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  // Links that release their buffers reuse each other's, which are still in the processor's cache.
  SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN | SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_read_ahead(context, 1);
  SSL_CTX_set_default_read_buffer_len(context, read_ahead_bytes);
  return owner;
}

CertificateTerm term_of(const X509& certificate) {
  return CertificateTerm::between(to_wall_time(*X509_get0_notBefore(&certificate)),
                                  expiry_of(certificate));
}

}  // namespace

TlsProblem TlsCredentials::verification_problem(long code) const {
  using Kind = TlsProblem::Kind;
  if (!secret_ids_.empty())
    return {Kind::untrusted,
            "the other side's secret is not in this peer's --secret-file: copy the same file to "
            "every host"};
  switch (code) {
    case X509_V_ERR_CERT_HAS_EXPIRED: return {Kind::expired, "the certificate has expired"};
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return {Kind::expired, "the certificate is not valid yet: check the clocks"};
    case X509_V_ERR_CERT_REVOKED: return {Kind::revoked, "the certificate has been revoked"};
    case X509_V_ERR_INVALID_PURPOSE:
      return {Kind::untrusted, "the certificate must allow both serverAuth and clientAuth"};
    default:
      return {Kind::untrusted, fmt::format("the certificate is not trusted by --tls-ca ({})",
                                           X509_verify_cert_error_string(code))};
  }
}

TlsCredentials::TlsCredentials(const TlsFiles& files)
    : context_(new_peer_context()), chain_(read_certificates(files.certificate)) {
  use_identity(files);
  X509_STORE* store = SSL_CTX_get_cert_store(context());
  const Certificates authorities = read_certificates(files.ca);
  for (const auto& authority : authorities)
    require_openssl(X509_STORE_add_cert(store, authority.get()), files.ca);
  // A cluster can trust its own intermediate CA without trusting the organisation's root.
  X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
  X509_STORE_set_verify_cb(store, tolerate_list_age);
  if (!files.crl.empty()) use_revocation_lists(files, authorities);
  verify_own_chain();
}

TlsCredentials::TlsCredentials(const std::vector<std::string>& secrets, const std::string& name)
    : context_(new_peer_context()) {
  for (const std::string& secret : secrets) {
    const CertifiedKey authority = derive_authority(secret);
    require_openssl(
        X509_STORE_add_cert(SSL_CTX_get_cert_store(context()), authority.certificate.get()),
        "cannot trust the secret");
    secret_ids_.push_back(certified_names(*authority.certificate).front());
    if (!chain_.empty()) continue;
    CertifiedKey own = issue_certificate(authority, name, WallTime::max());
    require_openssl(
        SSL_CTX_use_cert_and_key(context(), own.certificate.get(), own.key.get(), nullptr, 1) == 1,
        "cannot use this peer's certificate");
    chain_.push_back(std::move(own.certificate));
  }
  verify_own_chain();
}

void TlsCredentials::verify_own_chain() {
  const Verification own = verify_for(X509_PURPOSE_SSL_SERVER, own_chain());
  term_ = own.term;
  authority_expiry_ = own.authority_expiry;
}

void TlsCredentials::use_identity(const TlsFiles& files) {
  const auto key = read_private_key(files.key);
  require_openssl(X509_check_private_key(chain_.front().get(), key.get()) == 1,
                  fmt::format("{} is not the key of {}", files.key, files.certificate));
  require_openssl(SSL_CTX_use_certificate(context(), chain_.front().get()) == 1, files.certificate);
  require_openssl(SSL_CTX_use_PrivateKey(context(), key.get()) == 1, files.key);
  for (std::size_t i = 1; i < chain_.size(); ++i)
    require_openssl(SSL_CTX_add1_chain_cert(context(), chain_[i].get()) == 1, files.certificate);
}

void TlsCredentials::use_revocation_lists(const TlsFiles& files, const Certificates& authorities) {
  X509_STORE* store = SSL_CTX_get_cert_store(context());
  for (const auto& list : read_revocation_lists(files.crl)) {
    const auto is_signer = [&](const OpenSslPtr<X509>& certificate) {
      return X509_CRL_verify(list.get(), X509_get0_pubkey(certificate.get())) == 1;
    };
    const bool trusted =
        std::ranges::any_of(authorities, is_signer) || std::ranges::any_of(chain_, is_signer);
    ERR_clear_error();
    if (!trusted)
      throw std::runtime_error(fmt::format(
          "{} contains a revocation list that no CA in {} has signed", files.crl, files.ca));
    require_openssl(X509_STORE_add_crl(store, list.get()), files.crl);
    if (const ASN1_TIME* update = X509_CRL_get0_nextUpdate(list.get())) {
      const WallTime due = to_wall_time(*update);
      if (crl_expiry_ == WallTime{} || due < crl_expiry_) crl_expiry_ = due;
    }
  }
  X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
}

TlsCredentials::Verification TlsCredentials::verify_for(int purpose,
                                                        const std::vector<X509*>& chain) const {
  Verification result{X509_V_ERR_UNSPECIFIED, term_of(*chain.front())};
  STACK_OF(X509)* untrusted = sk_X509_new_null();
  for (X509* certificate : chain) sk_X509_push(untrusted, certificate);
  const OpenSslPtr<X509_STORE_CTX> check(X509_STORE_CTX_new());
  if (check &&
      X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context()), chain.front(),
                          untrusted) &&
      X509_STORE_CTX_set_purpose(check.get(), purpose)) {
    const bool valid = X509_verify_cert(check.get()) == 1;
    const int code = X509_STORE_CTX_get_error(check.get());
    if (valid || code != X509_V_OK) result.code = code;
    const STACK_OF(X509)* path = X509_STORE_CTX_get0_chain(check.get());
    for (int i = 1; i < sk_X509_num(path); ++i) {
      const CertificateTerm term = term_of(*sk_X509_value(path, i));
      if (i == 1 || term.expiry < result.authority_expiry) result.authority_expiry = term.expiry;
      // A certificate that is cut short by its CA has a shorter margin, which must not count.
      if (term.expiry <= result.term.expiry) result.term = term;
    }
  }
  sk_X509_free(untrusted);
  ERR_clear_error();
  return result;
}

std::optional<TlsProblem> TlsCredentials::verify(const std::vector<X509*>& chain) const {
  for (const int purpose : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT}) {
    if (const int code = verify_for(purpose, chain).code; code != X509_V_OK)
      return verification_problem(code);
  }
  return std::nullopt;
}

std::optional<TlsProblem> TlsCredentials::own_problem(const std::string& name) const {
  std::string mismatch = name_mismatch(*chain_.front(), name);
  if (!mismatch.empty()) return TlsProblem{TlsProblem::Kind::wrong_name, std::move(mismatch)};
  return verify(own_chain());
}

std::string TlsCredentials::name() const {
  const std::vector<std::string> names = certified_names(*chain_.front());
  return names.empty() ? "" : names.front();
}

std::vector<X509*> TlsCredentials::own_chain() const {
  std::vector<X509*> chain;
  chain.reserve(chain_.size());
  for (const auto& certificate : chain_) chain.push_back(certificate.get());
  return chain;
}

}  // namespace canopy::net
