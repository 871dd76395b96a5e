// Encrypts the messages of one transfer with AES-256-GCM. Its companion groups are open, but only
// members of the named group learn the secret, so that group's access list covers the files.
#pragma once

#include "overlay/files/env.hpp"
#include "overlay/wire/file_messages.hpp"

namespace canopy::files {

inline constexpr std::size_t secret_bytes = 32;

// The result is the ciphertext, a random nonce and the tag.
std::string encrypt(Env& env, const Offer& offer, std::string_view plain);
// Returns nothing if the bytes are damaged or were encrypted with another secret.
std::optional<std::string> decrypt(const Offer& offer, std::string_view bytes);

template <class T>
std::optional<T> decrypt_as(const Offer& offer, std::string_view bytes) {
  const auto plain = decrypt(offer, bytes);
  return plain ? parse_as<T>(*plain) : std::nullopt;
}

}  // namespace canopy::files
