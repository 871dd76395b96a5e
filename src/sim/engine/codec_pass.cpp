#include "sim/engine/codec_pass.hpp"

#include "base/assert.hpp"
#include "overlay/wire/codec.hpp"

namespace canopy::sim {

std::optional<wire::Message> through_codec(const wire::Message& message, PeerTable& peers) {
  wire::SendDictionary numbers;
  const auto frame = wire::encode(message, peers, numbers);
  if (!frame) return std::nullopt;
  wire::ReceiveDictionary groups;
  auto decoded = wire::decode(wire::view_of(*frame), peers, groups);
  // What one version of the codec has written it can read.
  CANOPY_ASSERT(decoded.has_value() && decoded->has_value());
  // The sender's outbox, which comes next, uses fields that are not sent.
  if (auto* data = std::get_if<wire::InterestData>(&**decoded)) {
    data->key = std::get<wire::InterestData>(message).key;
    data->urgent = std::get<wire::InterestData>(message).urgent;
  }
  return std::move(**decoded);
}

}  // namespace canopy::sim
