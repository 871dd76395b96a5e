// A borrower's data path: numbers its batches, sends them to the members, and keeps them until
// those have confirmed them. Not thread-safe.
#pragma once

#include <boost/circular_buffer.hpp>
#include <boost/container/small_vector.hpp>

#include "overlay/scribe/common/operations.hpp"
#include "overlay/scribe/common/receiver_pace.hpp"
#include "overlay/scribe/loan/loan_post.hpp"

namespace canopy::scribe::loan {

// A batch that is being published.
struct Outgoing {
  Buffer body;
  std::uint64_t last_id = 0;
  std::uint32_t count = 0;
  std::uint32_t offset = 0;  // as in PublishOutcome
  std::uint32_t flags = 0;   // of Batch; unhurried for AckMode::none
  PublishCompletion done;
  std::function<void()> on_wait;
  wire::Chain chain = {};
};

// For a PublishTerms or a wire::Publish.
std::uint32_t flags_of(const auto& publish, wire::AckMode ack) noexcept {
  return (publish.in_filters ? Batch::in_filters : 0) | (publish.in_routes ? Batch::in_routes : 0) |
         (ack == wire::AckMode::none ? Batch::unhurried : 0);
}

class Sender {
 public:
  // A root or member, in all of this node's loans.
  struct Contact {
    PeerRef peer;
    std::size_t feeds = 0;
    bool may_drop = false;    // one of its feeds has dropped since it last had none
    std::size_t batches = 0;  // unconfirmed
    std::size_t bytes = 0;    // of those
    MonoTime advanced_at = {};
    Duration round_trip = {};
    unsigned quiet_reviews = 0;
    bool remote = false;
    bool takes_chains = false;
    bool overdue = false;  // publishes complete without its receipts
    bool silent = false;   // nor does it hold up the window
    bool slow = false;     // its link is below the minimum rate
    bool bundled = false;  // it is in `bundled_`
    unsigned congested_reviews = 0;
    std::uint64_t confirmed_bytes = 0;  // during those
    std::uint64_t sent_before = 0;      // LinkStatus::bytes_sent at their start
    std::uint64_t passed = 0;           // batches that were confirmed or given up
    DelayProbe probe = {};              // its positions are values of `passed`
    RecordWriter bundle = {};
  };

  enum class Pacing : std::uint8_t {
    awaited,   // publishes wait for its receipts and its window
    dropping,  // the same, until it is late
    lagging,   // it gets what its link can hold, and nothing is awaited, kept or sent again
  };

  // One member's progress in one loan, as indexes of batches.
  struct Feed {
    Contact* contact = nullptr;
    std::uint64_t confirmed = 0;
    std::uint64_t sent = 0;
    std::uint64_t reviewed = 0;  // `sent` at the last review
    std::uint32_t probe = 1;
    Pacing pacing = Pacing::awaited;
    std::uint8_t calm_reviews = 0;  // while it is lagging: since its link last had a backlog
    bool has_omitted = false;  // while it is lagging: batches since the latest one that was sent
    bool full = false;
    bool carried = false;  // batches have been left to the carrier
    bool skipped = false;  // it may not know that the batches before `confirmed` have gone
  };

  struct Kept {
    Outgoing message;
    std::uint64_t number = 0;
    std::uint64_t reign = 0;
    std::uint64_t cost_before = 0;
    // If set, this member's receipt stands for those of all members on this machine.
    PeerRef witness = {};
    std::uint64_t load = 0;  // of the carrier, if that has taken it
  };

  struct Stream {
    Id group;
    std::uint32_t serial = 0;
    PeerRef root;
    std::uint64_t number = 0;
    std::uint64_t reign = 0;
    std::uint64_t first = 0;      // the index of kept.front()
    std::uint64_t completed = 0;  // the publishes before it have been reported
    std::uint64_t cost = 0;       // of all batches so far
    boost::circular_buffer<Kept> kept;
    boost::container::small_vector<Feed, 4> feeds;
    wire::Batch last;
    std::uint64_t last_id = 0;
    wire::Chain last_chain;
    std::unique_ptr<std::pair<Batch, Buffer>> newest;  // the latest batch for lagging members
    std::uint32_t flags = 0;                           // of every Batch
    bool closed = false;
    bool is_wide = false;  // several members are on other machines

    std::uint64_t end() const noexcept { return first + kept.size(); }
    std::uint64_t cost_from(std::uint64_t index) const {
      return index == end() ? 0 : cost - kept[index - first].cost_before;
    }
    Feed* find(PeerRef peer);
  };

  Sender(Environment& core, Post& post) : core_(core), post_(post) {}

  // A new member gets what is sent from now on. Either way, it is told where it starts.
  // With `drops`, all of its subscribers have the flow policy `drop`.
  void add_member(Stream& stream, PeerRef peer, bool drops);
  void remove_member(Stream& stream, PeerRef peer);

  bool has_room(const Stream& stream) const;
  void send(Stream& stream, Outgoing&& message);
  void send_bundles();
  void on_receipt(Stream& stream, PeerRef from, const Receipt& receipt);
  // Reports the publishes that are complete, and forgets the batches that nobody is to get.
  void settle(Stream& stream);

  // Asks for the receipts that members are holding back.
  void hurry(const Stream& stream);
  static bool has_slow_minority(const Stream& stream);
  static bool is_drained(const Stream& stream);
  // Sends what is left, and completes all publishes with this result.
  void close(Stream& stream, errc result);
  // Before a closed stream is destroyed.
  void release(Stream& stream);

  Contact& contact(PeerRef peer);
  void heard_from(PeerRef peer);
  // Returns whether any are left.
  bool review_contacts();
  void review(Stream& stream);
  // Returns whether a contact has become overdue, or may be late. Each stream then needs
  // pass_over_late_members().
  bool check_receipts();
  // Returns the members that have become lagging.
  wire::Peers pass_over_late_members(Stream& stream);
  // Whether batches still wait for the link of a lagging member.
  bool has_lagging_backlog(const Stream& stream) const;
  MonoTime next_check() const noexcept { return check_at_; }

 private:
  struct Finished {
    PublishCompletion done;
    std::uint64_t first_id = 0;
    std::uint32_t offset = 0;
    std::uint32_t count = 0;
    PeerRef root;
    errc result = {};
  };

  PeerRef choose_witness(const Stream& stream) const;
  bool awaits(const Kept& batch, const Contact& contact) const noexcept;
  static Batch batch_of(const Stream& stream, std::uint64_t index, std::uint32_t flags);
  void offer_to_carrier(Stream& stream);
  bool is_on_carrier(std::uint64_t load, const Contact& member) const;
  void transmit(const Stream& stream, Feed& feed);
  void transmit_to_lagging(Stream& stream, Feed& feed);
  void send_skipped(const Stream& stream, Feed& feed);
  void review_lagging(const Stream& stream, Feed& feed);
  void send_bundle(Contact& contact);
  void sync(const Stream& stream, const Feed& feed, bool probe);
  std::size_t advance(const Stream& stream, Feed& feed, std::uint64_t next);
  void complete(const Stream& stream, Outgoing& message, errc result);
  void report();
  void drop_oldest(Stream& stream);
  void measure(Contact& contact);
  void review_rate(Contact& contact);

  Environment& core_;
  Post& post_;
  std::map<PeerRef, Contact> contacts_;
  std::vector<Contact*> bundled_;
  BatchEncoder encoder_;
  std::vector<Finished> finished_;
  std::size_t kept_cost_ = 0;
  std::size_t last_bytes_ = 0;
  std::size_t busy_streams_ = 0;  // that keep a batch
  MonoTime check_at_ = never;
};

}  // namespace canopy::scribe::loan
