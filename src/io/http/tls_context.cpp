#include "io/http/tls_context.hpp"

#include <algorithm>
#include <array>
#include <ctime>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <unistd.h>

#include "base/text/ip_range.hpp"
#include "io/log.hpp"
#include "io/pem_file.hpp"

namespace canopy::gateway {
namespace {

// Passes the file's text to `use`, which returns what is wrong with it, or nothing.
template <class Use>
void use_pem_file(const std::string& path, std::string_view expected, Use use) {
  std::string text;
  std::string damage;
  try {
    text = net::read_pem_text(path, FileKind::any);
    text = net::normalize_pem(text);
  } catch (const std::runtime_error& error) {
    damage = error.what();
  }
  // A damaged file is used, with a warning, if OpenSSL finds what it needs there.
  const std::string problem = text.empty() ? damage : use(text);
  ERR_clear_error();
  if (!problem.empty())
    throw std::runtime_error(
        fmt::format("{}: not {} in PEM: {}", path, expected, damage.empty() ? problem : damage));
  if (!damage.empty()) log::warn("a part of {} is ignored: {}", path, damage);
}

}  // namespace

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
  use_pem_file(certificate_file_, "a certificate", [&](const std::string& text) -> std::string {
    if (text.find("CERTIFICATE-----") == std::string::npos) return "it has no CERTIFICATE block";
    context->use_certificate_chain(boost::asio::buffer(text), error);
    return error ? error.message() : "";
  });
  use_pem_file(key_file_, "the certificate's key", [&](const std::string& text) -> std::string {
    context->use_private_key(boost::asio::buffer(text), Context::pem, error);
    // Loading compares the key only with a certificate of the same algorithm.
    if (!error)
      return SSL_CTX_check_private_key(context->native_handle()) == 1
                 ? ""
                 : "the key types do not match";
    const bool mismatch = ERR_GET_LIB(static_cast<unsigned long>(error.value())) == ERR_LIB_X509;
    return mismatch ? error.message() : std::string(net::why_no_private_key(text));
  });
  const std::lock_guard lock(mutex_);
  current_.swap(context);
}

std::shared_ptr<boost::asio::ssl::context> TlsContext::current() const {
  const std::lock_guard lock(mutex_);
  return current_;
}

std::uint64_t TlsContext::expiry() const {
  return static_cast<std::uint64_t>(term().expiry.time_since_epoch() / std::chrono::seconds(1));
}

CertificateTerm TlsContext::term() const {
  const auto wall_time = [](const ASN1_TIME* time) {
    std::tm parts{};
    ASN1_TIME_to_tm(time, &parts);
    return WallTime(std::chrono::seconds(std::max<std::time_t>(::timegm(&parts), 1)));
  };
  const auto context = current();
  const X509* certificate = SSL_CTX_get0_certificate(context->native_handle());
  return CertificateTerm::between(wall_time(X509_get0_notBefore(certificate)),
                                  wall_time(X509_get0_notAfter(certificate)));
}

bool TlsContext::covers(const std::string& host) const {
  const auto context = current();
  X509* certificate = SSL_CTX_get0_certificate(context->native_handle());
  if (queue::parse_ip_address(host)) return X509_check_ip_asc(certificate, host.c_str(), 0) == 1;
  return X509_check_host(certificate, host.c_str(), host.size(), 0, nullptr) == 1;
}

std::string TlsContext::url_host(const std::string& bound, const std::string& reachable) const {
  if (bound == reachable || !queue::parse_ip_address(reachable) || covers(reachable))
    return reachable;
  std::array<char, 256> name{};
  const bool has_name = ::gethostname(name.data(), name.size() - 1) == 0;
  return has_name && covers(name.data()) ? name.data() : reachable;
}

}  // namespace canopy::gateway
