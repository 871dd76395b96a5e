#include "overlay/peer/common/shared_content.hpp"

#include <memory>

#include "overlay/peer/common/values.hpp"

namespace canopy::node {
namespace {

// Remembering a content costs an allocation, which is not worthwhile for small payloads.
constexpr std::size_t shared_content_bytes_min = 4096;

// The deleter of a payload's owner. std::get_deleter tells it from the owners of other payloads.
struct ContentOwner {
  Buffer encoded;
  void operator()(const void*) noexcept { encoded = {}; }
};

}  // namespace

Payload payload_of(const wire::Content& decoded, const Buffer& encoded) {
  if (decoded.payload.size() < shared_content_bytes_min) return to_payload(decoded.payload);
  return {std::shared_ptr<const void>(encoded.data(), ContentOwner{encoded}),
          decoded.payload.view()};
}

boost::system::result<Buffer> content_of(const wire::Headers& headers, const Payload& payload,
                                         std::size_t payload_bytes_max) {
  if (const auto* owner = std::get_deleter<ContentOwner>(payload.owner())) {
    wire::Headers original;
    const auto bytes = wire::parse_content(owner->encoded.view(), original, payload_bytes_max);
    // The application may have changed the headers, or may send only a part of the payload.
    const bool is_whole_payload =
        bytes && bytes->data() == payload.view().data() && bytes->size() == payload.size();
    if (is_whole_payload && original == headers) return owner->encoded;
  }
  return wire::encode_content(headers, payload.view(), payload_bytes_max);
}

}  // namespace canopy::node
