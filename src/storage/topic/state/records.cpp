#include "storage/topic/state/records.hpp"

#include <stdexcept>

#include "base/codec/archive.hpp"

namespace canopy::topic {

std::string record_key(Table table, std::initializer_list<std::uint64_t> numbers) {
  queue::ByteWriter out;
  out.u8(static_cast<std::uint8_t>(table));
  for (const std::uint64_t number : numbers) out.u64(number);
  return out.take();
}

std::uint64_t key_number(std::string_view key, std::size_t index) {
  return queue::ByteReader(key.substr(1 + index * sizeof(std::uint64_t))).u64();
}

template <class Value>
std::string Codec<Value>::encode(const Value& value) {
  return queue::pack(value);
}

template <class Value>
Value Codec<Value>::decode(std::string_view bytes) {
  auto value = queue::unpack<Value>(Buffer::copy_of(bytes));
  if (!value) throw std::runtime_error("a stored record is damaged");
  return std::move(*value);
}

template struct Codec<std::uint64_t>;
template struct Codec<Definition>;
template struct Codec<SubscriptionRecord>;
template struct Codec<Message>;
template struct Codec<Delivery>;
template struct Codec<Original>;

}  // namespace canopy::topic
