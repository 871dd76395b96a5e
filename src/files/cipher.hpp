// Encrypts the messages of one transfer with AES-256-GCM. Its companion groups are open, but only
// members of the named group learn the secret, so that group's access list covers the files.
// Safe from any thread.
#pragma once

#include "files/env.hpp"
#include "overlay/wire/file_messages.hpp"

namespace canopy::files {

inline constexpr std::size_t secret_bytes = 32;
inline constexpr std::size_t nonce_bytes = 12;

// The result is the ciphertext, the nonce and the tag. The nonce must be random.
Buffer encrypt(std::string_view secret, std::string_view nonce,
               const google::protobuf::MessageLite& message);
// Only on the thread of `env`.
Buffer encrypt(Env& env, std::string_view secret, const google::protobuf::MessageLite& message);
std::string encrypt_text(Env& env, std::string_view secret, std::string_view plain);

// The result is valid until this thread's next call. Returns nothing if the bytes are damaged or
// were encrypted with another secret.
std::optional<std::string_view> decrypt(std::string_view secret, std::string_view bytes);

template <class T>
std::optional<T> decrypt_as(std::string_view secret, const Buffer& bytes) {
  const auto plain = decrypt(secret, bytes.view());
  return plain ? parse_as<T>(*plain) : std::nullopt;
}

// The secret for a VersionFetch.
std::string version_secret(const Offer& offer);

}  // namespace canopy::files
