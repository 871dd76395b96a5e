// Serialises plain aggregates field by field, for calls between gateways and for the records of
// partition operations.
//
// Integers are varints; strings and containers start with their length, optionals with a flag and
// variants with their index. A struct starts with its size in four bytes, so a reader skips fields
// that a later version appended and leaves missing ones at their defaults. Therefore fields and
// variant alternatives must only ever be appended. No type is recursive, which bounds the depth.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include <boost/pfr/core.hpp>

#include "base/buffer.hpp"
#include "base/codec/bytes.hpp"
#include "base/id.hpp"

namespace canopy::queue {

class Packer {
 public:
  void operator()(const std::string& value) { out_.text(value); }
  void operator()(const Buffer& value) { out_.text(value.view()); }
  void operator()(const Id& value) { (*this)(value.to_bytes()); }
  template <class T, std::size_t Size>
  void operator()(const std::array<T, Size>& bytes) {
    static_assert(sizeof(T) == 1);
    for (const T byte : bytes) out_.u8(static_cast<std::uint8_t>(byte));
  }
  template <class A, class B>
  void operator()(const std::pair<A, B>& value) {
    (*this)(value.first);
    (*this)(value.second);
  }
  template <class T>
  void operator()(const std::optional<T>& value) {
    (*this)(value.has_value());
    if (value) (*this)(*value);
  }
  template <class... T>
  void operator()(const std::variant<T...>& value) {
    out_.varint(value.index());
    std::visit(*this, value);
  }
  template <class T>
  void operator()(const T& value) {
    if constexpr (std::is_enum_v<T> || std::is_unsigned_v<T>) {
      out_.varint(static_cast<std::uint64_t>(value));
    } else if constexpr (std::is_integral_v<T>) {
      out_.zigzag(value);
    } else if constexpr (requires { typename T::variant; }) {
      (*this)(static_cast<const typename T::variant&>(value));
    } else if constexpr (std::is_aggregate_v<T>) {
      const std::size_t start = begin_struct();
      boost::pfr::for_each_field(value, [this](const auto& field) { (*this)(field); });
      end_struct(start);
    } else {
      out_.varint(value.size());
      for (const auto& element : value) (*this)(element);
    }
  }

  std::string take() { return out_.take(); }

 private:
  std::size_t begin_struct();
  void end_struct(std::size_t start);

  ByteWriter out_;
};

class Unpacker {
 public:
  // Unpacked Buffers share the memory of `bytes`, which must outlive the Unpacker.
  explicit Unpacker(const Buffer& bytes) : bytes_(bytes), in_(bytes.view()) {}

  void operator()(std::string& value) { value = in_.text(); }
  void operator()(Buffer& value);
  void operator()(Id& value);
  template <class T, std::size_t Size>
  void operator()(std::array<T, Size>& bytes) {
    for (T& byte : bytes) byte = static_cast<T>(in_.u8());
  }
  template <class A, class B>
  void operator()(std::pair<A, B>& value) {
    (*this)(value.first);
    (*this)(value.second);
  }
  template <class T>
  void operator()(std::optional<T>& value) {
    if (in_.u8() != 0) (*this)(value.emplace());
  }
  template <class T>
  void operator()(std::vector<T>& values) {
    for (std::size_t left = in_.count(); left > 0 && ok(); --left) (*this)(values.emplace_back());
  }
  template <class K, class V>
  void operator()(std::map<K, V>& values) {
    for (std::size_t left = in_.count(); left > 0 && ok(); --left) {
      K key{};
      (*this)(key);
      (*this)(values[std::move(key)]);
    }
  }
  template <class... T>
  void operator()(std::variant<T...>& value) {
    const std::uint64_t wanted = in_.varint();
    std::uint64_t index = 0;
    ((index++ == wanted ? (*this)(value.template emplace<T>()) : void()), ...);
    if (wanted >= sizeof...(T)) ok_ = false;
  }
  template <class T>
  void operator()(T& value) {
    if constexpr (std::is_enum_v<T> || std::is_unsigned_v<T>) {
      value = static_cast<T>(in_.varint());
    } else if constexpr (std::is_integral_v<T>) {
      value = static_cast<T>(in_.zigzag());
    } else if constexpr (requires { typename T::variant; }) {
      (*this)(static_cast<typename T::variant&>(value));
    } else {
      const ByteReader outer = begin_struct();
      boost::pfr::for_each_field(value, [this](auto& field) {
        if (!in_.rest().empty()) (*this)(field);
      });
      ok_ = ok();
      in_ = outer;
    }
  }

  bool ok() const { return ok_ && in_.ok(); }
  bool finished() const { return in_.rest().empty(); }

 private:
  // Narrows the reader to one struct. Returns the reader for what follows it.
  ByteReader begin_struct();

  const Buffer& bytes_;
  ByteReader in_;
  bool ok_ = true;
};

// Takes over the bytes without copying them.
Buffer buffer_from(std::string bytes);

template <class... T>
std::string pack(const T&... values) {
  Packer packer;
  (packer(values), ...);
  return packer.take();
}

// Returns nothing if the bytes are malformed.
template <class T>
std::optional<T> unpack(const Buffer& bytes) {
  std::optional<T> value(std::in_place);
  Unpacker unpacker(bytes);
  unpacker(*value);
  if (!unpacker.ok()) value.reset();
  return value;
}

}  // namespace canopy::queue
