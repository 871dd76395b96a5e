// Builds sample values of serialised types, in which every released member has its own value.
//
// RELEASED_MEMBERS(Type, member...) names a struct's members in their released order. The sampler
// fills them by name, and fails the test if one has moved. Members that were appended later keep
// their defaults, as they do when a released record is read.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <boost/pfr/core.hpp>
#include <gtest/gtest.h>

#include "base/buffer.hpp"
#include "base/id.hpp"

namespace canopy::compat {

class Sampler {
 public:
  void fill(std::string& value) { value = "t" + std::to_string(++count_); }
  void fill(Buffer& value) { value = Buffer::copy_of("b" + std::to_string(++count_)); }
  void fill(bool& value) { value = true; }
  void fill(Id& value) {
    Id::Bytes bytes{};
    fill(bytes);
    value = Id::from_bytes(bytes);
  }
  template <class T, std::size_t Size>
  void fill(std::array<T, Size>& bytes) {
    for (T& byte : bytes) byte = static_cast<T>(++count_);
  }
  template <class A, class B>
  void fill(std::pair<A, B>& value) {
    fill(value.first);
    fill(value.second);
  }
  template <class T>
  void fill(std::optional<T>& value) {
    fill(value.emplace());
  }
  template <class T>
  void fill(std::vector<T>& values) {
    fill(values.emplace_back());
  }
  template <class K, class V>
  void fill(std::map<K, V>& values) {
    std::pair<K, V> entry;
    fill(entry);
    values.insert(std::move(entry));
  }
  template <class T>
  void fill(T& value) {
    if constexpr (std::is_enum_v<T>) {
      value = static_cast<T>(1);
    } else if constexpr (std::is_integral_v<T>) {
      // The magnitude and sign follow the type, so that changing the type changes the bytes.
      const auto magnitude = static_cast<T>((std::uint64_t{1} << (sizeof(T) * 8 - 2)) + ++count_);
      value = std::is_signed_v<T> ? static_cast<T>(-magnitude) : magnitude;
    } else if constexpr (std::is_empty_v<T>) {
      static_cast<void>(value);
    } else {
      fill_released(*this, value);
    }
  }

  template <class T, class... Member>
  void fill_members(const char* type, const T& whole, Member&... members) {
    std::vector<const void*> declared;
    boost::pfr::for_each_field(whole, [&](const auto& field) { declared.push_back(&field); });
    check_order(type, std::move(declared), {&members...});
    (fill(members), ...);
  }

  // Whether a sampled struct has gained members, which makes it longer than it was.
  bool has_grown() const { return has_grown_; }

 private:
  void check_order(const char* type, std::vector<const void*> declared,
                   const std::vector<const void*>& released) {
    has_grown_ |= declared.size() > released.size();
    declared.resize(released.size());
    EXPECT_TRUE(declared == released)
        << "a member of " << type << " was moved or inserted: members may only be appended";
  }

  std::uint64_t count_ = 0;
  bool has_grown_ = false;
};

}  // namespace canopy::compat

// Use it in the namespace canopy::compat. The derived struct brings the members into scope.
#define RELEASED_MEMBERS(Type, ...)                                                    \
  inline void fill_released(Sampler& sampler, Type& sample) {                          \
    struct Scope : Type {                                                              \
      void fill(Sampler& with) { with.fill_members<Type>(#Type, *this, __VA_ARGS__); } \
    } scope{};                                                                         \
    scope.fill(sampler);                                                               \
    sample = scope;                                                                    \
  }
