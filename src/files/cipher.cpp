#include "files/cipher.hpp"

#include <openssl/evp.h>

#include "base/assert.hpp"
#include "base/crypto.hpp"

namespace canopy::files {
namespace {

constexpr std::size_t tag_bytes = 16;

// Writes the tag when encrypting, and checks it otherwise.
bool apply_gcm(bool encrypting, std::string_view secret, std::string_view nonce,
               std::string_view input, char* output, char* tag) {
  CANOPY_ASSERT(secret.size() == secret_bytes);
  const auto raw = [](std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.data());
  };
  thread_local const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> owner(
      EVP_CIPHER_CTX_new(), &EVP_CIPHER_CTX_free);
  EVP_CIPHER_CTX* context = owner.get();
  // Naming the algorithm again would look it up again.
  const EVP_CIPHER* algorithm =
      EVP_CIPHER_CTX_get0_cipher(context) == nullptr ? EVP_aes_256_gcm() : nullptr;
  auto* out = reinterpret_cast<unsigned char*>(output);
  int size = 0;
  return context != nullptr &&
         EVP_CipherInit_ex(context, algorithm, nullptr, raw(secret), raw(nonce),
                           encrypting ? 1 : 0) == 1 &&
         EVP_CipherUpdate(context, out, &size, raw(input), static_cast<int>(input.size())) == 1 &&
         (encrypting || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, tag_bytes, tag) == 1) &&
         EVP_CipherFinal_ex(context, out + size, &size) == 1 &&
         (!encrypting || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, tag_bytes, tag) == 1);
}

// `bytes` has room for the nonce and the tag behind its `size` bytes of plain text.
void encrypt_in_place(std::string_view secret, std::string_view nonce, char* bytes,
                      std::size_t size) {
  CANOPY_ASSERT(nonce.size() == nonce_bytes);
  nonce.copy(bytes + size, nonce_bytes);
  const bool encrypted =
      apply_gcm(true, secret, nonce, {bytes, size}, bytes, bytes + size + nonce_bytes);
  CANOPY_ASSERT(encrypted);
}

}  // namespace

Buffer encrypt(std::string_view secret, std::string_view nonce,
               const google::protobuf::MessageLite& message) {
  const std::size_t size = message.ByteSizeLong();
  const std::shared_ptr<char[]> bytes(new char[size + nonce_bytes + tag_bytes]);
  message.SerializeWithCachedSizesToArray(reinterpret_cast<std::uint8_t*>(bytes.get()));
  encrypt_in_place(secret, nonce, bytes.get(), size);
  return {bytes, 0, size + nonce_bytes + tag_bytes};
}

Buffer encrypt(Env& env, std::string_view secret, const google::protobuf::MessageLite& message) {
  return encrypt(secret, env.random_bytes(nonce_bytes), message);
}

std::string encrypt_text(Env& env, std::string_view secret, std::string_view plain) {
  std::string bytes = std::string(plain).append(nonce_bytes + tag_bytes, '\0');
  encrypt_in_place(secret, env.random_bytes(nonce_bytes), bytes.data(), plain.size());
  return bytes;
}

std::optional<std::string_view> decrypt(std::string_view secret, std::string_view bytes) {
  if (bytes.size() < nonce_bytes + tag_bytes) return std::nullopt;
  const std::size_t size = bytes.size() - nonce_bytes - tag_bytes;
  thread_local std::string plain;
  if (plain.size() < size) plain.resize(size);
  std::string tag(bytes.substr(size + nonce_bytes));
  if (!apply_gcm(false, secret, bytes.substr(size, nonce_bytes), bytes.substr(0, size),
                 plain.data(), tag.data()))
    return std::nullopt;
  return std::string_view(plain.data(), size);
}

std::string version_secret(const Offer& offer) {
  return std::string(view_of(hmac_sha256(offer.secret(), "versions")));
}

}  // namespace canopy::files
