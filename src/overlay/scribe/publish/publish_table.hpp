// Publishes of this node that wait for the root's word.
//
// A message that asks for no ack waits here too while it is not certain that
// the cached root is alive; nobody is told how that ends. Bounded. Says what is
// due and sends nothing. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <queue>
#include <utility>
#include <vector>

#include <boost/container/small_vector.hpp>

#include "base/peer.hpp"
#include "base/quota.hpp"
#include "base/time.hpp"
#include "overlay/scribe/common/id_map.hpp"
#include "overlay/scribe/common/operations.hpp"
#include "overlay/scribe/recovery/records.hpp"
#include "overlay/wire/split.hpp"

namespace canopy::scribe {

struct PendingPublish {
  wire::Publish message;     // as it is sent again
  PublishCompletion done;    // empty: nobody waits
  PeerRef sent_to;           // directly; empty if it was routed
  MonoTime line_until{};     // longest wait for its turn (publish_lines.hpp)
  MonoTime deadline{};       // for the root's word; begins anew with its turn
  Duration time{};           // from its turn to the deadline
  MonoTime replies_until{};  // of a request
  std::uint64_t chain = 0;
  bool root_failed = false;  // since it was sent first
  bool overtaken = false;    // a later one that comes after it has its place
  bool last_try = false;     // one before it has failed: the root's next word counts
  // ack members: the root has said that it has it, and will say more.
  std::optional<wire::PublishAck> placed = {};
  bool rerouted = false;     // since then, as that root could not be reached
  std::uint32_t offset = 0;  // of its first message in the batch that was submitted
  bool in_window = false;    // it counts against its group's window
  bool routed = false;
  std::uint32_t retries = 0;
  std::uint32_t reviews_on_link = 0;
  std::uint64_t transmission = 0;   // the latest one, as numbered by its lane's LinkTransit
  std::uint64_t link_seen_at = 0;   // LinkStatus::bytes_sent at its last review
  std::function<bool()> may_leave;  // as in PublishTerms
  std::function<void()> on_wait = nullptr;
  wire::LabelsRef labels = nullptr;  // of the batch that was submitted
  bool duplicate = false;
  bool outlasts_outage = false;
  bool out_of_reach = false;  // the latest answer said that its group has to wait
  bool parked = false;        // its group was not found during an outage
  Duration spare_time{};      // by which an outage may still extend the deadline
  MonoTime stored_at{};
  PeerRef via = {};  // the holder through which it is on its way to `sent_to`
  // Of a queued resend: the next batches, which take their places in the queue one at a time.
  std::shared_ptr<std::deque<recovery::KeptBatch>> followers = nullptr;
};

inline std::size_t memory_of(const PendingPublish& publish) {
  return publish.message.body.size() + 512;
}

inline bool is_request(const PendingPublish& publish) {
  return publish.replies_until != MonoTime{};
}
inline bool is_captured(const PendingPublish& copy) {
  return copy.labels && !copy.labels->names.empty();
}

inline bool is_storable(const PendingPublish& publish) {
  return !publish.message.stored && !is_request(publish);
}

// Splits off the first `count` messages, which must not be all.
inline PendingPublish take_front(PendingPublish& publish, std::uint32_t count) {
  PendingPublish front = publish;
  front.followers = nullptr;
  front.message = wire::slice(publish.message, 0, count);
  front.message.ack = publish.message.ack;
  publish.message = wire::slice(publish.message, count, publish.message.count - count);
  publish.offset += count;
  return front;
}

// Waiting for a root that makes progress is not a timeout. A request keeps its own deadline.
inline void restart_timeout(PendingPublish& publish, MonoTime from) {
  if (!is_request(publish)) publish.deadline = std::max(publish.deadline, from + publish.time);
}

class PublishTable {
 public:
  PublishTable(std::size_t count_max, std::size_t bytes_max)
      : room_(count_max, bytes_max), aside_bytes_left_(bytes_max) {}

  bool has_room_for(const Buffer& body) const noexcept { return room_.has_room_for(body.size()); }
  std::size_t size() const noexcept { return pending_.size(); }

  // `look_at`: when to retry or to give up.
  void add(std::uint64_t sequence, PendingPublish&& publish, MonoTime look_at);
  PendingPublish* find(std::uint64_t sequence);
  void look_again(std::uint64_t sequence, MonoTime at);
  // Leaves its room to other publishes, unless `bytes_max` of memory is set aside already.
  void set_aside(std::uint64_t sequence);
  // Null if there is none.
  std::unique_ptr<PendingPublish> take(std::uint64_t sequence);

  // At most one slice of them, earliest first.
  std::vector<std::uint64_t> take_due(MonoTime now);
  MonoTime next_deadline() const { return timers_.empty() ? never : timers_.top().first; }

  // The latest message to the group that waits for the root's first word and was
  // published before this; 0 if none.
  std::uint64_t last_before(const Id& group, std::uint64_t sequence) const;
  // Those to the group that wait for it and were published after this.
  std::vector<std::uint64_t> after(const Id& group, std::uint64_t sequence) const;
  std::vector<std::uint64_t> all() const;
  std::vector<std::uint64_t> all_to(const Id& group) const;
  // Those that were sent to this peer directly, or through it.
  std::vector<std::uint64_t> sent_to(PeerRef peer) const;

 private:
  struct Entry {
    std::unique_ptr<PendingPublish> publish;
    MonoTime look_at = never;
    bool is_aside = false;
  };
  using Timer = std::pair<MonoTime, std::uint64_t>;

  bool is_placed(std::uint64_t sequence) const {
    return pending_.at(sequence).publish->placed.has_value();
  }
  void drop_stale_timers();

  boost::unordered_flat_map<std::uint64_t, Entry> pending_;               // by sequence
  IdHashMap<boost::container::small_vector<std::uint64_t, 2>> by_group_;  // sorted sequences
  // A timer that was moved or cancelled stays until it comes to the top, which is always valid.
  std::priority_queue<Timer, std::vector<Timer>, std::greater<>> timers_;
  Quota room_;
  std::size_t aside_bytes_left_;
};

}  // namespace canopy::scribe
