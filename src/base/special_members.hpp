// Moves the constructors, assignments and destructor of a large variant out of line. Inline, they
// instantiate thousands of templates in every translation unit: constructing the alternative N
// alone takes N of them.
#pragma once

#include <cstddef>
#include <memory>
#include <type_traits>
#include <utility>
#include <variant>

namespace canopy {

// The index of T among the alternatives, or their number if it is none of them.
template <class T, class... All>
constexpr std::size_t alternative_index(const std::variant<All...>* /*of*/) noexcept {
  constexpr bool is_same[] = {std::is_same_v<T, All>..., true};
  std::size_t index = 0;
  while (!is_same[index]) ++index;
  return index;
}

template <class T, class Variant>
concept AlternativeOf = alternative_index<T>(static_cast<const Variant*>(nullptr))
< std::variant_size_v<Variant>;

// Moves from `value`, which must point to the alternative with this index.
template <class... All>
void move_alternative(std::variant<All...>& to, std::size_t index, void* value) {
  static constexpr void (*moves[])(std::variant<All...>&,
                                   void*) = {[](std::variant<All...>& target, void* source) {
    target.template emplace<All>(std::move(*static_cast<All*>(source)));
  }...};
  moves[index](to, value);
}

template <class... All>
void copy_alternative(std::variant<All...>& to, const std::variant<All...>& from) {
  std::visit([&]<class T>(const T& value) { to.template emplace<T>(T(value)); }, from);
}

}  // namespace canopy

// NOLINTBEGIN(bugprone-macro-parentheses): the argument is a type.

// Use it in the definition of a class that derives from std::variant.
#define CANOPY_DECLARE_SPECIAL_MEMBERS(Type)                                                  \
  template <AlternativeOf<variant> T>                                                         \
  Type(T value) : Type(alternative_index<T>(static_cast<const variant*>(nullptr)), &value) {} \
  Type(std::size_t index, void* moved);                                                       \
  Type();                                                                                     \
  Type(const Type&);                                                                          \
  Type(Type&&) noexcept;                                                                      \
  Type& operator=(const Type&);                                                               \
  Type& operator=(Type&&) noexcept;                                                           \
  ~Type()

// Use it in one source file, within the type's namespace.
#define CANOPY_DEFINE_SPECIAL_MEMBERS(Type)                                             \
  Type::Type(std::size_t index, void* moved) { move_alternative(*this, index, moved); } \
  Type::Type() = default;                                                               \
  Type::Type(const Type& other) : variant() { copy_alternative(*this, other); }         \
  Type::Type(Type&&) noexcept = default;                                                \
  Type& Type::operator=(const Type& other) { return *this = Type(other); }              \
  Type& Type::operator=(Type&& other) noexcept {                                        \
    if (this != &other) {                                                               \
      Type taken(std::move(other)); /* it may be a part of this one */                  \
      std::destroy_at(this);                                                            \
      std::construct_at(this, std::move(taken));                                        \
    }                                                                                   \
    return *this;                                                                       \
  }                                                                                     \
  Type::~Type() = default

// NOLINTEND(bugprone-macro-parentheses)
