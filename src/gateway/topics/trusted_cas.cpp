#include "gateway/topics/trusted_cas.hpp"

#include <stdexcept>

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "io/log.hpp"
#include "io/pem_file.hpp"

namespace canopy::topics {

void TrustedCas::reload() {
  std::string damage;
  try {
    const std::string text = net::read_pem_text(path_);
    try {
      net::normalize_pem(text);
      if (text.find(" -----BEGIN") != std::string::npos ||
          text.find("\t-----BEGIN") != std::string::npos)
        damage = "a BEGIN line is indented";
    } catch (const std::runtime_error& error) {
      damage = error.what();
    }
    const std::shared_ptr<X509_STORE> store(X509_STORE_new(), X509_STORE_free);
    const bool loaded = X509_STORE_load_file(store.get(), path_.c_str()) == 1;
    ERR_clear_error();
    if (!loaded)
      throw std::runtime_error(damage.empty() ? "it has no intact CERTIFICATE block" : damage);
    // As with libcurl, the file may hold an intermediate CA without its root.
    X509_STORE_set_flags(store.get(), X509_V_FLAG_PARTIAL_CHAIN);
    const std::lock_guard lock(mutex_);
    store_ = store;
    ++version_;
  } catch (const std::runtime_error& error) {
    throw std::runtime_error("--sns-http-ca: cannot read PEM certificates from " + path_ + ": " +
                             error.what());
  }
  if (!damage.empty()) log::warn("--sns-http-ca: a part of {} is ignored: {}", path_, damage);
}

bool TrustedCas::apply_to(SSL_CTX* context) const {
  const std::lock_guard lock(mutex_);
  return SSL_CTX_set1_verify_cert_store(context, store_.get()) == 1;
}

}  // namespace canopy::topics
