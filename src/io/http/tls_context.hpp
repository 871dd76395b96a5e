// The gateway's certificate and key, which can be reloaded while it serves. Thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include <boost/asio/ssl/context.hpp>

#include "base/certificate_term.hpp"

namespace canopy::gateway {

class TlsContext {
 public:
  // Reads both PEM files. Throws std::runtime_error, naming the file that cannot be used.
  TlsContext(std::string certificate_file, std::string key_file);

  // Throws like the constructor, and then keeps the previous pair.
  void reload();

  // For a new connection. OpenSSL keeps the context alive for the sessions made from it.
  std::shared_ptr<boost::asio::ssl::context> current() const;

  // When the current certificate expires, in seconds since 1970.
  std::uint64_t expiry() const;
  CertificateTerm term() const;

  // Whether a client that connects to this name or address accepts the current certificate.
  bool covers(const std::string& host) const;

  // The host for the URLs of a listener that is bound to `bound`, and is reached at `reachable`.
  // For a wildcard, this machine's name replaces an address if the certificate covers only the
  // name.
  std::string url_host(const std::string& bound, const std::string& reachable) const;

 private:
  const std::string certificate_file_;
  const std::string key_file_;
  mutable std::mutex mutex_;
  std::shared_ptr<boost::asio::ssl::context> current_;
};

}  // namespace canopy::gateway
