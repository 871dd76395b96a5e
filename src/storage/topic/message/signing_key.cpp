#include "storage/topic/message/signing_key.hpp"

#include <stdexcept>

#include <fmt/format.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include "base/base64.hpp"
#include "base/crypto.hpp"
#include "base/text.hpp"

namespace canopy::topic {

namespace {

void require_openssl(bool succeeded, std::string_view step) {
  if (!succeeded) throw std::runtime_error(fmt::format("OpenSSL cannot {}", step));
}

const unsigned char* unsigned_bytes(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

bool self_sign(X509* certificate, EVP_PKEY* key, std::time_t now) {
  constexpr int valid_days = 100 * 365;
  X509_NAME* name = X509_get_subject_name(certificate);
  return ASN1_INTEGER_set_int64(X509_get_serialNumber(certificate), now) == 1 &&
         ASN1_TIME_adj(X509_getm_notBefore(certificate), now, -1, 0) != nullptr &&
         ASN1_TIME_adj(X509_getm_notAfter(certificate), now, valid_days, 0) != nullptr &&
         X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, unsigned_bytes("Canopy topics"), -1,
                                    -1, 0) == 1 &&
         X509_set_issuer_name(certificate, name) == 1 && X509_set_pubkey(certificate, key) == 1 &&
         X509_sign(certificate, key, EVP_sha256()) > 0;
}

}  // namespace

std::string SigningKey::generate(queue::Millis now) {
  constexpr std::size_t bits = 2'048;
  const std::shared_ptr<EVP_PKEY> key(EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", bits),
                                      EVP_PKEY_free);
  const std::shared_ptr<X509> certificate(X509_new(), X509_free);
  const std::shared_ptr<BIO> out(BIO_new(BIO_s_mem()), BIO_free);
  require_openssl(key && certificate && out &&
                      self_sign(certificate.get(), key.get(), now / queue::second_ms) &&
                      PEM_write_bio_PrivateKey(out.get(), key.get(), nullptr, nullptr, 0, nullptr,
                                               nullptr) == 1 &&
                      PEM_write_bio_X509(out.get(), certificate.get()) == 1,
                  "create the signing key");
  std::string pem(BIO_ctrl_pending(out.get()), '\0');
  BIO_read(out.get(), pem.data(), static_cast<int>(pem.size()));
  return pem;
}

std::string_view certificate_in(std::string_view pem) {
  return pem.substr(std::min(pem.find("-----BEGIN CERTIFICATE"), pem.size()));
}

std::string path_of_certificate(std::string_view certificate) {
  return fmt::format("{}{}.pem", certificate_path_prefix,
                     to_hex(view_of(sha256(certificate)).substr(0, 16)));
}

SigningKey::SigningKey(std::string_view pem)
    : certificate_path_(path_of_certificate(certificate_in(pem))) {
  const std::shared_ptr<BIO> in(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())),
                                BIO_free);
  key_.reset(PEM_read_bio_PrivateKey(in.get(), nullptr, nullptr, nullptr), EVP_PKEY_free);
  require_openssl(key_ != nullptr, "read the signing key");
}

std::string SigningKey::sign(std::string_view text, std::string_view version) const {
  const std::shared_ptr<EVP_MD_CTX> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  const EVP_MD* digest = version == "2" ? EVP_sha256() : EVP_sha1();
  std::size_t size = EVP_PKEY_get_size(key_.get());
  std::string signature(size, '\0');
  require_openssl(
      context && EVP_DigestSignInit(context.get(), nullptr, digest, nullptr, key_.get()) == 1 &&
          EVP_DigestSign(context.get(), reinterpret_cast<unsigned char*>(signature.data()), &size,
                         unsigned_bytes(text), text.size()) == 1,
      "sign a message (if it forbids SHA-1, set the topic's SignatureVersion to 2)");
  return to_base64(signature);
}

}  // namespace canopy::topic
