// Maps the members of each message to the fields of its Protobuf header. One list serves both
// directions: a Writer or a Reader (codec_state.hpp) runs through it. The lists are in the headers
// below, by subject. Only the codec's own source files use this.
#pragma once

#include "overlay/wire/codec_delivery_fields.hpp"
#include "overlay/wire/codec_pastry_fields.hpp"
#include "overlay/wire/codec_tree_fields.hpp"

namespace canopy::wire::detail {

// This must follow all lists, because argument-dependent lookup does not find proto_type_of().
template <class T>
auto to_proto(Writer& writer, const T& from) {
  decltype(proto_type_of(from)) to;
  fields(writer, from, to);
  return to;
}

}  // namespace canopy::wire::detail

#undef FIELDS_OF
#undef SCALARS
#undef SCALAR
#undef SCALAR_AS
#undef PART
#undef OPTIONAL
#undef OPTIONAL_AS
#undef LIST
