#include "base/codec/archive.hpp"

#include "base/codec/big_endian.hpp"

namespace canopy::queue {

void put_struct_size(ByteWriter& out, std::size_t start) {
  const std::size_t size = out.size() - start;
  for (std::size_t i = 0; i < struct_size_bytes; ++i)
    out.overwrite(start - 1 - i, static_cast<std::uint8_t>(size >> (8 * i)));
}

ByteReader take_struct(ByteReader& in) {
  const std::string_view size = in.raw(struct_size_bytes);
  return ByteReader(in.raw(size.empty() ? 0 : wire::load_big_endian<std::uint32_t>(size.data())));
}

Buffer buffer_from(std::string bytes) {
  const auto owner = std::make_shared<const std::string>(std::move(bytes));
  return {std::shared_ptr<const char[]>(owner, owner->data()), 0, owner->size()};
}

}  // namespace canopy::queue
