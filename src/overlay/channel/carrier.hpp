// Lets the receivers of a crowded peer share its sending, whatever names they want.
//
// The carrier is an internal group whose name is chosen so that this peer is its root, and its
// relay plan starts here. It multicasts loads (loads.hpp) to the peers that want a fair part of
// them. Channels and direct paths stay in charge of order, receipts and retries. carried_frames.hpp
// is the receiving side, and ../README.md has the rules. Not thread-safe.
#pragma once

#include <deque>
#include <map>

#include "overlay/channel/loads.hpp"
#include "overlay/interest/host.hpp"
#include "overlay/scribe/common/path_carrier.hpp"
#include "overlay/scribe/common/recent_bytes.hpp"

namespace canopy::channel {

// A carrier stops after this many heartbeats without a message.
inline constexpr int carrier_lifetime = 10;
inline constexpr int carrier_reviews_per_heartbeat = 4;

class Carrier final : public scribe::PathCarrier {
 public:
  explicit Carrier(const interest::Host& host) : host_(host) {}

  bool is_active() const override { return phase_ == Phase::forming || phase_ == Phase::running; }
  bool is_backlogged() const override { return unadmitted_bytes_ > host_.config.window_min; }
  bool takes(std::span<const PeerRef> peers, std::size_t bytes) override;
  std::uint64_t add_record(std::string_view record, std::string_view body) override;
  bool will_bring(PeerRef peer, std::uint64_t load) const override;
  bool paces(PeerRef peer) const override;

  // --- For channels ---
  LoadPlace add(const wire::NamedEntry& entry);
  // Whether the peer is among the receivers of the load.
  bool reaches(PeerRef peer, std::uint64_t load = UINT64_MAX) const;
  bool has_left(std::uint64_t load) const noexcept { return load <= sent_up_to_; }
  std::uint64_t next_load() const noexcept { return writer_.sealed_up_to() + 1; }
  void set_oldest_load(std::uint64_t load) noexcept { writer_.set_oldest(load); }

  // Another peer has invited this one to its own carrier.
  void on_invitation(PeerRef from, std::uint64_t rate);
  void on_report(PeerRef from, const interest::pb::Frame& frame);
  // The peer may have dropped out. It gets direct copies until it has joined again.
  void doubt(PeerRef peer);
  void exclude(PeerRef peer) override;
  // Multicasts the loads that are due. Returns whether there were any.
  bool flush();
  // Whether its members have reported all loads that have messages.
  bool is_drained() const;
  // Ends the carrier for good, because this peer departs.
  void close();

  std::uint64_t carried() const noexcept { return carried_; }

 private:
  enum class Phase : std::uint8_t {
    idle,     // There is no carrier, but the traffic is being measured.
    forming,  // Loads wait until the invited peers have joined.
    running,  // Loads are multicast as soon as they are sealed.
    closed    // This peer departs, and starts no other carrier.
  };
  enum class Standing : std::uint8_t {
    outside,  // The peer gets direct copies.
    invited,  // It is to join, and has not reported since the invitation or doubt().
    member    // It has reported that it has joined.
  };

  // A peer that has lately had messages from this one.
  struct Recipient {
    scribe::RecentBytes wanted;
    Standing standing = Standing::outside;
    std::optional<std::uint64_t> first_load;  // The loads from this one on reach it.
    // It has reported that earlier loads have arrived or are lost. It is 0 before any report.
    std::uint64_t next_load = 0;
    int quiet_reviews = 0;  // The reviews since `next_load` last grew.
    bool missed_loads = false;
  };

  // What another peer has to send on its own carrier, in bytes per second.
  struct OtherRate {
    std::uint64_t rate = 0;
    MonoTime expires_at = {};
  };

  struct SentLoad {
    std::uint64_t number = 0;
    std::size_t bytes = 0;
    MonoTime at = {};
  };

  bool is_worthwhile(std::size_t bytes) const;
  void start();
  void limit_wait_for_members();
  void stop();
  void give_way();
  void invite(PeerRef peer, Recipient& recipient);
  void dismiss(PeerRef peer, Recipient& recipient) const;
  void note_added(std::uint64_t load);
  Duration load_delay() const;
  void review();
  void review_members();
  std::optional<double> sparse_fan_out() const;
  bool would_overload() const;
  bool is_wasteful() const;
  void send_invitation(PeerRef peer) const;

  const interest::Host& host_;
  Phase phase_ = Phase::idle;
  std::uint64_t id_ = 0;
  std::map<PeerRef, Recipient> recipients_;
  std::map<PeerRef, OtherRate> other_rates_;
  std::size_t members_ = 0;           // This includes invited peers, and may lag until a review.
  scribe::RecentBytes offered_;       // The messages given to takes(), each counted once.
  scribe::RecentBytes copies_;        // The same messages, counted once for each receiver.
  scribe::RecentBytes small_copies_;  // The small ones among those, with their frames' overhead.
  scribe::RecentBytes delivered_;     // The loads that a member has reported.
  std::deque<SentLoad> unreported_;   // No member has reported these loads yet.
  LoadWriter writer_;
  std::uint64_t used_up_to_ = 0;  // The latest load with a message.
  std::uint64_t sent_up_to_ = 0;
  std::size_t unadmitted_bytes_ = 0;  // The size of the loads that wait for the group's window.
  MonoTime seal_at_ = never;
  MonoTime review_at_ = never;
  MonoTime barred_until_ = MonoTime::min();  // After give_way(), no carrier starts before this.
  Duration bar_ = {};                        // The length of that wait, before jitter.
  MonoTime forming_since_{};
  MonoTime starts_by_ = never;  // The phase `forming` ends then at the latest.
  int reviews_ = 0;             // The reviews in the current heartbeat.
  int idle_reviews_ = 0;
  int wasteful_reviews_ = 0;
  std::uint64_t carried_ = 0;
};

}  // namespace canopy::channel
