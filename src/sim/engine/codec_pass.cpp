#include "sim/engine/codec_pass.hpp"

#include "base/assert.hpp"
#include "overlay/wire/codec.hpp"

namespace canopy::sim {

namespace {

// The sender's outbox, which comes after the codec here, uses fields that are not sent.
template <class Data>
void copy_outbox_fields(const wire::Message& original, wire::Message& decoded) {
  if (auto* data = get_if<Data>(&decoded)) {
    if constexpr (requires { data->key; }) data->key = get<Data>(original).key;
    data->urgent = get<Data>(original).urgent;
  }
}

}  // namespace

std::optional<wire::Message> through_codec(const wire::Message& message, PeerTable& peers) {
  wire::SendDictionary numbers;
  const auto frame = wire::encode(message, peers, numbers);
  if (!frame) return std::nullopt;
  wire::ReceiveDictionary groups;
  auto decoded = wire::decode(wire::view_of(*frame), peers, groups);
  // What one version of the codec has written it can read.
  CANOPY_ASSERT(decoded.has_value() && decoded->has_value());
  copy_outbox_fields<wire::InterestData>(message, **decoded);
  copy_outbox_fields<wire::DirectData>(message, **decoded);
  copy_outbox_fields<wire::RecoveryData>(message, **decoded);
  return std::move(**decoded);
}

}  // namespace canopy::sim
