// Authenticated messages between gateways, on top of peer links. No I/O; one thread.
//
// Messages to one gateway are batched until flush(), and large batches are split into frames:
//
//   to | from | sequence | sender's clock | echo of the receiver's clock | flags | data | HMAC
//
// Delivery is in order and at most once, but a broken link loses messages. Data whose echo is
// older than five seconds is dropped, so a call that was held up, or replayed, cannot run long
// after its caller has given up. Empty frames serve as heartbeats.
//
// The echo also acknowledges frames. Batches wait while a window of bytes is unacknowledged, which
// keeps large ones from overflowing the link and the receiver's mailbox.
#pragma once

#include <deque>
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

  // Larger messages must not be posted.
  static constexpr std::size_t message_bytes_max = std::size_t{95} << 20;

  Channel(GatewayId self, std::string secret, Send send, Deliver deliver)
      : self_(self),
        secret_(std::move(secret)),
        send_(std::move(send)),
        deliver_(std::move(deliver)) {}

  // For a secret that is in a database which was away at first.
  void set_secret(std::string secret) { secret_ = std::move(secret); }

  // `listener` is called when a gateway is heard again after some of its frames were lost.
  void on_loss(std::function<void(GatewayId from)> listener) { on_loss_ = std::move(listener); }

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
  struct Batch {
    std::string bytes;
    MonoTime closed;
    std::uint64_t echo = 0;  // at that time, so that waiting counts towards the batch's age
    std::size_t sent = 0;
  };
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
    std::deque<Batch> waiting;
    std::size_t waiting_bytes = 0;
    std::deque<std::pair<MonoTime, std::size_t>> unacknowledged;  // each frame's time and size
    std::size_t unacknowledged_bytes = 0;
    std::size_t unechoed_bytes = 0;  // received since the last frame with a current echo
    bool has_loss = false;           // not yet reported
  };

  void send_batch(GatewayId id, Remote& remote, MonoTime now);
  void send_waiting(GatewayId id, Remote& remote, MonoTime now);
  void send_heartbeat(GatewayId id, Remote& remote, MonoTime now);
  void send_frame(GatewayId id, Remote& remote, MonoTime now, std::uint64_t echo,
                  std::uint8_t flags, std::string_view data);
  void deliver_batch(GatewayId from, const Buffer& batch, MonoTime sent_after);

  const GatewayId self_;
  std::string secret_;
  const Send send_;
  const Deliver deliver_;
  std::function<void(GatewayId)> on_loss_;
  std::map<GatewayId, Remote> remotes_;
  std::uint64_t rejected_ = 0;
};

}  // namespace canopy::placement
