#include "base/text/ip_range.hpp"

#include <algorithm>
#include <memory>
#include <string>

#include <openssl/x509v3.h>

#include "base/number.hpp"

namespace canopy::queue {

namespace {

constexpr unsigned ipv4_bits = 32;
constexpr unsigned ipv6_bits = 128;
constexpr IpAddress ipv4_mapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

bool is_ipv4(const IpAddress& address) {
  return std::equal(address.begin(), address.end() - ipv4_bits / 8, ipv4_mapped.begin());
}

// OpenSSL's parser tolerates signs, spaces and numbers that overflow.
bool has_only_short_numbers(std::string_view text) {
  std::size_t digits = 0;
  for (const char c : text) {
    digits = c == '.' || c == ':' ? 0 : digits + 1;
    if (digits > 4) return false;
  }
  const char* allowed =
      text.find(':') == std::string_view::npos ? "0123456789." : "0123456789abcdefABCDEF.:";
  return text.find_first_not_of(allowed) == std::string_view::npos;
}

}  // namespace

std::optional<IpAddress> parse_ip_address(std::string_view text) {
  if (!has_only_short_numbers(text)) return std::nullopt;
  const std::unique_ptr<ASN1_OCTET_STRING, decltype(&ASN1_OCTET_STRING_free)> bytes(
      a2i_IPADDRESS(std::string(text).c_str()), &ASN1_OCTET_STRING_free);
  if (!bytes) return std::nullopt;
  IpAddress address = ipv4_mapped;
  const int size = ASN1_STRING_length(bytes.get());
  std::copy_n(ASN1_STRING_get0_data(bytes.get()), size, address.end() - size);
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
