// The bodies of durable publishes that this node has stored as a gateway, until their multicast.
//
// The gateway is then their *log gateway*, and no body crosses a link to it again. The publisher
// sends it a Publish without a body, which it completes and passes to the root. The root sends it
// the multicast without a body too. All decisions stay with the publisher and the root, and a retry
// carries its body. No I/O and no clock. Not thread-safe.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include "base/boot_mark.hpp"
#include "base/time.hpp"
#include "overlay/wire/batch.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::scribe {

// Whether the peer is the log gateway that a message names by its boot mark. 0 names none.
inline bool is_holder(const PeerDescriptor& peer, std::uint64_t log_gateway) {
  return log_gateway != 0 && boot_mark(peer.id, peer.incarnation) == log_gateway;
}

// Returns a Publish or Multicast as it is sent to its log gateway.
template <class Batched>
Batched without_body(Batched message) {
  message.omitted = message.count;
  message.count = 1;
  message.body = {};
  return message;
}

class KeptBodies {
 public:
  static constexpr Duration lifetime = std::chrono::seconds(60);
  // After waiting this long at its publisher, or at its root, a publish relies on no log gateway.
  static constexpr Duration wait_max = lifetime / 3;

  explicit KeptBodies(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  // `last` names the batch's last message. Returns false if there is no room, and from then on
  // until half is free, because each change of path makes a publisher pause.
  bool keep(const Id& group, const wire::MessageId& last, wire::Batch batch, MonoTime now);
  // Undoes without_body(). Returns false if the body is not here.
  template <class Batched>
  bool restore(Batched& message) const {
    std::optional<Buffer> body = find(message.group, message.id, message.omitted);
    if (!body) return false;
    message.body = std::move(*body);
    message.count = message.omitted;
    message.omitted = 0;
    return true;
  }
  // Forgets the batch that ends with this message.
  void release(const Id& group, const wire::MessageId& last);

  void tick(MonoTime now);
  MonoTime next_deadline() const { return sweep_at_; }

 private:
  using Stream = std::tuple<Id, Id, std::uint64_t>;  // group, publisher, incarnation
  using Key = std::pair<Stream, std::uint64_t>;  // The number is the sequence of the last message.
  struct Kept {
    wire::Batch batch;
    MonoTime expires;
  };

  static Key key_of(const Id& group, const wire::MessageId& id) {
    return {{group, id.publisher, id.incarnation}, id.sequence};
  }
  std::optional<Buffer> find(const Id& group, const wire::MessageId& last,
                             std::uint32_t count) const;

  std::size_t bytes_max_;
  std::map<Key, Kept> kept_;
  std::size_t bytes_ = 0;
  MonoTime sweep_at_ = never;
  bool full_ = false;
};

}  // namespace canopy::scribe
