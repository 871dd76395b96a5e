// A minimal certificate authority for peers: ECDSA P-256 certificates and a revocation list.
// It reads and writes no files. Failures throw std::runtime_error.
#pragma once

#include <string>

#include "node/links/tls/x509.hpp"

namespace canopy::net {

struct CertifiedKey {
  OpenSslPtr<X509> certificate;
  OpenSslPtr<EVP_PKEY> key;
};

// Certificates are valid from an hour before their creation, to allow for clock differences.
CertifiedKey create_authority(WallTime expiry);
// The authority that every holder of the secret has: an Ed25519 key from HKDF. It and its
// certificates are valid from 1970 to 9999, so that a wrong clock does not matter.
CertifiedKey derive_authority(const std::string& secret);
// Whether it is an IP address or a DNS name, which may start with "*.".
bool is_alternative_name(const std::string& text);
// Whether the certificate lists this alternative name, in any spelling.
bool has_alternative_name(X509& certificate, const std::string& text);
// The certificate expires no later than the authority's. Clients accept it for the alternative
// names too, but peers only for `name`.
CertifiedKey issue_certificate(const CertifiedKey& authority, const std::string& name,
                               WallTime expiry, const std::vector<std::string>& alternatives = {});

// An empty list that is valid for as long as the authority.
OpenSslPtr<X509_CRL> create_revocation_list(const CertifiedKey& authority);
// Adds the certificate and signs the list again. Returns false if it was already listed.
bool revoke_certificate(const CertifiedKey& authority, X509_CRL& list, X509& certificate);

}  // namespace canopy::net
