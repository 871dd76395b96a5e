// The form in which a dead-letter queue gets a delivery: as the subscriber would have got it, or as
// an envelope if no queue can hold that form.
#pragma once

#include "storage/topic/state/topic.hpp"

namespace canopy::topic {

// Whether the delivery is raw, and the rules of queues forbid its body or its attributes.
bool needs_envelope(const Topic& topic, const Delivery& delivery);

// Turns a raw delivery into an envelope. A standard topic needs the signing key for that. Throws
// std::runtime_error if it cannot be signed.
void put_in_envelope(const Topic& topic, const Subscription& subscription, Delivery& delivery);

}  // namespace canopy::topic
