// The receiving side of carriers (carrier.hpp). It holds a channel's frames until their loads have
// come, and passes them to the Receiver in order. If a load does not come, the channel is refused,
// and its publisher sends the messages themselves. The records of loans go straight to Scribe.
#pragma once

#include "base/fifo.hpp"
#include "overlay/channel/carrier.hpp"
#include "overlay/channel/receiver.hpp"

namespace canopy::channel {

class CarriedFrames {
 public:
  CarriedFrames(const interest::Host& host, Receiver& receiver)
      : host_(host), receiver_(receiver) {}

  void join(PeerRef publisher, std::uint64_t carrier);
  void leave(PeerRef publisher, std::uint64_t carrier);
  // Returns whether the message was for this class.
  bool on_multicast(const wire::Multicast& message);
  // Takes every delivery, whether it is carried or not.
  void on_delivery(PeerRef from, const interest::pb::Delivery& delivery, const Buffer& body);
  void tick();

 private:
  struct Membership {
    PeerRef publisher;
    std::uint64_t carrier = 0;
    std::uint64_t next_load = 1;
    bool missed_loads = false;
    unsigned idle_ticks = 0;
  };
  struct KeptLoad {
    wire::Batch batch;
    std::uint32_t used = 0;  // messages
    unsigned age = 0;        // in ticks
  };
  struct HeldFrames {
    Fifo<std::pair<interest::pb::Delivery, Buffer>> frames;
    unsigned stalled_ticks = 0;
  };
  using SourceKey = std::pair<PeerRef, std::uint64_t>;

  // Returns false if the frame has to wait.
  bool pass(PeerRef from, const interest::pb::Delivery& delivery, const Buffer& body);
  bool has_stalled(PeerRef publisher, HeldFrames& held);
  void report(Membership& membership);
  void start_ticks();

  const interest::Host& host_;
  Receiver& receiver_;
  std::map<Id, Membership> memberships_;
  std::map<SourceKey, KeptLoad> loads_;   // by publisher and number
  std::map<SourceKey, HeldFrames> held_;  // by publisher and sender; their windows bound them
  std::size_t load_bytes_ = 0;
  MonoTime tick_at_ = never;
};

}  // namespace canopy::channel
