// Publishes of this node that wait for the root's word.
//
// A message that asks for no ack waits here too while it is not certain that
// the cached root is alive; nobody is told how that ends. Bounded. Says what is
// due and sends nothing. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <queue>
#include <utility>
#include <vector>

#include <boost/container/small_vector.hpp>

#include "base/peer.hpp"
#include "base/quota.hpp"
#include "base/time.hpp"
#include "overlay/scribe/common/id_map.hpp"
#include "overlay/scribe/publish/pending_publish.hpp"

namespace canopy::scribe {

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
    return scribe::is_placed(*pending_.at(sequence).publish);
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
