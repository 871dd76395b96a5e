// A shortcut of the codec for the messages that carry a publish: Publish, PublishAck, Multicast,
// LoanData and InterestData. With many groups, each carries only a few small messages, and building
// Protobuf objects for it would cost more than everything else on its way.
//
// It handles only their usual fields, and writes and accepts exactly the bytes that Protobuf would.
// For anything else, including every error, it returns nothing and has no effect, and the general
// codec takes over.
#pragma once

#include <optional>

#include "overlay/wire/codec.hpp"

namespace canopy::wire {

// Without a dictionary, group ids are whole.
std::optional<EncodedFrame> encode_plain(const Message& message, const PeerTable& peers,
                                         SendDictionary* groups, std::size_t max_frame);

std::optional<Message> decode_plain(const Frame& frame, const PeerTable& peers,
                                    ReceiveDictionary& groups);

}  // namespace canopy::wire
