// The receiving side of carriers (carrier.hpp). It holds a channel's frames until their loads have
// come, and passes them to the Receiver in order. If a load does not come, the channel is refused,
// and its publisher sends the messages themselves. The records of direct paths go straight to
// Scribe. Not thread-safe.
#pragma once

#include "base/fifo.hpp"
#include "overlay/channel/carrier.hpp"
#include "overlay/channel/receiver.hpp"

namespace canopy::channel {

class CarriedFrames {
 public:
  CarriedFrames(const interest::Host& host, Receiver& receiver)
      : host_(host), receiver_(receiver) {}

  // The publisher has invited this peer to its carrier, or has dismissed it.
  void join(PeerRef publisher, std::uint64_t carrier);
  void leave(PeerRef publisher, std::uint64_t carrier);
  // Returns whether the message was for this class.
  bool on_multicast(const wire::Multicast& message);
  // Takes every delivery, whether it is carried or not.
  void on_delivery(PeerRef from, const interest::pb::Delivery& delivery, const Buffer& body);
  void tick();

 private:
  // This peer's part in one carrier.
  struct Membership {
    PeerRef publisher;
    std::uint64_t carrier = 0;
    std::uint64_t next_load = 1;  // Earlier loads have arrived or are lost.
    bool missed_loads = false;    // A load has been skipped since the latest report.
    unsigned idle_ticks = 0;      // The ticks since its latest multicast.
  };
  // A load that frames may still refer to.
  struct KeptLoad {
    wire::Batch batch;
    std::uint32_t used = 0;  // The number of messages that frames have taken from it.
    unsigned age = 0;        // In ticks.
  };
  // The frames of one channel, of which the first waits for its load. There is at least one.
  struct HeldFrames {
    Fifo<std::pair<interest::pb::Delivery, Buffer>> frames;
    unsigned stalled_ticks = 0;
  };
  using SourceKey = std::pair<PeerRef, std::uint64_t>;
  using KeptLoads = std::map<SourceKey, KeptLoad>;

  // Returns false if the frame has to wait.
  bool pass(PeerRef from, const interest::pb::Delivery& delivery, const Buffer& body);
  void pass_held_frames(PeerRef publisher);
  // Counts a tick, and returns whether the frames are to be dropped.
  bool review_held(PeerRef publisher, HeldFrames& held);
  KeptLoads::iterator drop_load(KeptLoads::iterator load);
  void report(Membership& membership);
  void start_ticks();

  const interest::Host& host_;
  Receiver& receiver_;
  std::map<Id, Membership> memberships_;  // By the carrier's group.
  KeptLoads loads_;                       // By publisher and number.
  // By publisher and the channel's sender. The channels' windows bound their size.
  std::map<SourceKey, HeldFrames> held_;
  std::size_t load_bytes_ = 0;
  MonoTime tick_at_ = never;
};

}  // namespace canopy::channel
