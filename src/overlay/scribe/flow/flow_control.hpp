// Credit for multicast trees: limits the bytes that a group has in flight below its root.
//
// After each stretch of multicasts the root sends a *mark* (CreditRequest), which follows them down
// the tree. A node returns a mark (Credit) once its children have returned it and its own
// subscribers have room. The root admits no publish while a window of bytes is unreturned.
//
// Credit is therefore end to end. A forwarder never queues or stops reading, so groups that cross
// the same links cannot deadlock, and a consumer's overshoot is one window at any depth. Marks are
// cumulative and are repeated, so a lost message or a changed edge needs no resynchronisation.
//
// Groups also share links. On a link that other groups have *backlogged*, a group gets its first
// mark early, and a forwarder sends its window upwards without being asked. A root admits only
// small publishes while such a link is full.
//
// A waiting node answers the repeats, which tells its parent that the delay lies further down. A
// child that neither answers nor drains its link at the minimum rate is lagging: nobody waits for
// it, and it loses what its link cannot hold. If most children are slow together, they are waited
// for as long as their links move. A child whose subscribers all drop lags as soon as it is late
// (../common/receiver_pace.hpp). An idle group has no state. Not thread-safe.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "overlay/scribe/common/receiver_pace.hpp"
#include "overlay/scribe/flow/credit_window.hpp"
#include "overlay/scribe/flow/intake_meter.hpp"
#include "overlay/scribe/state/group_table.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::scribe {

// What a Publish or Multicast takes from a window, including the overhead of queueing it.
template <class Batched>
std::size_t credit_cost(const Batched& batch) noexcept {
  constexpr std::size_t overhead = 384;
  return wire::flow_bytes(batch.body.size(), batch.count) + overhead;
}

// Returns zero for a short round trip, because the usual waits already cover that.
inline Duration if_distant(Duration round_trip) noexcept {
  return round_trip < wire::distant_round_trip ? Duration::zero() : round_trip;
}

// The part of a distant window that may wait in the sender's own queues.
inline std::size_t link_queue_max(const Config& config, std::size_t in_flight) noexcept {
  return config.window_min + in_flight / 3;
}

class FlowControl {
 public:
  FlowControl(Environment& core, GroupTable& table) : core_(core), table_(table) {}

  // --- At the root ---

  // Whether the root may admit the publish now. A refusal may send a mark.
  bool has_credit(const Group& group, const wire::Publish& publish);
  // The longest round trip to a child.
  Duration distance_of(const Group& group) const;
  // The bytes before the unreturned marks.
  std::size_t in_flight(const Id& id) const;
  // Called after the message has been sent to the children.
  void charge(Group& group, const wire::Multicast& message);
  // Sends a mark behind all multicasts so far, and returns its number.
  std::uint64_t mark(Group& group, const Id& id);
  bool has_returned(const Id& id, std::uint64_t mark) const;
  // Stops admitting publishes, and sends a last mark. The caller resets RootOrders::draining.
  void drain(Group& group, const Id& id);
  // Whether every child that is not lagging has everything that was sent before drain().
  bool is_drained(const Id& id) const;
  // The groups that have flow control state at this node.
  std::vector<Id> busy_groups() const;

  // --- At every tree node ---

  // Sends a best-effort multicast, unless the child is not waited for and its link is congested.
  void forward(const Group& group, PeerRef child, const wire::Multicast& message);
  // Called after a multicast of any mode, or a chunk, has been sent to the peer.
  void watch_link(const Group& group, const Id& id, PeerRef child);
  // Whether credit currently protects this child from being overrun.
  bool is_paced(const Id& id, PeerRef child) const;
  // Whether a message for the child has been dropped, and the child has not been told yet.
  bool is_dropping(const Id& id, PeerRef child) const;
  bool is_lagging(const Id& id, PeerRef child) const;
  // A child that receives below the minimum rate counts too, even if it is still waited for.
  bool has_lagging_child(const Id& id) const;

  // Called for each multicast or chunk that arrives.
  void on_data(PeerRef from, const Id& id, std::size_t bytes);
  // See IntakeMeter::turn_time().
  Duration turn_time() const {
    return intake_ ? intake_->turn_time(core_.now()) : Duration::zero();
  }
  void on_request(PeerRef from, const wire::CreditRequest& request);
  void on_credit(PeerRef from, const wire::Credit& credit);
  // Called when Group::wants_pause() may have changed.
  void room_changed(const Id& id);

  std::vector<SlowConsumer> slow_consumers(const Id& id) const;

  void tick();
  MonoTime next_deadline() const { return review_at_; }

 private:
  // Each node numbers its marks itself. A forwarder creates one for each mark of its parent.
  struct Mark {
    std::uint64_t number = 0;
    PeerRef parent = {};  // It is empty if the mark began at this node.
    std::uint64_t parent_number = 0;
    std::size_t bytes = 0;  // At the root, this is the size of the stretch that the mark ends.
    MonoTime sent_at{};
    std::uint64_t returned_before = 0;  // The value of Stream::returned_bytes when it was sent.
  };

  // Whether this node waits for a child's credit. Only set_pace() changes it.
  enum class Pace : std::uint8_t {
    // A mark is returned only after this child has returned it.
    awaited,
    // The child was silent or congested, and is not waited for until it has recovered.
    lagging,
    // The child lags because it was late while all of its subscribers had the policy `drop`. It is
    // also waited for again as soon as it has a subscriber with another policy.
    passed_over,
  };

  struct ChildCredit {
    bool is_lagging() const noexcept { return pace != Pace::awaited; }
    bool owes_mark() const noexcept { return returned < sent; }

    // The numbers of the latest marks that the child was sent, and has returned.
    std::uint64_t sent = 0;
    std::uint64_t returned = 0;
    std::size_t window = 0;    // Its subtree's limit, or 0 until the child has answered.
    MonoTime asked_at{};       // The next repeat of the request counts from this time.
    MonoTime waiting_since{};  // Its silence counts from this time.
    MonoTime behind_at{};      // It was last silent, late or congested at this time.
    MonoTime recovered_at = MonoTime::min();
    Pace pace = Pace::awaited;
    bool slow = false;  // It has received below the minimum rate, and has not been faster since.
    std::uint64_t delivered = 0;  // The latest reading of wire::LinkProgress::delivered.
    MonoTime advanced_at{};       // `returned` last grew at this time.
    MonoTime moved_at{};          // It was last seen to receive anything at this time, while slow.
    MonoTime excused_at{};        // It was last slow through no fault of its own at this time.
    DelayProbe probe;             // This times its marks.
    // The newest dropped message. It is sent once the link has room, to reveal the loss.
    std::optional<wire::Multicast> dropped;
  };

  // The state of one busy group.
  struct Stream {
    std::vector<Mark> marks;  // These are unreturned. The oldest comes first.
    std::map<PeerRef, ChildCredit> children;
    MonoTime active_at{};
    MonoTime answered_at{};                 // The parent last got an answer at this time.
    MonoTime offered_at = MonoTime::min();  // It last got a window without asking at this time.
    // The rest matters mainly at the root.
    std::size_t in_flight = 0;  // The sum of the marks' bytes.
    CreditWindow window;
    std::uint64_t returned_bytes = 0;
    Duration distance{};  // The latest result of distance_of().
    bool ordered = false;
  };

  // The latest sign that a child's link is healthy. All groups share it, because their messages
  // queue behind each other on the link.
  struct LinkProgress {
    MonoTime at{};
    std::uint64_t bytes_sent = 0;  // The next FlowOptions::min_bytes count from this reading.
  };

  Stream& activate(const Group& group, const Id& id);
  bool waits_for_link(const Group& group, const wire::Publish& publish) const;
  void offer_window(const Group& group, const Id& id, Stream& stream);
  void add_mark(const Group& group, const Id& id, Stream& stream, Mark mark);
  void release(const Group& group, const Id& id, Stream& stream);
  void return_marks(const Id& id, Stream& stream, std::size_t count);
  void send_credit(PeerRef parent, const Id& id, std::uint64_t mark, std::size_t window);
  std::size_t window_limit(const Stream& stream) const;
  bool is_congested(PeerRef child, bool paced) const;
  MonoTime progress_of(PeerRef child);
  bool review(const Id& id, Stream& stream);
  void review_child(const Group& group, const Id& id, PeerRef peer, ChildCredit& child,
                    bool bottleneck);
  void pass_over_late_children(const Group& group, Stream& stream);
  void watch_slow_child(PeerRef peer, ChildCredit& child);
  bool is_moving(const ChildCredit& child) const;
  bool is_bottleneck(const Group& group, const Id& id, const Stream& stream) const;
  bool has_recovered(const Group& group, PeerRef peer, const ChildCredit& child) const;
  void set_pace(const Group& group, PeerRef peer, ChildCredit& child, Pace pace);
  const ChildCredit* find(const Id& id, PeerRef child) const;
  Duration review_interval() const { return core_.config.flow.period / 20; }

  Environment& core_;
  GroupTable& table_;
  std::map<Id, Stream> streams_;
  std::map<PeerRef, LinkProgress> links_;
  std::vector<PeerRef> backlogged_;  // Several groups have queued much for these children.
  std::unique_ptr<IntakeMeter>
      intake_;  // It is created when data first comes from another machine.
  std::uint64_t last_mark_ = 0;
  MonoTime review_at_ = never;
};

}  // namespace canopy::scribe
