#include "node/links/tls/x509.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <array>
#include <ctime>
#include <stdexcept>

#include <fmt/chrono.h>
#include <fmt/core.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "base/text.hpp"
#include "io/pem_file.hpp"

namespace canopy::net {
namespace {

// OpenSSL's default would block while it asks the terminal.
int no_passphrase(char*, int, int, void*) { return -1; }

std::string read_normalized_pem(const std::string& path) {
  try {
    return normalize_pem(read_pem_text(path));
  } catch (const std::runtime_error& error) {
    throw std::runtime_error(fmt::format("cannot read {}: {}", path, error.what()));
  }
}

OpenSslPtr<BIO> open_pem(const std::string& path, const std::string& text) {
  ERR_clear_error();
  OpenSslPtr<BIO> input(BIO_new(BIO_s_mem()));
  require_openssl(input && BIO_write(input.get(), text.data(), static_cast<int>(text.size())) >= 0,
                  path);
  BIO_set_mem_eof_return(input.get(), 0);
  return input;
}

template <class T>
std::vector<OpenSslPtr<T>> read_pem_items(const std::string& path, const char* kind,
                                          T* (*read)(BIO*, T**, pem_password_cb*, void*)) {
  const auto input = open_pem(path, read_normalized_pem(path));
  std::vector<OpenSslPtr<T>> items;
  while (T* item = read(input.get(), nullptr, no_passphrase, nullptr)) items.emplace_back(item);
  require_openssl(ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE,
                  fmt::format("{} contains a damaged {}", path, kind));
  ERR_clear_error();
  if (items.empty())
    throw std::runtime_error(fmt::format("{} contains no {} in PEM format", path, kind));
  return items;
}

template <class Write, class... Arguments>
std::string write_pem(Write write, Arguments... arguments) {
  const OpenSslPtr<BIO> output(BIO_new(BIO_s_mem()));
  require_openssl(output && write(output.get(), arguments...) == 1, "cannot encode PEM");
  std::string text(BIO_ctrl_pending(output.get()), '\0');
  BIO_read(output.get(), text.data(), static_cast<int>(text.size()));
  return text;
}

// The bytes of those of one type, which must be GEN_DNS, GEN_URI or GEN_IPADD.
std::vector<std::string> alternative_names(const X509& certificate, int wanted) {
  std::vector<std::string> names;
  auto* all = static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int i = 0; i < sk_GENERAL_NAME_num(all); ++i) {
    int type = 0;
    const void* value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(all, i), &type);
    if (type != wanted) continue;
    const auto* string = static_cast<const ASN1_STRING*>(value);
    const unsigned char* bytes = ASN1_STRING_get0_data(string);
    names.emplace_back(bytes, bytes + ASN1_STRING_length(string));
  }
  GENERAL_NAMES_free(all);
  return names;
}

void add_certified_name(std::vector<std::string>& names, const ASN1_STRING* value) {
  unsigned char* utf8 = nullptr;
  const int size = ASN1_STRING_to_UTF8(&utf8, value);
  if (size < 0) return;
  std::string name(utf8, utf8 + size);
  OPENSSL_free(utf8);
  if (is_valid_name(name)) names.push_back(std::move(name));
}

}  // namespace

void OpenSslFree::operator()(ASN1_STRING* value) const { ASN1_STRING_free(value); }
void OpenSslFree::operator()(BIO* value) const { BIO_free(value); }
void OpenSslFree::operator()(EVP_PKEY* value) const { EVP_PKEY_free(value); }
void OpenSslFree::operator()(SSL* value) const { SSL_free(value); }
void OpenSslFree::operator()(SSL_CTX* value) const { SSL_CTX_free(value); }
void OpenSslFree::operator()(X509* value) const { X509_free(value); }
void OpenSslFree::operator()(X509_CRL* value) const { X509_CRL_free(value); }
void OpenSslFree::operator()(X509_STORE_CTX* value) const { X509_STORE_CTX_free(value); }

std::string take_openssl_error() {
  const char* reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return reason ? reason : "unknown OpenSSL error";
}

void require_openssl(bool succeeded, const std::string& context) {
  if (!succeeded) throw std::runtime_error(context + ": " + take_openssl_error());
}

Certificates read_certificates(const std::string& path) {
  return read_pem_items(path, "certificate", PEM_read_bio_X509_AUX);
}

std::vector<OpenSslPtr<X509_CRL>> read_revocation_lists(const std::string& path) {
  return read_pem_items(path, "revocation list", PEM_read_bio_X509_CRL);
}

OpenSslPtr<EVP_PKEY> read_private_key(const std::string& path) {
  const std::string text = read_normalized_pem(path);
  OpenSslPtr<EVP_PKEY> key(
      PEM_read_bio_PrivateKey(open_pem(path, text).get(), nullptr, no_passphrase, nullptr));
  ERR_clear_error();
  if (!key)
    throw std::runtime_error(fmt::format("{} contains no unencrypted private key in PEM format: {}",
                                         path, why_no_private_key(text)));
  return key;
}

std::string to_pem(const X509& certificate) { return write_pem(PEM_write_bio_X509, &certificate); }

std::string to_pem(const X509_CRL& list) { return write_pem(PEM_write_bio_X509_CRL, &list); }

std::string to_pem(const EVP_PKEY& key) {
  return write_pem(PEM_write_bio_PrivateKey, &key, nullptr, nullptr, 0, nullptr, nullptr);
}

std::vector<std::string> host_names(const X509& certificate) {
  std::vector<std::string> names = alternative_names(certificate, GEN_DNS);
  for (const std::string& bytes : alternative_names(certificate, GEN_IPADD)) {
    if (bytes.size() != sizeof(in_addr) && bytes.size() != sizeof(in6_addr)) continue;
    std::array<char, INET6_ADDRSTRLEN> text{};
    ::inet_ntop(bytes.size() == sizeof(in_addr) ? AF_INET : AF_INET6, bytes.data(), text.data(),
                text.size());
    names.emplace_back(text.data());
  }
  return names;
}

std::vector<std::string> certified_names(const X509& certificate) {
  std::vector<std::string> names;
  const X509_NAME* subject = X509_get_subject_name(&certificate);
  for (int i = -1; (i = X509_NAME_get_index_by_NID(subject, NID_commonName, i)) >= 0;)
    add_certified_name(names, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, i)));
  if (std::ranges::count(alternative_names(certificate, GEN_URI), common_name_only_uri) != 0)
    return names;
  for (std::string& name : alternative_names(certificate, GEN_DNS))
    if (is_valid_name(name)) names.push_back(std::move(name));
  return names;
}

std::string name_mismatch(const X509& certificate, const std::string& name) {
  const std::vector<std::string> names = certified_names(certificate);
  if (std::find(names.begin(), names.end(), name) != names.end()) return {};
  return fmt::format("the certificate is for the name '{}', but the peer is named '{}'",
                     names.empty() ? "" : names.front(), name);
}

WallTime to_wall_time(const ASN1_TIME& time) {
  std::tm parts{};
  if (ASN1_TIME_to_tm(&time, &parts) != 1) return {};
  return WallTime(std::chrono::seconds(std::max<std::time_t>(::timegm(&parts), 0)));
}

WallTime expiry_of(const X509& certificate) {
  return to_wall_time(*X509_get0_notAfter(&certificate));
}

std::string format_utc(WallTime time) {
  const std::time_t seconds = time.time_since_epoch() / std::chrono::seconds(1);
  return fmt::format("{:%FT%T}Z", fmt::gmtime(seconds));
}

}  // namespace canopy::net
