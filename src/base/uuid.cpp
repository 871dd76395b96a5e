#include "base/uuid.hpp"

#include <algorithm>
#include <stdexcept>

#include <boost/uuid/string_generator.hpp>
#include <boost/uuid/uuid_io.hpp>

namespace canopy {

Uuid Uuid::from_random_bits(std::uint64_t high, std::uint64_t low) noexcept {
  Uuid uuid;
  for (std::size_t i = 0; i < 8; ++i) {
    uuid.bytes[i] = static_cast<std::uint8_t>(high >> (56 - 8 * i));
    uuid.bytes[8 + i] = static_cast<std::uint8_t>(low >> (56 - 8 * i));
  }
  uuid.bytes[6] = static_cast<std::uint8_t>((uuid.bytes[6] & 0x0f) | 0x40);  // version 4
  uuid.bytes[8] = static_cast<std::uint8_t>((uuid.bytes[8] & 0x3f) | 0x80);  // RFC 4122 variant
  return uuid;
}

std::optional<Uuid> Uuid::parse(std::string_view text) noexcept {
  // Boost also accepts forms with braces or without dashes, which have other lengths.
  if (text.size() != 36) return std::nullopt;
  try {
    Uuid uuid;
    std::ranges::copy(boost::uuids::string_generator()(text.begin(), text.end()),
                      uuid.bytes.begin());
    return uuid;
  } catch (const std::runtime_error&) {
    return std::nullopt;
  }
}

std::string Uuid::to_string() const {
  boost::uuids::uuid uuid{};
  std::ranges::copy(bytes, uuid.begin());
  return boost::uuids::to_string(uuid);
}

}  // namespace canopy
