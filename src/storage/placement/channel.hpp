// Authenticated messages between gateways, on top of peer links. No I/O; one thread.
//
// Messages to one gateway are batched until flush(), and large batches are split into frames:
//
//   to | from | sequence | sender's clock | echo of the receiver's clock | flags | data | HMAC
//
// Delivery is in order and at most once, but a broken link loses messages. Data whose echo is
// older than five seconds is dropped, so a call that was held up, or replayed, cannot run long
// after its caller has given up. Empty frames serve as heartbeats.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/buffer.hpp"
#include "base/codec/bytes.hpp"
#include "storage/placement/ownership.hpp"

namespace canopy::placement {

std::string with_mac(std::string_view secret, std::string bytes);
// Returns nothing unless the MAC is right.
std::optional<Buffer> without_mac(std::string_view secret, const Buffer& bytes);

class Channel {
 public:
  using Send = std::function<void(const PeerDescriptor& to, Buffer frame)>;
  // The message was sent no earlier than `sent_after`, by this gateway's clock.
  using Deliver = std::function<void(GatewayId from, const Buffer& message, MonoTime sent_after)>;

  Channel(GatewayId self, std::string secret, Send send, Deliver deliver)
      : self_(self),
        secret_(std::move(secret)),
        send_(std::move(send)),
        deliver_(std::move(deliver)) {}

  // For a secret that is in a database which was away at first.
  void set_secret(std::string secret) { secret_ = std::move(secret); }

  // Starts heartbeats. A silent gateway is forgotten a minute after the last such call.
  void watch(const GatewayAddress& gateway, MonoTime now);
  // Whether it has been heard in the last two seconds.
  bool is_reachable(GatewayId gateway, MonoTime now) const;
  std::set<GatewayId> reachable(MonoTime now) const;

  void post(GatewayId to, std::string_view message, MonoTime now);
  void flush(MonoTime now);
  // Call about ten times a second.
  void tick(MonoTime now);
  // Frames of gateways that are not watched are dropped, even if they have the secret.
  void receive(const Buffer& frame, MonoTime now);

  std::uint64_t rejected() const { return rejected_; }

 private:
  struct Remote {
    PeerDescriptor peer;
    MonoTime wanted;
    MonoTime sent;
    MonoTime reachable_until;
    std::uint64_t clock = 0;  // its latest
    std::uint64_t sequence_out = 0;
    std::uint64_t sequence_in = 0;
    queue::ByteWriter outgoing;
    std::string partial;  // the first frames of a batch
  };

  void send_batch(GatewayId id, Remote& remote, MonoTime now);
  void deliver_batch(GatewayId from, const Buffer& batch, MonoTime sent_after);

  const GatewayId self_;
  std::string secret_;
  const Send send_;
  const Deliver deliver_;
  std::map<GatewayId, Remote> remotes_;
  std::uint64_t rejected_ = 0;
};

}  // namespace canopy::placement
