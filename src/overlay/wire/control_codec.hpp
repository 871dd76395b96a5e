// Converts between the control socket's messages and frames. Bodies are shared, not copied.
// Functions without state.
#pragma once

#include <cstdint>

#include "overlay/wire/control_messages.hpp"
#include "overlay/wire/frame.hpp"

namespace canopy::control {

inline constexpr std::uint8_t request_kind = wire::frame_kind::first_control;
inline constexpr std::uint8_t answer_kind = wire::frame_kind::first_control + 1;

// Fails with too_large for a header that does not fit a frame, and for JSON beyond its limit.
boost::system::result<wire::EncodedFrame> encode(std::uint64_t id, RequestEnvelope request);
boost::system::result<wire::EncodedFrame> encode(std::uint64_t id, AnswerEnvelope answer,
                                                 bool more = false);

// Validates ids, keys, modes, contents and batches; the receiver checks names. A message of a
// later version decodes with WHAT_NOT_SET.
wire::Decoded<RequestEnvelope> decode_request(const wire::Frame& frame);
wire::Decoded<AnswerEnvelope> decode_answer(const wire::Frame& frame);

}  // namespace canopy::control
