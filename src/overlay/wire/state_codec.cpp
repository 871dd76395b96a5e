#include "overlay/wire/state_codec.hpp"

#include "base/assert.hpp"
#include "overlay/wire/codec_fields.hpp"

namespace canopy::wire {

std::string encode_state(GroupState state) {
  state.forget_publishers();
  const PeerTable nobody;
  detail::Writer writer(nobody, nullptr);
  overlay::GroupState proto;
  writer.put(&proto, state);
  CANOPY_ASSERT(!writer.error());
  return proto.SerializeAsString();
}

Decoded<GroupState> decode_state(std::string_view bytes) {
  overlay::GroupState proto;
  if (!proto.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return Malformed{errc::protocol, "it is not valid Protobuf"};
  }
  // Releases up to 0.3.0 stored no mode for async_create(group, {}, token).
  if (proto.mode() == 0) proto.set_mode(static_cast<std::uint32_t>(GroupMode::best_effort));
  PeerTable nobody;
  detail::Reader reader(nobody, nullptr, {});
  GroupState state;
  reader.get(state, proto, "state");
  if (!reader.problem().empty()) return Malformed{errc::protocol, reader.problem()};
  if (reader.is_foreign()) return Malformed{errc::protocol, "it was written by a later version"};
  return state;
}

}  // namespace canopy::wire
