#include "base/text/ip_range.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <string>

#include "base/number.hpp"

namespace canopy::queue {

namespace {

constexpr unsigned ipv4_bits = 32;
constexpr unsigned ipv6_bits = 128;
constexpr IpAddress ipv4_mapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

bool is_ipv4(const IpAddress& address) {
  return std::equal(address.begin(), address.end() - ipv4_bits / 8, ipv4_mapped.begin());
}

// Stored policies may have addresses such as 10.01.0.0, which inet_pton() refuses.
std::string without_leading_zeros(std::string_view text) {
  std::string plain;
  for (const char c : text) {
    const bool follows_zero = plain == "0" || plain.ends_with(".0") || plain.ends_with(":0");
    if (follows_zero && c >= '0' && c <= '9') plain.pop_back();
    plain += c;
  }
  return plain;
}

}  // namespace

std::optional<IpAddress> parse_ip_address(std::string_view text) {
  if (text.find('\0') != std::string_view::npos) return std::nullopt;
  const bool is_ipv6 = text.find(':') != std::string_view::npos;
  IpAddress address = ipv4_mapped;
  std::uint8_t* const bytes = &address[is_ipv6 ? 0 : (ipv6_bits - ipv4_bits) / 8];
  if (::inet_pton(is_ipv6 ? AF_INET6 : AF_INET, without_leading_zeros(text).c_str(), bytes) != 1)
    return std::nullopt;
  return address;
}

std::optional<IpRange> IpRange::parse(std::string_view text) {
  const std::size_t slash = text.find('/');
  const auto base = parse_ip_address(text.substr(0, slash));
  if (!base) return std::nullopt;
  if (slash == std::string_view::npos) return IpRange(*base, ipv6_bits);
  const unsigned width = text.find(':') == std::string_view::npos ? ipv4_bits : ipv6_bits;
  const auto bits = read_decimal<unsigned>(text.substr(slash + 1));
  if (!bits || *bits > width) return std::nullopt;
  return IpRange(*base, ipv6_bits - width + *bits);
}

bool IpRange::contains(const IpAddress& address) const noexcept {
  if (is_ipv4(address) != is_ipv4(base_)) return false;
  const unsigned bytes = prefix_bits_ / 8;
  const unsigned bits = prefix_bits_ % 8;
  return std::equal(base_.begin(), base_.begin() + bytes, address.begin()) &&
         (bits == 0 || (base_[bytes] ^ address[bytes]) >> (8 - bits) == 0);
}

}  // namespace canopy::queue
