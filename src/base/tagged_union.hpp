// A replacement for std::variant where there are dozens of alternatives, and only there.
//
// std::variant nests its alternatives, so reaching the Nth instantiates a chain of templates that
// grows with N. Here an alternative costs a few small functions, wherever it is in the list.
//
// Derive a named struct from it, which keeps symbols and diagnostics short:
//
//   struct Shape : TaggedUnion<Circle, Square> {
//     using TaggedUnion::TaggedUnion;
//   };
//
// A union always holds a value, so moving an alternative must not throw. The free functions work
// like those of std::variant, except that get() asserts instead of throwing.
#pragma once

#include <algorithm>
#include <cstddef>
#include <new>
#include <type_traits>
#include <utility>

#include "base/assert.hpp"

namespace canopy {

namespace union_detail {

// Deducing `Index` from a base class finds a type's position without a search through the list.
template <class T, std::size_t Index>
struct Position {};
template <class Indexes, class... T>
struct Positions;
template <std::size_t... Index, class... T>
struct Positions<std::index_sequence<Index...>, T...> : Position<T, Index>... {};
template <class T, std::size_t Index>
std::integral_constant<std::size_t, Index> position_of(const Position<T, Index>*);

// What a union must know of the alternative that it holds.
struct Alternative {
  std::size_t index;
  void (*copy)(void* to, void* from);
  void (*move)(void* to, void* from) noexcept;
  void (*destroy)(void* value) noexcept;
};

template <class T>
T* at(void* storage) noexcept {
  return std::launder(static_cast<T*>(storage));
}

template <class T>
struct Operations {
  static void create(void* to) { new (to) T{}; }
  static void copy(void* to, void* from) { new (to) T(*at<const T>(from)); }
  static void move(void* to, void* from) noexcept { new (to) T(std::move(*at<T>(from))); }
  static void destroy(void* value) noexcept { at<T>(value)->~T(); }
};

template <class T, std::size_t Index>
inline constexpr Alternative alternative{Index, Operations<T>::copy, Operations<T>::move,
                                         Operations<T>::destroy};

template <class Result, class T, class Visitor>
Result call(Visitor& visitor, void* value) {
  return visitor(*at<T>(value));
}

template <class Union, class T>
using WithConstOf = std::conditional_t<std::is_const_v<Union>, const T, T>;

}  // namespace union_detail

template <class Union>
concept AnyTaggedUnion = requires {
  typename Union::Positions;
};

template <class T, class Union>
concept AlternativeOf = requires(typename Union::Positions* positions) {
  union_detail::position_of<T>(positions);
};

template <class T, class Union>
inline constexpr std::size_t alternative_index =
    decltype(union_detail::position_of<T>(std::declval<typename Union::Positions*>()))::value;

template <class First, class... Others>
class TaggedUnion {
 public:
  using Base = TaggedUnion;
  using Positions =
      union_detail::Positions<std::index_sequence_for<First, Others...>, First, Others...>;
  static constexpr std::size_t alternative_count = 1 + sizeof...(Others);

  TaggedUnion() : TaggedUnion(First{}) {}
  template <AlternativeOf<TaggedUnion> T>
  TaggedUnion(T value) noexcept
      : held_(&union_detail::alternative<T, alternative_index<T, TaggedUnion>>) {
    union_detail::Operations<T>::move(storage_, &value);
  }
  TaggedUnion(const TaggedUnion& other) : held_(other.held_) {
    held_->copy(storage_, other.data());
  }
  TaggedUnion(TaggedUnion&& other) noexcept : held_(other.held_) {
    held_->move(storage_, other.data());
  }
  // Taking the value first makes it safe to assign a part of the current value.
  TaggedUnion& operator=(TaggedUnion other) noexcept {
    held_->destroy(data());
    held_ = other.held_;
    held_->move(storage_, other.data());
    return *this;
  }
  ~TaggedUnion() { held_->destroy(data()); }

  std::size_t index() const noexcept { return held_->index; }

  // Replaces the value by a default T.
  template <AlternativeOf<TaggedUnion> T>
  T& emplace() noexcept {
    replace(union_detail::alternative<T, alternative_index<T, TaggedUnion>>,
            union_detail::Operations<T>::create);
    return *union_detail::at<T>(data());
  }

  // Replaces the value by a default one of the alternative `index`. Returns false, and changes
  // nothing, if there is no such alternative.
  bool emplace_at(std::size_t index) noexcept {
    return emplace_among(index, static_cast<Positions*>(nullptr));
  }

  // For get_if() and visit().
  void* data() const noexcept { return const_cast<std::byte*>(storage_); }
  template <class Union, class Visitor>
  static decltype(auto) dispatch(Visitor& visitor, Union& value) {
    using union_detail::WithConstOf;
    using Result = decltype(visitor(std::declval<WithConstOf<Union, First>&>()));
    static constexpr Result (*calls[])(Visitor&, void*) = {
        union_detail::call<Result, WithConstOf<Union, First>, Visitor>,
        union_detail::call<Result, WithConstOf<Union, Others>, Visitor>...};
    return calls[value.index()](visitor, value.data());
  }

 private:
  void replace(const union_detail::Alternative& next, void (*create)(void*)) noexcept {
    held_->destroy(data());
    held_ = &next;
    create(storage_);
  }

  template <std::size_t... Index, class... T>
  bool emplace_among(std::size_t index,
                     union_detail::Positions<std::index_sequence<Index...>, T...>*) noexcept {
    static constexpr const union_detail::Alternative* alternatives[] = {
        &union_detail::alternative<T, Index>...};
    static constexpr void (*creators[])(void*) = {union_detail::Operations<T>::create...};
    if (index >= alternative_count) return false;
    replace(*alternatives[index], creators[index]);
    return true;
  }

  const union_detail::Alternative* held_;
  alignas(First) alignas(
      Others...) std::byte storage_[std::max({sizeof(First), sizeof(Others)...})];
};

template <class T, AnyTaggedUnion Union>
bool holds_alternative(const Union& value) noexcept {
  return value.index() == alternative_index<T, Union>;
}

template <class T, AnyTaggedUnion Union>
union_detail::WithConstOf<Union, T>* get_if(Union* value) noexcept {
  if (value == nullptr || value->index() != alternative_index<T, Union>) return nullptr;
  return union_detail::at<T>(value->data());
}

template <class T, AnyTaggedUnion Union>
union_detail::WithConstOf<Union, T>& get(Union& value) noexcept {
  CANOPY_ASSERT(holds_alternative<T>(value));
  return *get_if<T>(&value);
}

template <class T, AnyTaggedUnion Union>
T&& get(Union&& value) noexcept {
  return std::move(get<T>(value));
}

template <class Visitor, AnyTaggedUnion Union>
decltype(auto) visit(Visitor&& visitor, Union& value) {
  return Union::dispatch(visitor, value);
}

}  // namespace canopy
