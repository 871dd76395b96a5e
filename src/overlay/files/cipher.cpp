#include "overlay/files/cipher.hpp"

#include <openssl/evp.h>

#include "base/assert.hpp"

namespace canopy::files {
namespace {

constexpr std::size_t nonce_bytes = 12;
constexpr std::size_t tag_bytes = 16;

// Writes the tag when encrypting, and checks it otherwise.
bool apply_gcm(bool encrypting, std::string_view secret, std::string_view nonce,
               std::string_view input, char* output, char* tag) {
  CANOPY_ASSERT(secret.size() == secret_bytes);
  const auto raw = [](std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.data());
  };
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> owner(EVP_CIPHER_CTX_new(),
                                                                              &EVP_CIPHER_CTX_free);
  EVP_CIPHER_CTX* context = owner.get();
  auto* out = reinterpret_cast<unsigned char*>(output);
  int size = 0;
  return context != nullptr &&
         EVP_CipherInit_ex(context, EVP_aes_256_gcm(), nullptr, raw(secret), raw(nonce),
                           encrypting ? 1 : 0) == 1 &&
         EVP_CipherUpdate(context, out, &size, raw(input), static_cast<int>(input.size())) == 1 &&
         (encrypting || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, tag_bytes, tag) == 1) &&
         EVP_CipherFinal_ex(context, out + size, &size) == 1 &&
         (!encrypting || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, tag_bytes, tag) == 1);
}

}  // namespace

std::string encrypt(Env& env, const Offer& offer, std::string_view plain) {
  const std::string nonce = env.random_bytes(nonce_bytes);
  std::string bytes(plain.size() + nonce_bytes + tag_bytes, '\0');
  nonce.copy(&bytes[plain.size()], nonce_bytes);
  const bool encrypted = apply_gcm(true, offer.secret(), nonce, plain, bytes.data(),
                                   &bytes[plain.size() + nonce_bytes]);
  CANOPY_ASSERT(encrypted);
  return bytes;
}

std::optional<std::string> decrypt(const Offer& offer, std::string_view bytes) {
  if (bytes.size() < nonce_bytes + tag_bytes) return std::nullopt;
  std::string plain(bytes.size() - nonce_bytes - tag_bytes, '\0');
  std::string tag(bytes.substr(plain.size() + nonce_bytes));
  if (!apply_gcm(false, offer.secret(), bytes.substr(plain.size(), nonce_bytes),
                 bytes.substr(0, plain.size()), plain.data(), tag.data()))
    return std::nullopt;
  return plain;
}

}  // namespace canopy::files
