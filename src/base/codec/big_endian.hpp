// Unsigned integers as bytes, most significant first, at any address.
#pragma once

#include <concepts>
#include <cstring>

#include <boost/endian/conversion.hpp>

namespace canopy::wire {

template <std::unsigned_integral T>
T load_big_endian(const char* from) noexcept {
  T value = 0;
  std::memcpy(&value, from, sizeof value);
  return boost::endian::big_to_native(value);
}

template <std::unsigned_integral T>
void store_big_endian(char* to, T value) noexcept {
  value = boost::endian::native_to_big(value);
  std::memcpy(to, &value, sizeof value);
}

}  // namespace canopy::wire
