// Owning pointers, PEM files and accessors for OpenSSL's certificates, keys and revocation lists.
// The functions that read files block, and throw std::runtime_error with the path and the cause.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <openssl/types.h>

#include "base/time.hpp"

namespace canopy::net {

struct OpenSslFree {
  void operator()(ASN1_STRING* value) const;
  void operator()(BIO* value) const;
  void operator()(EVP_PKEY* value) const;
  void operator()(SSL* value) const;
  void operator()(SSL_CTX* value) const;
  void operator()(X509* value) const;
  void operator()(X509_CRL* value) const;
  void operator()(X509_STORE_CTX* value) const;
};

template <class T>
using OpenSslPtr = std::unique_ptr<T, OpenSslFree>;
using Certificates = std::vector<OpenSslPtr<X509>>;

// Returns the oldest error in this thread's OpenSSL error queue, and clears the queue.
std::string take_openssl_error();
// Throws std::runtime_error with `context` and that error unless `succeeded`.
void require_openssl(bool succeeded, const std::string& context);

// These return at least one item. One damaged item fails the whole file.
Certificates read_certificates(const std::string& path);
std::vector<OpenSslPtr<X509_CRL>> read_revocation_lists(const std::string& path);
OpenSslPtr<EVP_PKEY> read_private_key(const std::string& path);

std::string to_pem(const X509& certificate);
std::string to_pem(const X509_CRL& list);
std::string to_pem(const EVP_PKEY& key);

// With this URI among a certificate's alternative names, they are for clients and name no peer.
inline constexpr std::string_view common_name_only_uri = "urn:canopy:common-name-only";

// The DNS names and IP addresses by which clients may connect.
std::vector<std::string> host_names(const X509& certificate);
// The common names and DNS alternative names that are valid peer names.
std::vector<std::string> certified_names(const X509& certificate);
// Empty if the certificate has exactly this name; otherwise a description of the mismatch.
std::string name_mismatch(const X509& certificate, const std::string& name);

WallTime to_wall_time(const ASN1_TIME& time);
WallTime expiry_of(const X509& certificate);
std::string format_utc(WallTime time);  // as 2030-01-31T12:00:00Z

}  // namespace canopy::net
