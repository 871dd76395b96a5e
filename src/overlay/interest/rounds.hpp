// Takes updates to all peers in shared rounds, and tells their owners the outcome.
//
// A round is a tracked multicast of the table's group. Any peer can start one, and in a ring that
// fits in the leaf set each owner does. In a larger ring a peer submits its batch to its parent in
// that group's tree instead, which merges it into its own next batch. So only the root starts
// rounds, at a limited pace, and outcomes return the way that the batches came. An ancestor that
// does not take a batch is bypassed.
//
// Updates are opaque here, and may reach a peer twice or out of order. No I/O. Not thread-safe.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "overlay/interest/host.hpp"
#include "overlay/interest/pace.hpp"
#include "overlay/interest/sent_updates.hpp"

namespace canopy::interest {

class Rounds {
 public:
  using Result = pb::Outcome::Result;
  using Done = std::function<void(Result)>;
  using OnSign = std::function<void(const pb::Sign&)>;

  // `on_sign` gets the signs of life that arrive while this peer is the root.
  Rounds(const Host& host, OnSign on_sign) : host_(host), on_sign_(std::move(on_sign)) {}

  // `confirmed` is called when all peers have the update. `answered` makes it a request, and is
  // called when all peers also have the changes that each of them had made by then. Either may be
  // empty, and neither is called within this call or flush().
  void submit(std::string update, Done confirmed, Done answered);
  // Signs and suspicions get no outcome. They are lost if the batch that carries them is lost.
  void add_sign(std::uint64_t owner, std::uint64_t version);
  void add_suspicion(std::uint64_t owner, std::uint64_t version, MonoTime published_at);
  // Sends what is waiting, as far as the pace allows.
  void flush();
  void publish_digest(pb::Digest digest);

  void on_submission(PeerRef from, const pb::Submission& submission);
  void on_outcome(PeerRef from, const pb::Outcome& outcome);
  void unreachable(PeerRef peer);
  // Publishes what this peer holds. Later submissions of its children are refused.
  void depart();
  void tick();

  // The factor by which waits are lengthened. It is 1 unless late answers have shown the ring to be
  // overloaded, and grows with the queues there. A hung peer never answers, so it does not count.
  int slowness() const;
  std::uint64_t started() const noexcept { return started_; }
  std::uint64_t incomplete() const noexcept { return incomplete_; }

 private:
  // Somebody who waits for an outcome: a caller on this peer, or a child with the number of its
  // submission.
  struct Waiter {
    Done done = {};
    PeerRef child = {};
    std::uint64_t number = 0;
  };
  using Waiters = std::vector<Waiter>;
  struct Batch {
    std::vector<std::string> updates = {};
    std::set<std::uint64_t> hashes = {};                // These are the hashes of `updates`.
    std::map<std::uint64_t, std::uint64_t> signs = {};  // This maps boot marks to versions.
    // For each owner and version, this has the latest time at which a peer published without it.
    std::map<std::pair<std::uint64_t, std::uint64_t>, MonoTime> suspicions = {};
    Waiters confirmed = {};
    Waiters answered = {};
    std::size_t bytes = 0;
    std::uint32_t hops = 0;

    bool has_only_signs() const noexcept {
      return updates.empty() && suspicions.empty() && confirmed.empty() && answered.empty();
    }
  };
  // A batch that has been sent to an ancestor, and waits for its outcomes.
  struct Submitted {
    Batch batch;
    PeerRef to;
    PeerRef first_to;           // The first copy went there.
    MonoTime deadline;          // The batch fails if its outcomes have not come by then.
    MonoTime extend_until;      // Until then, the deadline is extended while `to` is an ancestor.
    MonoTime retry_at = never;  // It is `never` once an ancestor has taken the batch.
    unsigned sends = 0;
    bool is_prolonged = false;  // The wait has been extended because of overload.
  };

  Batch& open_batch(std::size_t bytes);
  static void add_update(Batch& batch, std::string update);
  PeerRef choose_ancestor(const Batch& batch) const;
  template <class Message>
  void write(const Batch& batch, Message& to) const;
  void send_up(std::uint64_t number);
  // If `to` is empty, the signs go to `on_sign_`.
  void send_signs(Batch& batch, PeerRef to);
  void publish(Batch batch);
  void start_round(const pb::Round& round, Waiters waiters,
                   SentUpdates::SharedResult shared_result = {},
                   SentUpdates::SharedResults earlier = {});
  void tell(const Waiters& waiters, bool is_answer, Result result);
  void fail(Batch& batch);
  void avoid(PeerRef peer);
  void retry(std::uint64_t number);
  std::size_t untaken() const;
  void note_slow();

  const Host& host_;
  const OnSign on_sign_;

  std::deque<Batch> waiting_;
  std::size_t waiting_bytes_ = 0;
  std::map<std::uint64_t, Submitted> submitted_;
  std::uint64_t last_number_ = 0;
  std::map<std::uint64_t, Waiters> running_;  // This peer has started these rounds.
  std::size_t running_bytes_ = 0;
  std::map<PeerRef, MonoTime> avoided_;  // These ancestors are bypassed until that time.
  // Recent submissions of children, which repeat one if it is not taken in time.
  std::set<std::pair<PeerRef, std::uint64_t>> taken_;
  std::deque<std::pair<MonoTime, std::pair<PeerRef, std::uint64_t>>> taken_until_;
  std::vector<Batch> failed_;  // The next tick tells their waiters.
  Pace pace_;
  SentUpdates sent_{60 * host_.heartbeat()};
  MonoTime slow_until_ = {};
  bool departed_ = false;
  std::uint64_t started_ = 0;
  std::uint64_t incomplete_ = 0;
};

}  // namespace canopy::interest
