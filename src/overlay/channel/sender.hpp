// The sending side of channels: streams of messages from this peer to entries of another peer.
// receiver.hpp is the receiving side, and ../README.md explains the protocol.
//
// A message stays here until its peer has confirmed it. That peer takes a prefix of the stream: it
// refuses a message that has no room, and everything after it or after a lost frame. The channel
// then starts a new attempt, so nothing arrives twice unless a peer stops answering.
//
// A peer that does not answer is first *overdue*: publishes stop waiting for it, and its copies are
// kept. Once it is *silent*, work that may run twice goes to other members. After the retention
// time it is *down*, and the kept copies are dropped.
//
// A route whose subscribers all drop is *passed over* while its peer is late
// (scribe/common/receiver_pace.hpp). Its copies are kept too, and it loses those beyond a limit.
#pragma once

#include <deque>

#include "base/fifo.hpp"
#include "base/transfer_window.hpp"
#include "overlay/channel/carrier.hpp"
#include "overlay/channel/pending_batch.hpp"
#include "overlay/interest/table.hpp"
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

  // One copy of a message.
  struct Copy {
    PendingBatch* pending = nullptr;  // null if it is in flight, but no longer waited for
    std::uint32_t item = 0;
    bool in_doubt = false;  // it was sent to a peer that has stopped answering
    bool owed = false;      // its queue group had a member for it
    bool kept = false;      // its publish has stopped waiting for it
    Destination* destination = nullptr;
    LoadPlace place = {};
    std::size_t size = 0;

    const wire::NamedEntry& entry() const { return pending->items[item].entry; }
    // In a window. A relay plan holds more than a link does.
    std::size_t cost() const noexcept { return place.load == 0 ? size : size / 4; }
  };

  // What this peer knows of one queue member, direct subscription or route.
  struct alignas(64) Destination {
    Remote& receiver;
    std::uint64_t member = 0;
    std::size_t room = 0;
    bool shared = false;  // otherwise it has a channel of its own
    bool route = false;
    bool worker = false;   // it has a queue
    bool repeats = false;  // a worker whose messages may go to a second member
    bool lagging = false;
    bool drops = false;     // a route whose subscribers all have the flow policy `drop`
    bool gone = false;      // it has left
    bool missed = false;    // it is to be told of a possible loss when its peer answers
    bool discards = false;  // what the current receipt confirms came after it had left
    bool has_turn = false;  // it is in Channel::turns
    unsigned idle_ticks = 0;
    std::size_t unconfirmed = 0;  // copies
    std::size_t bytes = 0;        // of those
    std::size_t charged = 0;      // those that count against `room`
    std::uint64_t dropped = 0;    // like `missed`, for a certain loss
    std::uint64_t overrun = 0;    // the same, for copies that its link had no room for
    std::string queue = {};
    Fifo<Copy> waiting = {};  // for its turn in the common channel

    PeerRef peer() const noexcept { return receiver.peer; }
    bool is_suspected() const noexcept { return receiver.suspected; }
    bool is_overdue() const noexcept { return receiver.overdue; }
    bool may_drop() const noexcept { return drops || !receiver.has_answered; }
    bool is_passed_over() const noexcept { return drops && receiver.late; }
    bool is_down() const noexcept { return receiver.down || (repeats && receiver.silent); }
    bool may_return() const noexcept { return !receiver.down && !gone; }
    bool is_remote() const noexcept { return receiver.remote; }
    bool is_distant() const noexcept { return receiver.distant; }
    bool has_room() const noexcept { return unconfirmed < room && !receiver.suspected; }
  };

  // Its functions may call add() and destination_of().
  class Owner {
   public:
    virtual void on_confirmed(const Copy& copy) = 0;
    // These will not reach their destinations, or might find room sooner elsewhere. They are in
    // order.
    virtual void on_returned(std::vector<Copy> copies) = 0;
    // Whether there is room to keep copies for overdue peers.
    virtual bool may_keep() const = 0;
    // The publish is to stop waiting for the copy. It must not call add().
    virtual void on_kept(const Copy& copy) = 0;
    // The peer has no kept copies left. Returns Missed::settled.
    virtual std::uint64_t on_settled(PeerRef peer) = 0;

   protected:
    ~Owner() = default;
  };

  // `send` must not call back.
  Sender(const interest::Host& host, const interest::Table& table, Owner& owner,
         interest::SendFrame send)
      : host_(host), table_(table), owner_(owner), send_(std::move(send)) {}

  // It is valid until the next tick, and for as long as it has copies.
  Destination& destination_of(const interest::Entry& filter);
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
  std::size_t backlog() const noexcept { return bytes_; }
  bool is_machine_local() const noexcept { return !has_used_network_ && !receivers_.empty(); }
  std::size_t destinations() const noexcept { return destinations_.size(); }

  // The destination is told when its peer answers.
  static void note_loss(Destination& destination, bool is_certain);
  static void note_overrun(Destination& destination);
  // A copy is kept for it outside the channels.
  static void note_kept(Destination& destination) { destination.receiver.unsettled = true; }
  std::size_t kept_copies() const;
  // Visits the queue members' copies that may go to another member, in order, until it gets true.
  // Only those of publishes with a sender count.
  bool find_movable_job(const std::function<bool(const Copy&)>& visit) const;
  void tell(PeerRef peer, const interest::pb::Frame& frame) { send_(peer, frame, {}); }

  void on_receipt(PeerRef from, const interest::pb::Receipt& receipt);
  void unreachable(PeerRef peer);
  // Forgets everything, and returns the copies without their destinations.
  std::vector<Copy> clear();
  // Returns whether it has reviewed the destinations.
  bool tick();

 private:
  struct Channel {
    Remote& receiver;
    bool shared = false;
    std::uint64_t id = 0;  // the sender of a shared channel, or else the member
    std::uint64_t attempt = 0;
    std::uint64_t oldest = 0;      // the number of copies.front()
    std::deque<Copy> copies = {};  // the first `sent` of them are in flight
    std::size_t sent = 0;
    std::size_t bytes = 0;
    std::size_t sent_bytes = 0;
    TransferWindow window{window_min, window_max};
    Fifo<std::pair<std::uint64_t, TransferWindow::Mark>> frames = {};  // by where they end
    scribe::DelayProbe probe = {};
    Fifo<Destination*> turns = {};
    unsigned silent_ticks = 0;
    unsigned idle_ticks = 0;
    bool due = false;      // it is in due_
    bool blocked = false;  // it is in Remote::blocked

    // It has the publishes without a sender. Its destinations take turns instead of keeping one
    // order.
    bool is_common() const noexcept { return shared && id == 0; }
  };

  struct Remote {
    PeerRef peer;
    std::map<std::pair<bool, std::uint64_t>, Channel> channels = {};
    std::map<std::uint64_t, Destination> destinations = {};
    std::vector<Channel*> blocked = {};  // by a destination without room, or by a load
    std::size_t bytes = 0;
    std::size_t window = window_min;  // of the channel that had the latest receipt
    std::size_t confirmed_bytes = 0;  // during `congested_ticks`
    unsigned congested_ticks = 0;
    unsigned silent_ticks = 0;
    unsigned link_failures = 0;     // since its last receipt
    unsigned late_checks = 0;       // since then, with copies in flight
    std::size_t kept = 0;           // copies
    scribe::DelayProbe probe = {};  // a copy of its slowest channel's, from the latest check
    std::size_t outage_bytes = 0;   // the part of `bytes` that an outage has left
    MonoTime late_at = {};
    bool late = false;            // now, or within the recovery time
    bool may_drop = false;        // one of its routes has said so
    bool has_new_routes = false;  // since it was last asked whether they drop
    bool has_answered = false;
    bool overdue = false;
    bool unsettled = false;  // copies have been kept or dropped since it was last told
    bool has_losses = false;
    bool suspected = false;
    bool silent = false;
    bool down = false;
    bool distant = false;
    bool remote = false;  // on another machine
  };
  using DestinationKey = std::pair<std::uint32_t, std::uint64_t>;

  std::size_t within_budget(std::size_t window) const noexcept {
    return sent_bytes_ < host_.config.window_budget ? window : window_min;
  }
  Channel& channel_of(Remote& receiver, bool shared, std::uint64_t id);
  void measure(Remote& receiver);
  void schedule(Channel& channel);
  void give_turn(Destination& destination);
  bool may_admit(const Channel& common, const Destination& destination) const noexcept;
  void take_turns(Channel& common);
  void send(Channel& channel);
  void send_frame(Channel& channel);
  void check_place(Channel& channel, Copy& copy) const;
  bool may_send(const Channel& channel) const;
  bool may_send(const Channel& channel, const Copy& next) const;
  void unblock(Remote& receiver);
  static interest::pb::Frame frame_of(const Channel& channel);
  void release(const Copy& copy) noexcept;
  void confirm(Channel& channel, const interest::pb::Receipt& receipt);
  void update(Destination& destination, const interest::pb::Receipt& state);
  void take_back(Channel& channel);
  void keep(Copy& copy);
  void settle(Remote& receiver);

  // In sender_upkeep.cpp:
  bool review(Remote& receiver);
  bool review_destinations(Remote& receiver);
  void note_silence(Remote& receiver);
  void review_congestion(Remote& receiver, bool congested);
  void shed(Remote& receiver);
  void check_receipts();
  void find_late_peers();
  void pass_over_routes(Remote& receiver);
  void ask_for_policies(Remote& receiver);
  void pass_over(Remote& receiver);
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
  std::vector<Channel*> due_;
  std::size_t bytes_ = 0;
  std::size_t sent_bytes_ = 0;
  std::uint64_t last_attempt_ = 0;
  bool has_used_network_ = false;
  unsigned ticks_ = 0;
  MonoTime tick_at_ = never;
  MonoTime check_at_ = never;
};

}  // namespace canopy::channel
