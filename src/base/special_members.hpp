// Moves a type's constructors, assignments and destructor out of line. Those of a large variant
// instantiate thousands of templates, and inline they do so in every translation unit.
#pragma once

// NOLINTBEGIN(bugprone-macro-parentheses): the argument is a type.

// Use it in the class definition.
#define CANOPY_DECLARE_SPECIAL_MEMBERS(Type) \
  Type();                                    \
  Type(const Type&);                         \
  Type(Type&&) noexcept;                     \
  Type& operator=(const Type&);              \
  Type& operator=(Type&&) noexcept;          \
  ~Type()

// Use it in one source file, within the type's namespace.
#define CANOPY_DEFINE_SPECIAL_MEMBERS(Type)         \
  Type::Type() = default;                           \
  Type::Type(const Type&) = default;                \
  Type::Type(Type&&) noexcept = default;            \
  Type& Type::operator=(const Type&) = default;     \
  Type& Type::operator=(Type&&) noexcept = default; \
  Type::~Type() = default

// NOLINTEND(bugprone-macro-parentheses)
