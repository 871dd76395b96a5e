#include "node/links/tls/certificate_authority.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <array>
#include <cctype>
#include <set>
#include <span>
#include <stdexcept>

#include <fmt/format.h>
#include <openssl/core_names.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include "io/clock.hpp"

namespace canopy::net {
namespace {

constexpr std::chrono::hours backdating(1);

void require_step(bool succeeded) {
  require_openssl(succeeded, "the certificate authority failed");
}

std::uint64_t random_serial() {
  std::uint64_t serial = 0;
  require_step(RAND_bytes(reinterpret_cast<unsigned char*>(&serial), sizeof serial) == 1);
  return serial;
}

// Browsers need P-256, but Ed25519 makes a handshake faster.
OpenSslPtr<EVP_PKEY> random_key(const char* type = "EC") {
  return OpenSslPtr<EVP_PKEY>(EVP_PKEY_Q_keygen(nullptr, nullptr, type, "P-256"));
}

// Every release must derive the same key, or their peers refuse each other.
OpenSslPtr<EVP_PKEY> derived_key(std::string secret) {
  std::string digest = "SHA256";
  std::string purpose = "canopy cluster CA 1";
  const std::array parameters{
      OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest.data(), 0),
      OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, secret.data(), secret.size()),
      OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_INFO, purpose.data(), purpose.size()),
      OSSL_PARAM_construct_end()};
  const std::unique_ptr<EVP_KDF, void (*)(EVP_KDF*)> hkdf(EVP_KDF_fetch(nullptr, "HKDF", nullptr),
                                                          EVP_KDF_free);
  const std::unique_ptr<EVP_KDF_CTX, void (*)(EVP_KDF_CTX*)> context(EVP_KDF_CTX_new(hkdf.get()),
                                                                     EVP_KDF_CTX_free);
  std::array<unsigned char, 32> seed{};
  require_step(context &&
               EVP_KDF_derive(context.get(), seed.data(), seed.size(), parameters.data()) == 1);
  return OpenSslPtr<EVP_PKEY>(
      EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nullptr, seed.data(), seed.size()));
}

void set_time(ASN1_TIME* field, WallTime time) {
  require_step(ASN1_TIME_set(field, time.time_since_epoch() / std::chrono::seconds(1)));
}

CertifiedKey unsigned_certificate(const std::string& name, OpenSslPtr<EVP_PKEY> key, WallTime start,
                                  WallTime expiry) {
  CertifiedKey result{OpenSslPtr<X509>(X509_new()), std::move(key)};
  X509* certificate = result.certificate.get();
  require_step(certificate && result.key);
  require_step(X509_set_version(certificate, X509_VERSION_3));
  require_step(ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), random_serial()));
  set_time(X509_getm_notBefore(certificate), start);
  set_time(X509_getm_notAfter(certificate), expiry);
  // The explicit string type lifts the limit of 64 characters, which peer names can exceed.
  require_step(X509_NAME_add_entry_by_NID(
      X509_get_subject_name(certificate), NID_commonName, V_ASN1_UTF8STRING,
      reinterpret_cast<const unsigned char*>(name.data()), static_cast<int>(name.size()), -1, 0));
  require_step(X509_set_pubkey(certificate, result.key.get()));
  return result;
}

using Extensions = std::vector<std::pair<int, std::string>>;

void sign_certificate(X509* certificate, const CertifiedKey& issuer, Extensions extensions) {
  require_step(X509_set_issuer_name(certificate, X509_get_subject_name(issuer.certificate.get())));
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer.certificate.get(), certificate, nullptr, nullptr, 0);
  extensions.emplace_back(NID_subject_key_identifier, "hash");
  for (const auto& [nid, value] : extensions) {
    X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, &context, nid, value.c_str());
    const bool added = extension && X509_add_ext(certificate, extension, -1);
    X509_EXTENSION_free(extension);
    require_step(added);
  }
  // Ed25519 takes no digest, and the default of other keys is SHA-256.
  require_step(X509_sign(certificate, issuer.key.get(), nullptr) > 0);
}

CertifiedKey as_authority(CertifiedKey authority) {
  sign_certificate(authority.certificate.get(), authority,
                   {{NID_basic_constraints, "critical,CA:TRUE,pathlen:0"},
                    {NID_key_usage, "critical,keyCertSign,cRLSign"}});
  return authority;
}

void sign_list(X509_CRL& list, const CertifiedKey& authority) {
  const OpenSslPtr<ASN1_TIME> now(X509_gmtime_adj(nullptr, 0));
  require_step(X509_CRL_set1_lastUpdate(&list, now.get()));
  require_step(X509_CRL_set1_nextUpdate(&list, X509_get0_notAfter(authority.certificate.get())));
  require_step(X509_CRL_sort(&list));
  require_step(X509_CRL_sign(&list, authority.key.get(), EVP_sha256()) > 0);
}

void require_matching_key(const CertifiedKey& authority) {
  require_openssl(X509_check_private_key(authority.certificate.get(), authority.key.get()) == 1,
                  "the CA's key does not match its certificate");
}

bool is_dns_name(const std::string& name) {
  return std::ranges::all_of(
      name, [](unsigned char c) { return std::isalnum(c) || c == '-' || c == '.' || c == '_'; });
}

bool is_ip_address(const std::string& text) {
  in6_addr bytes{};
  return ::inet_pton(AF_INET, text.c_str(), &bytes) == 1 ||
         ::inet_pton(AF_INET6, text.c_str(), &bytes) == 1;
}

// In the syntax of OpenSSL's configuration.
std::string subject_alt_name(const std::string& name,
                             const std::vector<std::string>& alternatives) {
  std::set<std::string> entries;
  for (const std::string& each : alternatives) {
    if (each == name && !is_ip_address(each)) continue;
    if (!is_alternative_name(each))
      throw std::runtime_error(fmt::format("'{}' is not a host name or an IP address", each));
    entries.insert((is_ip_address(each) ? "IP:" : "DNS:") + each);
  }
  if (!entries.empty()) entries.insert(fmt::format("URI:{}", common_name_only_uri));
  if (is_dns_name(name)) entries.insert("DNS:" + name);
  return fmt::to_string(fmt::join(entries, ","));
}

}  // namespace

bool is_alternative_name(const std::string& text) {
  constexpr std::size_t name_bytes_max = 253;
  const std::string name = text.substr(text.starts_with("*.") ? 2 : 0);
  return is_ip_address(text) || (is_dns_name(name) && text.size() <= name_bytes_max &&
                                 ('.' + name + '.').find("..") == std::string::npos &&
                                 name.find_first_not_of("0123456789.") != std::string::npos);
}

bool has_alternative_name(X509& certificate, const std::string& text) {
  if (is_ip_address(text)) return X509_check_ip_asc(&certificate, text.c_str(), 0) == 1;
  return X509_check_host(&certificate, text.data(), text.size(), X509_CHECK_FLAG_NO_WILDCARDS,
                         nullptr) == 1;
}

CertifiedKey create_authority(WallTime expiry) {
  // A unique subject lets an old and a new authority share a bundle.
  return as_authority(unsigned_certificate(fmt::format("Canopy CA {:016x}", random_serial()),
                                           random_key(), wall_now() - backdating, expiry));
}

CertifiedKey derive_authority(const std::string& secret) {
  using namespace std::chrono;
  OpenSslPtr<EVP_PKEY> key = derived_key(secret);
  std::array<unsigned char, 32> public_key{};
  std::size_t size = public_key.size();
  require_step(key && EVP_PKEY_get_raw_public_key(key.get(), public_key.data(), &size) == 1);
  const std::string name =
      fmt::format("Canopy secret {:02x}", fmt::join(std::span(public_key).first(8), ""));
  const WallTime end(sys_days(year(9999) / December / 31).time_since_epoch());
  return as_authority(unsigned_certificate(name, std::move(key), WallTime{}, end));
}

CertifiedKey issue_certificate(const CertifiedKey& authority, const std::string& name,
                               WallTime expiry, const std::vector<std::string>& alternatives) {
  require_matching_key(authority);
  if (X509_cmp_current_time(X509_get0_notAfter(authority.certificate.get())) <= 0)
    throw std::runtime_error("the CA's certificate has expired: create a new CA");
  const bool is_timeless =
      to_wall_time(*X509_get0_notBefore(authority.certificate.get())) == WallTime{};
  CertifiedKey peer = unsigned_certificate(name, random_key(is_timeless ? "ED25519" : "EC"),
                                           is_timeless ? WallTime{} : wall_now() - backdating,
                                           std::min(expiry, expiry_of(*authority.certificate)));
  Extensions extensions{{NID_basic_constraints, "critical,CA:FALSE"},
                        {NID_key_usage, "critical,digitalSignature"},
                        {NID_ext_key_usage, "serverAuth,clientAuth"},
                        {NID_authority_key_identifier, "keyid,issuer"}};
  if (const std::string names = subject_alt_name(name, alternatives); !names.empty())
    extensions.emplace_back(NID_subject_alt_name, names);
  sign_certificate(peer.certificate.get(), authority, std::move(extensions));
  return peer;
}

OpenSslPtr<X509_CRL> create_revocation_list(const CertifiedKey& authority) {
  OpenSslPtr<X509_CRL> list(X509_CRL_new());
  require_step(list && X509_CRL_set_version(list.get(), X509_CRL_VERSION_2));
  require_step(
      X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(authority.certificate.get())));
  sign_list(*list, authority);
  return list;
}

bool revoke_certificate(const CertifiedKey& authority, X509_CRL& list, X509& certificate) {
  require_matching_key(authority);
  if (X509_verify(&certificate, authority.key.get()) != 1)
    throw std::runtime_error("the certificate was not issued by this CA");
  if (X509_CRL_verify(&list, authority.key.get()) != 1)
    throw std::runtime_error("the revocation list was not signed by this CA");
  if (X509_CRL_get0_by_cert(&list, nullptr, &certificate) == 1) return false;
  const OpenSslPtr<ASN1_TIME> now(X509_gmtime_adj(nullptr, 0));
  X509_REVOKED* entry = X509_REVOKED_new();
  const bool added =
      entry && X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(&certificate)) &&
      X509_REVOKED_set_revocationDate(entry, now.get()) && X509_CRL_add0_revoked(&list, entry);
  if (!added) X509_REVOKED_free(entry);
  require_step(added);
  sign_list(list, authority);
  return true;
}

}  // namespace canopy::net
