// The RSA key that signs envelopes, with its self-signed certificate. Immutable. Failures of
// OpenSSL throw std::runtime_error.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include <openssl/types.h>

#include "storage/queue/api/limits.hpp"

namespace canopy::topic {

class SigningKey {
 public:
  // Returns a new private key, followed by its certificate, in PEM.
  static std::string generate(queue::Millis now);

  explicit SigningKey(std::string_view pem);

  const std::string& certificate_path() const noexcept { return certificate_path_; }

  // Returns the PKCS #1 v1.5 signature in base64. Version "1" uses SHA-1, and "2" uses SHA-256.
  std::string sign(std::string_view text, std::string_view version) const;

 private:
  std::string certificate_path_;
  std::shared_ptr<EVP_PKEY> key_;
};

inline constexpr std::string_view certificate_path_prefix = "/SimpleNotificationService-";

// The certificate in the result of generate(), and the path at which gateways serve it.
std::string_view certificate_in(std::string_view pem);
std::string path_of_certificate(std::string_view certificate);

}  // namespace canopy::topic
