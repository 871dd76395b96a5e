// Lets an encoded content (overlay/wire/content.hpp) pass through the public interface without a
// copy.
//
// A large Payload made by payload_of() remembers the content that it lies in. If it is sent on with
// the same headers, content_of() returns that content. Thread-safe.
#pragma once

#include <canopy/payload.hpp>

#include "overlay/wire/content.hpp"

namespace canopy::node {

// `decoded` must have been decoded from `encoded`.
Payload payload_of(const wire::Content& decoded, const Buffer& encoded);

// Accepts any payload. The result and the errors are those of wire::encode_content().
boost::system::result<Buffer> content_of(const wire::Headers& headers, const Payload& payload,
                                         std::size_t payload_bytes_max);

}  // namespace canopy::node
