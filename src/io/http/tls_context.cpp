#include "io/http/tls_context.hpp"

#include <algorithm>
#include <ctime>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

namespace canopy::gateway {

TlsContext::TlsContext(std::string certificate_file, std::string key_file)
    : certificate_file_(std::move(certificate_file)), key_file_(std::move(key_file)) {
  reload();
}

void TlsContext::reload() {
  using Context = boost::asio::ssl::context;
  auto context = std::make_shared<Context>(Context::tls_server);
  context->set_options(Context::default_workarounds | Context::no_sslv2 | Context::no_sslv3 |
                       Context::no_tlsv1 | Context::no_tlsv1_1);
  // By default OpenSSL would block while it asks the terminal for a passphrase.
  SSL_CTX_set_default_passwd_cb(context->native_handle(), [](char*, int, int, void*) { return 0; });
  boost::system::error_code error;
  context->use_certificate_chain_file(certificate_file_, error);
  if (error)
    throw std::runtime_error(
        fmt::format("{}: not a certificate in PEM: {}", certificate_file_, error.message()));
  context->use_private_key_file(key_file_, Context::pem, error);
  // Loading compares the key only with a certificate of the same algorithm.
  if (error || SSL_CTX_check_private_key(context->native_handle()) != 1) {
    ERR_clear_error();
    throw std::runtime_error(fmt::format("{}: not the certificate's key in PEM: {}", key_file_,
                                         error ? error.message() : "the key types do not match"));
  }
  const std::lock_guard lock(mutex_);
  current_.swap(context);
}

std::shared_ptr<boost::asio::ssl::context> TlsContext::current() const {
  const std::lock_guard lock(mutex_);
  return current_;
}

std::uint64_t TlsContext::expiry() const {
  const auto context = current();
  std::tm time{};
  ASN1_TIME_to_tm(X509_get0_notAfter(SSL_CTX_get0_certificate(context->native_handle())), &time);
  return static_cast<std::uint64_t>(std::max<std::time_t>(::timegm(&time), 1));
}

}  // namespace canopy::gateway
