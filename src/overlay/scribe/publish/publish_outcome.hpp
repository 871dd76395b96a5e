// Translates the answer that ends a publish into the outcome for its caller. Pure functions.
#pragma once

#include <canopy/error.hpp>

#include "overlay/scribe/publish/pending_publish.hpp"

namespace canopy::scribe {

// The result is errc{} for a success.
inline errc error_of(const wire::PublishAck& ack) { return static_cast<errc>(ack.error); }

// An answer that this node gives itself, in place of the root's.
inline wire::PublishAck failure_ack(errc error) { return {{}, static_cast<std::uint16_t>(error)}; }

// `error` is a local failure, which counts unless `ack` has an error of its own.
PublishOutcome outcome_of(const PendingPublish& publish, const wire::PublishAck& ack,
                          boost::system::error_code error = {});

}  // namespace canopy::scribe
