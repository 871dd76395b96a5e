// A user's message: headers (key-value pairs) and a payload, as one Buffer.
//
// It is encoded once by the publisher; peers on the way carry the bytes without
// looking into them, and decoding slices the payload out without a copy. This
// is the `body` of Publish, Multicast, Anycast and Reply.
//
//     u8 format = 1 | u8 pairs | pairs * (u8 key size | key | u16 value size | value) | payload
//
// This is a stored format, because logs and file catalogs hold it.
// Bytes that were written once must stay readable.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <boost/system/result.hpp>

#include "base/buffer.hpp"

namespace canopy::wire {

// In the order in which they were set; keys of 1 to 255 bytes, may repeat.
using Headers = std::vector<std::pair<std::string, std::string>>;

inline constexpr std::size_t max_content_headers = 64;
inline constexpr std::size_t max_content_header_bytes = std::size_t{64} << 10;  // keys and values
inline constexpr std::size_t default_max_payload = std::size_t{1} << 20;

struct Content {
  Headers headers;
  Buffer payload;

  friend bool operator==(const Content&, const Content&) = default;
};

// Errors: too_large (payload, or headers in number or size), bad_name (a key).
boost::system::result<Buffer> encode_content(const Headers& headers, std::string_view payload,
                                             std::size_t max_payload = default_max_payload);

// The two steps of encode_content(), for callers that own the memory. `to` must have room for
// encoded_size() bytes.
boost::system::result<std::size_t> encoded_size(const Headers& headers, std::string_view payload,
                                                std::size_t max_payload);
void write_content(char* to, const Headers& headers, std::string_view payload) noexcept;

// Returns the payload and fills `headers`, without taking a share of the bytes. Errors are those
// of decode_content().
boost::system::result<std::string_view> parse_content(std::string_view bytes, Headers& headers,
                                                      std::size_t max_payload);

// The payload of a content without headers. This is the fast path of parse_content().
inline std::optional<std::string_view> plain_payload(std::string_view bytes) noexcept {
  if (bytes.size() < 2 || bytes[0] != 1 || bytes[1] != 0) return std::nullopt;
  return bytes.substr(2);
}

// Errors: version (a later format), protocol (malformed), too_large.
boost::system::result<Content> decode_content(const Buffer& bytes,
                                              std::size_t max_payload = default_max_payload);

}  // namespace canopy::wire
