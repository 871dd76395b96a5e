#include "node/links/fragments.hpp"

#include <algorithm>
#include <utility>

namespace canopy::net {

void Fragmenter::start(wire::EncodedFrame frame, const Id& lane) {
  rest_ = std::move(frame);
  lane_ = lane;
}

// The first fragment has the frame's prefix and header as its own header.
wire::EncodedFrame Fragmenter::next(std::size_t bytes) {
  const std::size_t head_size = std::min(rest_.head.size(), wire::max_short_header);
  const std::size_t size = head_size < rest_.head.size() ? 0 : std::min(bytes, rest_.body.size());
  wire::EncodedFrame fragment =
      wire::make_frame(wire::frame_kind::link_fragment, head_size, rest_.body.slice(0, size));
  std::copy_n(rest_.head.data(), head_size, wire::header_of(fragment));
  rest_.head.erase(0, head_size);
  const std::size_t left = rest_.body.size() - size;
  rest_.body = left == 0 ? Buffer() : rest_.body.slice(size, left);
  return fragment;
}

std::optional<std::string> Reassembler::add(
    const wire::Frame& fragment, const std::function<void(const wire::Frame&)>& deliver) {
  std::size_t left = fragment.header.size() + fragment.body.size();
  for (std::string_view bytes : {fragment.header, fragment.body.view()}) {
    while (!bytes.empty()) {
      const std::span<char> room = parser_.prepare();
      const std::size_t size = bytes.copy(room.data(), room.size());
      parser_.commit(size);
      bytes.remove_prefix(size);
      left -= size;
      const std::optional<wire::Frame> frame = parser_.next();
      if (const auto& error = parser_.error()) return error->reason;
      if (!frame) continue;
      if (left != 0 || parser_.pending() != 0) return "a fragment continues after its frame";
      if (frame->kind <= wire::frame_kind::link_fragment) return "a link frame was fragmented";
      deliver(*frame);
    }
  }
  return std::nullopt;
}

}  // namespace canopy::net
