// The macros and helpers in which the lists of fields are written (codec_fields.hpp).
//
// Inside a list, `value` is the struct, `proto` its Protobuf message, and `codec` a Writer or a
// Reader. codec_fields.hpp undefines the macros, so it must include every header that uses them.
#pragma once

#include <algorithm>

#include "base/for_each_name.hpp"
#include "overlay.pb.h"
#include "overlay/wire/codec_state.hpp"
#include "overlay/wire/message.hpp"

// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are parts of names.

// Begins the list of a struct, whose Protobuf message has the same name.
#define FIELDS_OF(Type)                                                                    \
  overlay::Type proto_type_of(const Type&);                                                \
  template <class Codec>                                                                   \
  void fields([[maybe_unused]] Codec& codec, typename Codec::template Struct<Type>& value, \
              typename Codec::template Proto<overlay::Type>& proto)

// Lists members that are numbers, Booleans, enumerations, ids or texts. In the macros that end in
// _AS, the Protobuf field and the member have different names.
#define SCALARS(...) CANOPY_FOR_EACH_NAME(SCALAR, __VA_ARGS__)
#define SCALAR(name) SCALAR_AS(name, name)
#define SCALAR_AS(name, member)                   \
  if constexpr (Codec::writes)                    \
    proto.set_##name(codec.scalar(value.member)); \
  else                                            \
    codec.get(value.member, proto.name(), #name)

// Lists a peer or a struct that is always sent.
#define PART(name)                                 \
  if constexpr (Codec::writes)                     \
    codec.put(proto.mutable_##name(), value.name); \
  else                                             \
    codec.get_required(value.name, proto.name(), proto.has_##name(), #name)

// Lists a peer or a struct that is left out while it is empty.
#define OPTIONAL(name) OPTIONAL_AS(name, name)
#define OPTIONAL_AS(name, member)                                              \
  if constexpr (Codec::writes) {                                               \
    if (is_set(value.member)) codec.put(proto.mutable_##name(), value.member); \
  } else if (proto.has_##name())                                               \
  codec.get(value.member, proto.name(), #name)

// Lists a vector. One with more than `size_max` elements can be neither sent nor received.
#define LIST(name, size_max)                                      \
  if constexpr (Codec::writes)                                    \
    codec.put_list(proto.mutable_##name(), value.name, size_max); \
  else                                                            \
    codec.get_list(value.name, proto.name(), size_max, #name)

// NOLINTEND(bugprone-macro-parentheses)

namespace canopy::wire::detail {

// This is far above any real stream, so that receivers can add to chunk numbers without an
// overflow.
inline constexpr std::uint64_t chunk_number_max = std::uint64_t{1} << 62;
inline constexpr std::size_t subjects_bytes_max = 8192;

template <class T>
bool is_set(const T& value) {
  if constexpr (std::equality_comparable<T>)
    return value != T{};
  else
    return static_cast<bool>(value);
}
inline bool is_set(const Reach& reach) {
  return reach.members != 0 || reach.complete || !reach.unreachable.empty() || reach.more != 0;
}
inline bool is_set(const MemberChanges& all) {
  return !all.joined.empty() || !all.left.empty() || all.more_joined != 0 || all.more_left != 0;
}

// The number of messages in a batch, which is sent as the number of those before the last.
template <class Codec, class Struct, class Proto>
// A batch's count is sent as the number of messages before the last, so that a single message needs
// no field.
void count_field(Codec& /*codec*/, Struct& value, Proto& proto) {
  if constexpr (Codec::writes)
    proto.set_preceding(value.count - 1);
  else
    value.count = proto.preceding() + 1;
}

template <class Codec, class Struct, class Proto>
void chain_fields(Codec& codec, Struct& value, Proto& proto) {
  SCALAR_AS(chain_stream, chain.stream);
  SCALAR_AS(chain_index, chain.index);
  SCALAR_AS(chain_skipped, chain.skipped);
  SCALAR_AS(chain_continues, chain.continues);
}

}  // namespace canopy::wire::detail
