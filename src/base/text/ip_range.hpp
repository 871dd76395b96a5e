// An IPv4 or IPv6 address range in CIDR notation. An immutable value.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

namespace canopy::queue {

// IPv4 addresses are held in their IPv4-mapped form, ::ffff:a.b.c.d.
using IpAddress = std::array<std::uint8_t, 16>;

std::optional<IpAddress> parse_ip_address(std::string_view text);

class IpRange {
 public:
  // Parses "10.0.0.0/8", "2001:db8::/32" or a single address.
  static std::optional<IpRange> parse(std::string_view text);

  // An IPv6 range, even ::/0, contains no IPv4 address.
  bool contains(const IpAddress& address) const noexcept;

  const IpAddress& base() const noexcept { return base_; }
  // Of the IPv6 form, so an IPv4 range has 96 more than its notation says.
  unsigned prefix_bits() const noexcept { return prefix_bits_; }

 private:
  IpRange(const IpAddress& base, unsigned prefix_bits) : base_(base), prefix_bits_(prefix_bits) {}

  IpAddress base_;
  unsigned prefix_bits_;
};

}  // namespace canopy::queue
