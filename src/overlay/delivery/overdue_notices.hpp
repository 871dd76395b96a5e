// Reports the loss of messages that a publisher had acknowledged and was still keeping for a silent
// peer, even if the publisher has gone by the time that peer is back. No I/O.
//
// The publisher tells the table's group that the peer is overdue. Later it tells the peer itself
// that it has *settled*: everything is confirmed, or reported as dropped. The peer reports a
// possible loss if it gets the notice but no settlement. The root of the table's group and its
// neighbours are *repeaters*, which send the notice to the peer when they next hear from it. So are
// a few of the publisher's neighbours, because it may be cut off from that root.
#pragma once

#include <map>

#include "overlay/delivery/notice_repeater.hpp"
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
  std::uint64_t settle(PeerRef peer, bool has_dropped);
  // The peer has returned a notice, because it lacks the settlement.
  void settle_again(PeerRef peer);
  // Sends the notices that are due, or all of them.
  void flush(bool all = false);

  // --- At every peer ---

  // `is_direct` says that it was sent to this peer, and not to the table's group.
  void on_notice(const interest::pb::Overdue& notice, bool is_direct);
  // Makes this peer dial the publisher, which may be unable to dial it, as through a firewall.
  void open_link(PeerRef publisher) const;
  bool has_notices_to_repeat() const noexcept { return !repeater_.empty(); }
  // The peer is alive, so it is sent the notices about it.
  void on_heard(PeerRef peer);
  // A publisher that is still delivering gets more time to settle.
  void on_delivery(PeerRef publisher) {
    if (!awaited_.empty()) extend_wait(publisher);
  }
  void on_settled(PeerRef publisher, std::uint64_t number);
  // Messages that arrived until then may have been delayed.
  MonoTime late_until() const noexcept { return awaited_.empty() ? late_until_ : never; }
  void tick();

 private:
  using Mark = std::uint64_t;  // Peers are identified by their boot marks.
  struct Unsent {
    interest::pb::Overdue notice;
    MonoTime due = {};
  };
  struct Sent {
    MonoTime at = {};
    bool is_settled = false;
    bool has_dropped = false;  // A report may have been lost together with the settlement.
  };
  // A notice about this peer. It becomes a loss report unless its publisher settles in time.
  struct Awaited {
    interest::pb::Overdue notice;
    MonoTime deadline = {};
    MonoTime latest_deadline = {};  // A publisher that is only silent has time until then.
  };
  // A publisher's notices up to this number have been settled or reported.
  struct Settled {
    std::uint64_t number = 0;
    MonoTime at = {};
  };

  Mark mark_of(PeerRef peer) const;
  Duration settlement_timeout() const;
  bool is_near_root() const;
  void ask_publisher(Awaited& awaited);
  void extend_wait(PeerRef publisher);
  void stamp(Mark peer, interest::pb::Overdue& notice);
  void tell_repeaters(Mark peer, interest::pb::Overdue& notice);
  void sweep_later();

  const interest::Host& host_;
  interest::Changes& changes_;
  const interest::SendFrame send_;
  const OnLoss on_loss_;

  // As a publisher, this peer keeps these by overdue peer.
  std::map<Mark, Unsent> unsent_;
  std::map<Mark, Sent> sent_;
  std::uint64_t last_number_ = 0;
  MonoTime flush_at_ = never;

  NoticeRepeater repeater_;

  // As an overdue peer, it keeps these by publisher.
  std::map<Mark, Awaited> awaited_;
  std::map<Mark, Settled> settled_;
  MonoTime late_until_ = {};
  MonoTime sweep_at_ = never;
};

}  // namespace canopy::delivery
