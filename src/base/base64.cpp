#include "base/base64.hpp"

#include <algorithm>

#include <openssl/evp.h>

#include "base/assert.hpp"

namespace canopy {

namespace {

const unsigned char* bytes_of(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

bool is_alphabet(std::string_view text) {
  return text.find_first_not_of(
             "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/") ==
         std::string_view::npos;
}

}  // namespace

std::string to_base64(std::string_view bytes) {
  CANOPY_ASSERT(bytes.size() < std::size_t{1} << 30);
  std::string text((bytes.size() + 2) / 3 * 4 + 1, '\0');  // OpenSSL ends it with a zero
  const int size = EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()), bytes_of(bytes),
                                   static_cast<int>(bytes.size()));
  text.resize(static_cast<std::size_t>(size));
  return text;
}

std::optional<std::string> from_base64(std::string_view text) {
  if (text.size() % 4 != 0 || text.size() >= std::size_t{1} << 30) return std::nullopt;
  if (text.empty()) return std::string();
  // OpenSSL also takes white space around it, and '=' anywhere.
  std::size_t padding = 0;
  while (padding < 2 && text[text.size() - 1 - padding] == '=') ++padding;
  if (!is_alphabet(text.substr(0, text.size() - padding))) return std::nullopt;
  std::string bytes(text.size() / 4 * 3, '\0');
  const int size = EVP_DecodeBlock(reinterpret_cast<unsigned char*>(bytes.data()), bytes_of(text),
                                   static_cast<int>(text.size()));
  if (size < 0) return std::nullopt;
  bytes.resize(static_cast<std::size_t>(size) - padding);
  return bytes;
}

std::string to_base64url(std::string_view bytes) {
  std::string text = to_base64(bytes);
  text.resize((bytes.size() * 4 + 2) / 3);
  std::ranges::replace(text, '+', '-');
  std::ranges::replace(text, '/', '_');
  return text;
}

std::optional<std::string> from_base64url(std::string_view text) {
  std::string padded((text.size() + 3) / 4 * 4, '=');
  std::ranges::replace_copy(text, padded.begin(), '-', '+');
  std::ranges::replace(padded, '_', '/');
  auto bytes = from_base64(padded);
  if (bytes && to_base64url(*bytes) != text) bytes.reset();
  return bytes;
}

}  // namespace canopy
