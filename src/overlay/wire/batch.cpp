#include "overlay/wire/batch.hpp"

#include <cstring>
#include <utility>

#include "base/assert.hpp"

namespace canopy::wire {

bool is_batch(std::string_view body, std::uint32_t count) noexcept {
  if (count == 1) return true;
  if (count == 0 || count > batch_count_max || body.size() > batch_bytes_max) return false;
  for (; count > 0; --count) {
    if (body.size() < batch_prefix_size) return false;
    const std::size_t size = batch_prefix_size + load_big_endian<std::uint32_t>(body.data());
    if (size > body.size()) return false;
    body.remove_prefix(size);
  }
  return body.empty();
}

Buffer slice_batch(const Buffer& body, std::uint32_t count, std::uint32_t first,
                   std::uint32_t length) {
  CANOPY_ASSERT(length > 0 && first + length <= count);
  if (length == count) return body;
  BatchReader reader(body.view(), count);
  for (std::uint32_t i = 0; i < first; ++i) reader.next();
  std::string_view content = reader.next();
  // A batch of one message has no size prefix.
  const char* const begin = content.data() - (length > 1 ? batch_prefix_size : 0);
  for (std::uint32_t i = 1; i < length; ++i) content = reader.next();
  return body.slice(static_cast<std::size_t>(begin - body.data()),
                    static_cast<std::size_t>(content.data() - begin) + content.size());
}

bool has_valid_contents(std::string_view body, std::uint32_t count, std::size_t max_payload) {
  Headers headers;
  for (BatchReader reader(body, count); !reader.done();) {
    const std::string_view content = reader.next();
    const auto plain = plain_payload(content);
    if (plain ? plain->size() > max_payload : !parse_content(content, headers, max_payload))
      return false;
  }
  return true;
}

void BatchWriter::append(const Headers& headers, std::string_view payload, std::size_t size) {
  write_content(append(size), headers, payload);
}

char* BatchWriter::append(std::size_t size) {
  const std::size_t needed = size_ + batch_prefix_size + size;
  if (needed > capacity_) {
    capacity_ = std::max(needed, std::min((capacity_ < 1024 ? 4 : 2) * capacity_, batch_bytes_max));
    auto larger = std::make_shared_for_overwrite<char[]>(capacity_);
    if (size_ != 0) std::memcpy(larger.get(), slab_.get(), size_);
    slab_ = std::move(larger);
  }
  store_big_endian(slab_.get() + size_, static_cast<std::uint32_t>(size));
  size_ = needed;
  ++count_;
  return slab_.get() + needed - size;
}

Batch BatchWriter::finish() {
  CANOPY_ASSERT(count_ > 0);
  const std::size_t offset = count_ == 1 ? batch_prefix_size : 0;
  Batch batch{Buffer(std::move(slab_), offset, size_ - offset), count_};
  *this = {};
  return batch;
}

}  // namespace canopy::wire
