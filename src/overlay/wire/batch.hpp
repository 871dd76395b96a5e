// A batch: consecutive messages of one publisher in one buffer, with their count carried beside it.
//
//     count = 1:  content
//     count > 1:  count * (u32 size | content)
//
// A batch of one is an ordinary content (content.hpp), and every run of a batch is a slice of it.
//
// This is a stored format, because logs and file catalogs hold it.
// Bytes that were written once must stay readable.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/buffer.hpp"
#include "base/codec/big_endian.hpp"
#include "overlay/wire/content.hpp"

namespace canopy::wire {

// Only a batch of one message can be larger.
inline constexpr std::size_t batch_bytes_max = std::size_t{64} << 10;
inline constexpr std::uint32_t batch_count_max = 1024;
inline constexpr std::size_t batch_prefix_size = sizeof(std::uint32_t);

// The size of `count` messages for flow control, which charges at least 128 bytes for each.
constexpr std::size_t flow_bytes(std::size_t bytes, std::size_t count) noexcept {
  return std::max(bytes, 128 * count);
}

// Returns the end of the copy. In libstdc++ 12, std::ranges::copy would copy byte by byte.
inline char* copy_bytes(std::string_view bytes, char* to) noexcept {
  return std::copy_n(bytes.data(), bytes.size(), to);
}

struct Batch {
  Buffer body;
  std::uint32_t count = 0;

  friend bool operator==(const Batch&, const Batch&) = default;
};

// Whether the size prefixes match the count. Everything below requires that they do.
bool is_batch(std::string_view body, std::uint32_t count) noexcept;

// Returns the body of the `length` messages from index `first`, without copying them.
Buffer slice_batch(const Buffer& body, std::uint32_t count, std::uint32_t first,
                   std::uint32_t length);

// Whether every content is well-formed, with a payload of at most `max_payload` bytes.
bool has_valid_contents(std::string_view body, std::uint32_t count, std::size_t max_payload);

// Yields the contents in order. The body must outlive the reader.
class BatchReader {
 public:
  BatchReader(std::string_view body, std::uint32_t count) noexcept
      : rest_(body), left_(count), prefixed_(count > 1) {}

  bool done() const noexcept { return left_ == 0; }

  std::string_view next() noexcept {
    --left_;
    if (!prefixed_) return rest_;
    const std::string_view content(rest_.data() + batch_prefix_size,
                                   load_big_endian<std::uint32_t>(rest_.data()));
    rest_.remove_prefix(batch_prefix_size + content.size());
    return content;
  }

  // Decodes the next content, which must be valid.
  std::string_view next_payload(Headers& headers) {
    const std::string_view content = next();
    const auto plain = plain_payload(content);
    if (!plain) return parse_content(content, headers, content.size()).value();
    headers.clear();
    return *plain;
  }

  // Returns the body of the batch of unread messages.
  std::string_view rest() const noexcept {
    return prefixed_ && left_ == 1 ? rest_.substr(batch_prefix_size) : rest_;
  }

 private:
  std::string_view rest_;
  std::uint32_t left_;
  bool prefixed_;
};

// Builds a batch. Each `size` is the result of encoded_size().
class BatchWriter {
 public:
  std::uint32_t count() const noexcept { return count_; }
  std::size_t size() const noexcept { return size_; }

  bool has_room_for(std::size_t size) const noexcept {
    return count_ == 0 ||
           (count_ < batch_count_max && size_ + batch_prefix_size + size <= batch_bytes_max);
  }

  // Makes room in an empty batch for messages of this total size, or for as many as fit.
  void reserve(std::size_t bytes, std::size_t count) {
    capacity_ = std::min(bytes + count * batch_prefix_size, batch_bytes_max);
    slab_ = std::make_shared_for_overwrite<char[]>(capacity_);
  }
  void append(const Headers& headers, std::string_view payload, std::size_t size);
  // Adds a message, and returns the place for its bytes.
  char* append(std::size_t size);
  void append_encoded(std::string_view message) { copy_bytes(message, append(message.size())); }

  // Returns the batch, which must not be empty, and starts a new one.
  Batch finish();

 private:
  std::shared_ptr<char[]> slab_;
  std::size_t capacity_ = 0;
  std::size_t size_ = 0;
  std::uint32_t count_ = 0;
};

}  // namespace canopy::wire
