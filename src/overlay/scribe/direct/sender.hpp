// A publisher's data path: sends its batches to the members, and keeps them until
// those have confirmed them. Publishing owns the paths, and decides when they begin and end.
//
// A member that stops answering becomes overdue and then silent (../common/receiver_health.hpp),
// and Publishing finally removes it. A late member whose subscribers drop becomes lagging instead.
// Not thread-safe.
#pragma once

#include <boost/circular_buffer.hpp>
#include <boost/container/small_vector.hpp>

#include "overlay/scribe/common/operations.hpp"
#include "overlay/scribe/common/receiver_health.hpp"
#include "overlay/scribe/common/receiver_pace.hpp"
#include "overlay/scribe/direct/post.hpp"
#include "overlay/scribe/recovery/source.hpp"

namespace canopy::scribe::direct {

// A batch that is being published.
struct Outgoing {
  Buffer body;
  std::uint64_t last_id = 0;
  std::uint32_t count = 0;
  std::uint32_t offset = 0;  // See PublishOutcome::offset.
  std::uint32_t flags = 0;   // See flags_of().
  PublishCompletion done;
  std::function<void()> on_wait;
  wire::Chain chain = {};
};

// The flags of a Batch for `publish`, which is a PublishTerms or a wire::Publish.
std::uint32_t flags_of(const auto& publish, wire::AckMode ack) noexcept {
  return (publish.in_filters ? Batch::in_filters : 0) | (publish.in_routes ? Batch::in_routes : 0) |
         (ack == wire::AckMode::none ? Batch::unhurried : 0);
}

class Sender {
 public:
  // A peer that is a root or member in any of this node's paths.
  struct Contact {
    PeerRef peer;
    bool may_drop = false;        // One of its memberships has dropped since it last had none.
    bool remote = false;          // It is on another machine.
    bool bundled = false;         // It is in `bundled_`.
    std::size_t memberships = 0;  // The number of Members that point to it.
    std::size_t batches = 0;      // The number of its unconfirmed batches.
    std::size_t bytes = 0;        // The size of those batches.
    MonoTime advanced_at = {};    // The wait for its next receipt began at this time.
    Duration round_trip = {};
    ReceiverHealth health = {};     // Its ticks are the reviews.
    std::uint64_t sent_before = 0;  // LinkStatus::bytes_sent when its rate was last judged.
    std::uint64_t passed = 0;       // The number of batches that were confirmed or given up.
    DelayProbe delay = {};          // Its positions are values of `passed`.
    RecordWriter bundle = {};
  };

  enum class Pacing : std::uint8_t {
    awaited,   // Publishes wait for the member's receipts and its window.
    dropping,  // The same holds until the member is late, because its subscribers all drop.
    lagging,   // It gets what its link can hold, and nothing is awaited, kept or sent again.
  };

  // One member of one path. Its progress is given as indexes of batches, with
  // Path::first <= confirmed <= sent <= Path::end().
  struct Member {
    Contact* contact = nullptr;
    std::uint64_t confirmed = 0;
    std::uint64_t sent = 0;
    std::uint64_t reviewed = 0;  // The value of `sent` at the latest review.
    std::uint32_t probe_number = 1;
    Pacing pacing = Pacing::awaited;
    // While it is lagging, this counts the reviews since its link last had a backlog.
    std::uint8_t calm_reviews = 0;
    // It is lagging, and batches have been left out since the latest one that it was sent.
    bool has_omitted = false;
    bool full = false;     // Its latest receipt has asked for a pause.
    bool carried = false;  // Some of its batches have been left to the carrier.
    // It may not know that the batches before `confirmed` have gone. If it is lagging, it has not
    // been sent Path::newest.
    bool skipped = false;
  };

  // A batch that its publish or a member still needs.
  struct Kept {
    Outgoing message;
    std::uint64_t cost_before = 0;  // The value of Path::cost before this batch.
    // If set, this member's receipt stands for those of all members on this machine.
    PeerRef local_confirmer = {};
    std::uint64_t load = 0;  // The carrier's load that has the batch, or 0.
  };

  // The batches and members of one path. Batches are indexed from 0, and
  // first <= completed <= end().
  struct Path {
    Id group;
    std::uint32_t serial = 0;
    PeerRef root;
    std::uint64_t messages = 0;   // It has had so many.
    std::uint64_t first = 0;      // The index of kept.front().
    std::uint64_t completed = 0;  // The publishes before this index are complete.
    std::uint64_t cost = 0;       // The cost of all batches so far.
    boost::circular_buffer<Kept> kept;
    boost::container::small_vector<Member, 4> members;
    wire::Batch last;  // The latest batch. It has no body if Config::last_bytes_max is used up.
    std::uint64_t last_id = 0;
    MonoTime last_at = {};
    std::unique_ptr<std::pair<Batch, Buffer>> newest;  // The latest batch for lagging members.
    std::uint32_t flags = 0;                           // Every Batch gets these flags.
    bool closed = false;
    bool is_wide = false;  // Several members are on other machines.

    std::uint64_t end() const noexcept { return first + kept.size(); }
    std::uint64_t cost_from(std::uint64_t index) const {
      return index == end() ? 0 : cost - kept[index - first].cost_before;
    }
    Member* find(PeerRef peer);
  };

  Sender(Environment& core, Post& post, recovery::Source& source)
      : core_(core), post_(post), source_(source) {}

  // Adds or updates a member, and tells it where it starts. A new one gets what is sent from now
  // on. With `drops`, all of its subscribers have the flow policy `drop`.
  void add_member(Path& path, PeerRef peer, bool drops);
  void remove_member(Path& path, PeerRef peer);

  // Whether the windows admit another batch.
  bool has_room(const Path& path) const;
  void send(Path& path, Outgoing&& message);
  void send_bundles();
  void on_receipt(Path& path, PeerRef from, const Receipt& receipt);
  // Reports the publishes that are complete, and forgets the batches that nobody is to get.
  void settle(Path& path);

  // Asks for the receipts that members are holding back.
  void hurry(const Path& path);
  // Whether some members' links are below the minimum rate, but at most half of them.
  static bool has_slow_minority(const Path& path);
  // Whether all members have confirmed everything, apart from silent ones and a slow minority.
  static bool is_drained(const Path& path);
  // Sends what is left, and completes all publishes with this result.
  void close(Path& path, errc result);
  // The owner must call this before it destroys a closed path.
  void release(Path& path);

  // Creates the contact if there is none.
  Contact& contact(PeerRef peer);
  // The owner calls this for each message from the peer, before it passes on any receipts.
  void heard_from(PeerRef peer);
  // Judges the contacts, and forgets unused ones. Returns whether any are left.
  bool review_contacts();
  void review(Path& path);
  // Returns whether a contact has become overdue, or may be late. Each path then needs
  // pass_over_late_members().
  bool check_receipts();
  // Returns the members that have become lagging.
  wire::Peers pass_over_late_members(Path& path);
  // Whether batches still wait for the link of a lagging member.
  bool has_lagging_backlog(const Path& path) const;
  MonoTime next_check() const noexcept { return check_at_; }

 private:
  // A publish that is complete, and waits for report().
  struct Finished {
    PublishCompletion done;
    std::uint64_t first_id = 0;
    std::uint32_t offset = 0;
    std::uint32_t count = 0;
    PeerRef root;
    errc result = {};
  };

  PeerRef choose_local_confirmer(const Path& path) const;
  bool awaits(const Kept& batch, const Contact& contact) const noexcept;
  static Batch batch_of(const Path& path, std::uint64_t index, std::uint32_t flags);
  void offer_to_carrier(Path& path);
  bool is_on_carrier(std::uint64_t load, const Contact& to) const;
  void transmit(const Path& path, Member& member);
  void transmit_to_lagging(Path& path, Member& member);
  void send_skipped(const Path& path, Member& member);
  void review_lagging(const Path& path, Member& member);
  void send_bundle(Contact& contact);
  void sync(const Path& path, const Member& member, bool probe);
  std::size_t advance(const Path& path, Member& member, std::uint64_t next);
  void complete(const Path& path, Outgoing& message, errc result);
  void report();
  void drop_oldest(Path& path);
  void measure(Contact& contact);
  void review_rate(Contact& contact);

  Environment& core_;
  Post& post_;
  recovery::Source& source_;
  std::map<PeerRef, Contact> contacts_;
  std::vector<Contact*> bundled_;
  BatchEncoder encoder_;
  std::vector<Finished> finished_;
  std::size_t kept_cost_ = 0;   // The cost of the kept batches of all paths.
  std::size_t last_bytes_ = 0;  // The size of Path::last in all paths.
  std::size_t busy_paths_ = 0;  // The number of paths that keep a batch.
  MonoTime check_at_ = never;
};

}  // namespace canopy::scribe::direct
