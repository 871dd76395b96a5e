// The sending side of channels: streams of messages from this peer to entries of another peer.
// receiver.hpp is the receiving side, and ../README.md explains the protocol.
//
// A message stays here until its peer has confirmed it. That peer takes a prefix of the stream: it
// refuses a message that has no room, and everything after it or after a lost frame. The channel
// then starts a new attempt, so nothing arrives twice unless a peer stops answering.
//
// Many messages for a route are one *run* (PendingBatch::Run). It is one copy in the stream, and
// has a frame of its own, whose body all routes share.
//
// A peer that does not answer passes through the stages of scribe::ReceiverHealth. It is first
// *overdue*: publishes stop waiting for it, and its copies are kept. Once it is *silent*, work that
// may run twice goes to other members. After the retention time it is *down*, and the kept copies
// are dropped. Any receipt makes it an answering peer again.
//
// A route whose subscribers all drop is *passed over* while its peer is late
// (scribe/common/receiver_pace.hpp). Its copies are kept too, and it loses those beyond a limit.
//
// Not thread-safe.
#pragma once

#include <algorithm>
#include <deque>

#include "base/fifo.hpp"
#include "base/transfer_window.hpp"
#include "overlay/channel/carrier.hpp"
#include "overlay/channel/pending_batch.hpp"
#include "overlay/channel/unreported_losses.hpp"
#include "overlay/interest/table.hpp"
#include "overlay/scribe/common/receiver_health.hpp"
#include "overlay/scribe/common/receiver_pace.hpp"

namespace canopy::channel {

class Sender {
  struct Channel;
  struct Remote;
  static constexpr std::size_t window_min = std::size_t{1} << 20;
  static constexpr std::size_t window_max = std::size_t{16} << 20;
  static constexpr Duration check_interval = std::chrono::milliseconds(25);

 public:
  struct Destination;

  // One copy of a message or of a run, for one destination.
  struct Copy {
    // This is null if the copy has been returned to the owner while it was in flight. It then only
    // holds its place in the stream.
    PendingBatch* pending = nullptr;
    std::uint32_t item = 0;  // The first of its `count` items.
    std::uint32_t count = 1;
    PendingBatch::Run* run = nullptr;  // Only a route gets runs. It is valid while `pending` is.
    bool in_doubt = false;             // It was sent and then given up, so it may have arrived.
    bool owed = false;                 // Its queue group had a member for it.
    bool kept = false;                 // Its publish has stopped waiting for it.
    Destination* destination = nullptr;
    LoadPlace place = {};
    std::size_t size = 0;

    // Makes the publish wait for this copy.
    void await() const noexcept { ++(run ? run->copies : pending->items[item].copies); }
    // Ends that wait.
    void finish(errc error, bool wanted) const {
      run ? pending->finish(*run, error, wanted) : pending->finish(item, error, wanted);
    }
    const wire::NamedEntry& entry() const { return pending->items[item].entry; }
    // Only a pattern's route gets the stamp, because other destinations have one subscriber each.
    std::string_view stamp() const;
    // A copy with a key must go to the queue member that its key selects.
    bool has_key() const { return entry().number != 0; }
    // The bytes that the copy takes of its channel's window. A carried copy takes less, because a
    // relay plan holds more data than a link does.
    std::size_t cost() const noexcept { return place.load == 0 ? size : size / 4; }
  };

  // What this peer knows of one queue member, direct subscription or route.
  struct alignas(64) Destination {
    // Whether another destination could take its messages.
    enum class Work : std::uint8_t {
      none,          // It is in no queue group, so its copies are for it alone.
      at_most_once,  // A job that it may have received must not go to a second member.
      repeatable,    // Its jobs may go to a second member, even if they have been sent.
    };
    // What the latest receipt has said of it. Only Sender::update() changes this.
    enum class State : std::uint8_t {
      active,   // It takes as many messages as it has room for.
      lagging,  // It takes messages only by dropping others, so it is the last choice for a job.
      gone,     // It has left, and gets no new copies. It may return under the same id.
    };

    Remote& receiver;
    std::uint64_t member = 0;
    std::size_t room = 0;  // The limit for `charged`, in messages.
    Work work = Work::none;
    State state = State::active;
    bool shared = false;  // It uses the shared channels, instead of one of its own.
    bool route = false;
    bool drops = false;  // It is a route whose subscribers all have the flow policy `drop`.
    // This is set only while a receipt is being handled. The copies that the receipt confirms came
    // after the destination had left.
    bool discards = false;
    bool has_turn = false;  // It is in Channel::turns.
    unsigned idle_ticks = 0;
    std::size_t unconfirmed = 0;  // The number of its copies, whether they have been sent or not.
    std::size_t bytes = 0;        // The size of those copies.
    // The number of its copies that are in flight, or that the common channel has admitted.
    std::size_t charged = 0;
    UnreportedLosses losses = {};
    std::string queue = {};
    Fifo<Copy> waiting = {};  // The common channel has not admitted these copies yet.

    PeerRef peer() const noexcept { return receiver.peer; }
    bool is_worker() const noexcept { return work != Work::none; }
    bool repeats() const noexcept { return work == Work::repeatable; }
    bool is_lagging() const noexcept { return state == State::lagging; }
    bool is_gone() const noexcept { return state == State::gone; }
    bool is_suspected() const noexcept { return receiver.health.is_suspected(); }
    bool is_overdue() const noexcept { return receiver.health.is_overdue(); }
    // Only a receipt tells the flow policy.
    bool may_drop() const noexcept { return drops || !receiver.has_answered; }
    bool is_passed_over() const noexcept { return drops && receiver.late; }
    // The owner must add no copies for a destination that is down.
    bool is_down() const noexcept {
      return receiver.health.is_down() || (repeats() && receiver.health.is_silent());
    }
    bool may_return() const noexcept { return !receiver.health.is_down() && !is_gone(); }
    bool is_remote() const noexcept { return receiver.remote; }
    bool is_distant() const noexcept { return receiver.distant; }
    bool has_room() const noexcept { return unconfirmed < room && !is_suspected(); }
  };

  // Learns what becomes of each copy. Its functions may call add() and destination_of().
  class Owner {
   public:
    virtual void on_confirmed(const Copy& copy) = 0;
    // These copies will not reach their destinations, or might find room sooner elsewhere. They are
    // in order.
    virtual void on_returned(std::vector<Copy> copies) = 0;
    // Whether there is room to keep copies for overdue peers.
    virtual bool may_keep() const = 0;
    // The publish is to stop waiting for the copy. This function must not call add().
    virtual void on_kept(const Copy& copy) = 0;
    // The peer has no kept copies left. Returns Missed::settled, whose frame may also report drops.
    virtual std::uint64_t on_settled(PeerRef peer, bool has_dropped) = 0;

   protected:
    ~Owner() = default;
  };

  // `send` must not call back.
  Sender(const interest::Host& host, const interest::Table& table, Owner& owner,
         interest::SendFrame send)
      : host_(host), table_(table), owner_(owner), send_(std::move(send)) {}

  // The result is valid until the next tick, and for as long as it has copies.
  Destination& destination_of(const interest::Entry& filter);
  // Queues the copy. Nothing is sent before flush().
  void add(Destination& destination, Copy copy);
  void flush();
  Carrier& carrier() noexcept { return carrier_; }
  const Carrier& carrier() const noexcept { return carrier_; }

  bool is_window_open(const Destination& destination) const noexcept {
    return destination.bytes < within_budget(destination.receiver.window);
  }
  // Whether a destination that is passed over has no room for another copy.
  bool is_overrun(const Destination& destination) const;
  bool has_copies(PeerRef peer, std::uint64_t member) const;
  // The bytes of all unconfirmed copies.
  std::size_t backlog() const noexcept { return bytes_; }
  bool is_machine_local() const noexcept { return !has_used_network_ && !receivers_.empty(); }
  std::size_t destinations() const noexcept { return destinations_.size(); }

  // Both record a dropped copy. The destination is told when its peer answers.
  static void note_loss(Destination& destination, const Copy& copy);
  static void note_overrun(Destination& destination, const Copy& copy);
  // The owner keeps a copy for the destination outside the channels.
  static void note_kept(Destination& destination) {
    destination.receiver.require_report(DueReport::settlement);
  }
  // Counts messages, once for each destination.
  std::size_t kept_copies() const;
  // Visits the queue members' copies that may go to another member, in order, until `visit` returns
  // true. It considers only publishes with a sender.
  bool find_movable_job(const std::function<bool(const Copy&)>& visit) const;
  void tell(PeerRef peer, const interest::pb::Frame& frame) { send_(peer, frame, {}); }

  void on_receipt(PeerRef from, const interest::pb::Receipt& receipt);
  void unreachable(PeerRef peer);
  // Forgets everything, and returns the copies without their destinations.
  std::vector<Copy> clear();
  // Returns whether it has reviewed the destinations.
  bool tick();

 private:
  using Stage = scribe::ReceiverHealth::Stage;

  // One numbered stream to a peer. Its copies are numbered from 0 in each attempt.
  struct Channel {
    Remote& receiver;
    bool shared = false;
    std::uint64_t id = 0;  // The sender of a shared channel, or else the member.
    std::uint64_t attempt = 0;
    std::uint64_t oldest = 0;      // The number of copies.front().
    std::deque<Copy> copies = {};  // The first `sent` of them are in flight.
    std::size_t sent = 0;
    std::size_t bytes = 0;       // The cost of all `copies`.
    std::size_t sent_bytes = 0;  // The cost of those in flight.
    TransferWindow window{window_min, window_max};
    // The frames in flight, each with the number that follows its last copy.
    Fifo<std::pair<std::uint64_t, TransferWindow::Mark>> frames = {};
    scribe::DelayProbe delay = {};
    Fifo<Destination*> turns = {};  // Only the common channel has any.
    unsigned quiet_ticks = 0;       // The ticks with copies since its latest receipt.
    unsigned idle_ticks = 0;
    bool due = false;      // It is in due_.
    bool blocked = false;  // It is in Remote::blocked.

    // The common channel has the publishes without a sender. Its destinations take turns instead of
    // keeping one order.
    bool is_common() const noexcept { return shared && id == 0; }
  };

  // What a peer must be told when it answers. Each value includes the one before it.
  // Remote::require_report() raises it, and settle() lowers it.
  enum class DueReport : std::uint8_t {
    nothing,
    settlement,  // Copies have been kept or dropped. The peer is told once no kept ones are left.
    losses,      // Some of its destinations may also have unreported losses.
  };

  // A peer with destinations. It may be this peer itself.
  struct Remote {
    PeerRef peer;
    // The key is Channel::shared and Channel::id.
    std::map<std::pair<bool, std::uint64_t>, Channel> channels = {};
    std::map<std::uint64_t, Destination> destinations = {};
    // The next copy of each of these channels waits for room at its destination, or for its load.
    std::vector<Channel*> blocked = {};
    std::size_t bytes = 0;            // The size of its unconfirmed copies.
    std::size_t window = window_min;  // The window of the channel that had the latest receipt.
    scribe::ReceiverHealth health = {};
    // Both count since its latest receipt: the signs that its process has ended, and the runs of
    // check_receipts() that found copies in flight.
    unsigned link_failures = 0;
    unsigned unanswered_checks = 0;
    std::size_t kept = 0;           // The number of messages in its kept copies.
    scribe::DelayProbe delay = {};  // Its slowest channel's delay at the latest check.
    std::size_t outage_bytes = 0;   // The part of `bytes` that an outage has left.
    MonoTime late_at = {};
    DueReport due_report = DueReport::nothing;
    bool late = false;            // It is late now, or was within the recovery time.
    bool may_drop = false;        // One of its routes has said that it drops.
    bool has_new_routes = false;  // Routes were added since it was last asked whether they drop.
    bool has_answered = false;
    bool distant = false;  // Its round trip is at least wire::distant_round_trip.
    bool remote = false;   // It is on another machine.

    void require_report(DueReport report) noexcept { due_report = std::max(due_report, report); }
  };
  // The index of a peer, and the id of a member.
  using DestinationKey = std::pair<std::uint32_t, std::uint64_t>;

  // Every window shrinks to the minimum while all channels together exceed the budget.
  std::size_t within_budget(std::size_t window) const noexcept {
    return sent_bytes_ < host_.config.window_budget ? window : window_min;
  }
  Channel& channel_of(Remote& receiver, bool shared, std::uint64_t id);
  void schedule(Channel& channel);
  void give_turn(Destination& destination);
  bool may_admit(const Channel& common, const Destination& destination) const noexcept;
  void take_turns(Channel& common);
  void send(Channel& channel);
  void send_messages(Channel& channel);
  void send_run(Channel& channel);
  void charge(Channel& channel, const Copy& copy) noexcept;
  void transmit(Channel& channel, interest::pb::Frame& frame, Buffer body);
  void check_place(Channel& channel, Copy& copy) const;
  bool may_send(const Channel& channel) const;
  bool may_send(const Channel& channel, const Copy& next) const;
  void unblock(Remote& receiver);
  static interest::pb::Frame frame_of(const Channel& channel);
  void release(const Copy& copy) noexcept;
  void note_answer(Remote& receiver);
  void confirm(Channel& channel, const interest::pb::Receipt& receipt);
  void update(Destination& destination, const interest::pb::Receipt& state);
  void take_back(Channel& channel);
  void keep(Copy& copy);
  void settle(Remote& receiver);

  // In sender_upkeep.cpp:
  void measure(Remote& receiver);
  bool review(Remote& receiver);
  bool review_destinations(Remote& receiver);
  bool may_forget(const Destination& destination, bool is_ready) const;
  void note_silence(Remote& receiver);
  void mark_overdue(Remote& receiver);
  void mark_down(Remote& receiver);
  void review_congestion(Remote& receiver, bool congested);
  void shed(Remote& receiver);
  void check_receipts();
  void find_late_peers();
  void pass_over_routes(Remote& receiver);
  void ask_for_policies(Remote& receiver);
  void keep_copies(Remote& receiver);
  template <class Predicate>
  void give_up(Remote& receiver, const Predicate& selects);
  void start_ticks();

  const interest::Host& host_;
  const interest::Table& table_;
  Owner& owner_;
  const interest::SendFrame send_;

  Carrier carrier_{host_};
  std::map<PeerRef, Remote> receivers_;
  boost::unordered_flat_map<DestinationKey, Destination*> destinations_;
  std::vector<Channel*> due_;  // The next flush() sends on these.
  // While note_silence() takes work away from a peer that has skipped the stage `overdue`, add()
  // leaves the keeping of that peer's copies to the mark_overdue() that follows.
  const Remote* falling_silent_ = nullptr;
  std::size_t bytes_ = 0;
  std::size_t sent_bytes_ = 0;  // The sum of Channel::sent_bytes.
  std::uint64_t last_attempt_ = 0;
  bool has_used_network_ = false;
  unsigned ticks_ = 0;
  MonoTime tick_at_ = never;
  MonoTime check_at_ = never;
};

}  // namespace canopy::channel
