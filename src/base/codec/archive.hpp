// Serialises values field by field, for stored records and for calls between gateways.
//
// Integers are varints; strings and containers start with their length, optionals with a flag and
// variants with their index. A struct starts with its size in four bytes, so a reader skips fields
// that a later version appended and leaves missing ones at their defaults. Therefore fields and
// variant alternatives must only ever be appended. No type is recursive, which bounds the depth.
//
// With a `Lists` type, a struct has no size. It consists of what `fields(codec, value)` passes to
// the codec, and that function is looked up in the namespace of `Lists`.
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
#include "base/tagged_union.hpp"

namespace canopy::queue {

inline constexpr std::size_t struct_size_bytes = 4;

// Fills in the size that precedes `start`.
void put_struct_size(ByteWriter& out, std::size_t start);
// Returns a reader of the struct's fields.
ByteReader take_struct(ByteReader& in);

template <class Lists = void>
class Packer {
 public:
  template <class... T>
  requires(sizeof...(T) > 1) void operator()(const T&... values) { ((*this)(values), ...); }
  // A later addition at the end of a record, which a reader may find missing.
  void added(const auto& value, bool is_written = true) {
    if (is_written) (*this)(value);
  }

  void operator()(const std::string& value) { out.text(value); }
  void operator()(const Buffer& value) { out.text(value.view()); }
  void operator()(const Id& value) { (*this)(value.to_bytes()); }
  template <class T, std::size_t Size>
  void operator()(const std::array<T, Size>& bytes) {
    static_assert(sizeof(T) == 1);
    out.raw({reinterpret_cast<const char*>(bytes.data()), Size});
  }
  template <class A, class B>
  void operator()(const std::pair<A, B>& value) {
    (*this)(value.first, value.second);
  }
  template <class T>
  void operator()(const std::optional<T>& value) {
    (*this)(value.has_value());
    if (value) (*this)(*value);
  }
  template <class... T>
  void operator()(const std::variant<T...>& value) {
    out.varint(value.index());
    std::visit(*this, value);
  }
  template <class T>
  void operator()(const T& value) {
    if constexpr (std::is_enum_v<T> || std::is_unsigned_v<T>) {
      out.varint(static_cast<std::uint64_t>(value));
    } else if constexpr (std::is_integral_v<T>) {
      out.zigzag(value);
    } else if constexpr (AnyTaggedUnion<T>) {
      out.varint(value.index());
      visit(*this, value);
    } else if constexpr (!std::is_aggregate_v<T>) {
      out.varint(value.size());
      for (const auto& element : value) (*this)(element);
    } else if constexpr (!std::is_void_v<Lists>) {
      fields(*this, const_cast<T&>(value));  // one list serves both directions
    } else {
      out.raw({"\0\0\0\0", struct_size_bytes});
      const std::size_t start = out.size();
      boost::pfr::for_each_field(value, [this](const auto& field) { (*this)(field); });
      put_struct_size(out, start);
    }
  }

  ByteWriter out;
};

template <class Lists = void>
class Unpacker {
 public:
  // Unpacked Buffers share the memory of `bytes`, which must outlive the Unpacker.
  explicit Unpacker(const Buffer& bytes) : in(bytes.view()), shared_(&bytes) {}
  explicit Unpacker(std::string_view bytes) : in(bytes) {}

  template <class... T>
  requires(sizeof...(T) > 1) void operator()(T&... values) { ((*this)(values), ...); }
  void added(auto& value, bool /*is_written*/ = true) {
    if (!in.rest().empty()) (*this)(value);
  }

  void operator()(std::string& value) { value = in.text(); }
  void operator()(Buffer& value) {
    const std::string_view text = in.text();
    if (text.empty()) return;
    value = shared_ ? shared_->slice(static_cast<std::size_t>(text.data() - shared_->data()),
                                     text.size())
                    : Buffer::copy_of(text);
  }
  void operator()(Id& value) {
    Id::Bytes bytes{};
    (*this)(bytes);
    value = Id::from_bytes(bytes);
  }
  template <class T, std::size_t Size>
  void operator()(std::array<T, Size>& bytes) {
    in.raw(Size).copy(reinterpret_cast<char*>(bytes.data()), Size);
  }
  template <class A, class B>
  void operator()(std::pair<A, B>& value) {
    (*this)(value.first, value.second);
  }
  template <class T>
  void operator()(std::optional<T>& value) {
    if (in.u8() != 0) (*this)(value.emplace());
  }
  template <class T>
  void operator()(std::vector<T>& values) {
    for (std::size_t left = in.count(); left > 0 && ok(); --left) (*this)(values.emplace_back());
  }
  template <class K, class V>
  void operator()(std::map<K, V>& values) {
    for (std::size_t left = in.count(); left > 0 && ok(); --left) {
      K key{};
      (*this)(key);
      (*this)(values[std::move(key)]);
    }
  }
  template <class... T>
  void operator()(std::variant<T...>& value) {
    const std::uint64_t wanted = in.varint();
    std::uint64_t index = 0;
    ((index++ == wanted ? (*this)(value.template emplace<T>()) : void()), ...);
    if (wanted >= sizeof...(T)) ok_ = false;
  }
  template <class T>
  void operator()(T& value) {
    if constexpr (std::is_enum_v<T> || std::is_unsigned_v<T>) {
      value = static_cast<T>(in.varint());
    } else if constexpr (std::is_integral_v<T>) {
      value = static_cast<T>(in.zigzag());
    } else if constexpr (AnyTaggedUnion<T>) {
      if (value.emplace_at(in.varint())) {
        visit(*this, value);
      } else {
        ok_ = false;
      }
    } else if constexpr (!std::is_void_v<Lists>) {
      fields(*this, value);
    } else {
      const ByteReader outer = std::exchange(in, take_struct(in));
      boost::pfr::for_each_field(value, [this](auto& field) { this->added(field); });
      ok_ = ok();
      in = outer;
    }
  }

  bool ok() const { return ok_ && in.ok(); }
  bool finished() const { return in.rest().empty(); }

  ByteReader in;

 private:
  const Buffer* shared_ = nullptr;
  bool ok_ = true;
};

// Takes over the bytes without copying them.
Buffer buffer_from(std::string bytes);

template <class... T>
std::string pack(const T&... values) {
  Packer<> packer;
  (packer(values), ...);
  return packer.out.take();
}

// Returns nothing if the bytes are malformed.
template <class T>
std::optional<T> unpack(const Buffer& bytes) {
  std::optional<T> value(std::in_place);
  Unpacker<> unpacker(bytes);
  unpacker(*value);
  if (!unpacker.ok()) value.reset();
  return value;
}

}  // namespace canopy::queue
