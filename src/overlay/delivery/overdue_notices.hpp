// Reports the loss of messages that a publisher had acknowledged and was still keeping for a silent
// peer, even if the publisher has gone by the time that peer is back. No I/O.
//
// The publisher tells the table's group that the peer is overdue, and later tells the peer itself
// when it has *settled*: everything is confirmed, or reported as dropped. The peer reports a
// possible loss if it hears of the first but not of the second. The root of the table's group and
// its neighbours are *witnesses*, which repeat the notice when they next hear from the peer. In a
// large ring, so are a few of the publisher's neighbours.
#pragma once

#include <map>

#include "overlay/interest/changes.hpp"

namespace canopy::delivery {

class OverdueNotices {
 public:
  // Tells this peer's routes, its direct entries, or both, of a possible loss.
  using OnLoss = std::function<void(bool routes, bool direct)>;

  OverdueNotices(const interest::Host& host, interest::Changes& changes, interest::SendFrame send,
                 OnLoss on_loss)
      : host_(host), changes_(changes), send_(std::move(send)), on_loss_(std::move(on_loss)) {}

  // --- At the publisher ---

  // A copy for one of the peer's entries is being kept, or has been dropped.
  void note(PeerRef peer, bool is_route, bool is_dropped);
  // Returns what Missed::settled is to say, or 0 if no notice about the peer has been sent.
  std::uint64_t settle(PeerRef peer);
  // Sends the notices that are due, or all of them.
  void flush(bool all = false);

  // --- At every peer ---

  // `is_direct` says that it was sent to this peer, and not to the table's group.
  void on_notice(const interest::pb::Overdue& notice, bool is_direct);
  // The publisher may be unable to dial this peer, as behind a firewall.
  void open_link(PeerRef publisher) const;
  bool is_witness() const noexcept { return !witnessed_.empty(); }
  void on_heard(PeerRef peer);
  void on_delivery(PeerRef publisher) {
    if (!awaited_.empty()) extend_wait(publisher);
  }
  void on_settled(PeerRef publisher, std::uint64_t number);
  // Messages that arrived until then may have been delayed.
  MonoTime late_until() const noexcept { return awaited_.empty() ? late_until_ : never; }
  void tick();

 private:
  using Mark = std::uint64_t;
  struct Unsent {
    interest::pb::Overdue notice;
    MonoTime due = {};
    bool skips_routes = false;
  };
  struct Timed {
    interest::pb::Overdue notice;
    MonoTime at = {};
    unsigned repeats = 0;
  };

  Mark mark_of(PeerRef peer) const;
  Duration patience() const;
  bool is_near_root() const;
  void extend_wait(PeerRef publisher);
  void stamp(Mark peer, interest::pb::Overdue& notice);
  void tell_witnesses(Mark peer, interest::pb::Overdue& notice);
  void sweep_later();

  const interest::Host& host_;
  interest::Changes& changes_;
  const interest::SendFrame send_;
  const OnLoss on_loss_;

  std::map<Mark, Unsent> unsent_;  // by peer, like the next
  std::map<Mark, MonoTime> sent_at_;
  std::uint64_t last_number_ = 0;
  MonoTime flush_at_ = never;

  std::map<std::pair<Mark, Mark>, Timed> witnessed_;  // by peer and publisher
  std::map<Mark, Timed> awaited_;                     // by publisher, until their deadlines
  std::map<Mark, std::pair<std::uint64_t, MonoTime>> settled_;
  MonoTime late_until_ = {};
  MonoTime sweep_at_ = never;
};

}  // namespace canopy::delivery
