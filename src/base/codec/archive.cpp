#include "base/codec/archive.hpp"

namespace canopy::queue {

namespace {
constexpr std::size_t struct_size_bytes = 4;
}  // namespace

std::size_t Packer::begin_struct() {
  out_.raw({"\0\0\0\0", struct_size_bytes});
  return out_.size();
}

void Packer::end_struct(std::size_t start) {
  const std::size_t size = out_.size() - start;
  for (std::size_t i = 0; i < struct_size_bytes; ++i)
    out_.overwrite(start - 1 - i, static_cast<std::uint8_t>(size >> (8 * i)));
}

void Unpacker::operator()(Buffer& value) {
  const std::string_view text = in_.text();
  if (!text.empty())
    value = bytes_.slice(static_cast<std::size_t>(text.data() - bytes_.data()), text.size());
}

void Unpacker::operator()(Id& value) {
  Id::Bytes bytes{};
  (*this)(bytes);
  value = Id::from_bytes(bytes);
}

ByteReader Unpacker::begin_struct() {
  std::size_t size = 0;
  for (const char byte : in_.raw(struct_size_bytes))
    size = size << 8 | static_cast<std::uint8_t>(byte);
  const std::string_view fields = in_.raw(size);
  return std::exchange(in_, ByteReader(fields));
}

Buffer buffer_from(std::string bytes) {
  const auto owner = std::make_shared<const std::string>(std::move(bytes));
  return {std::shared_ptr<const char[]>(owner, owner->data()), 0, owner->size()};
}

}  // namespace canopy::queue
