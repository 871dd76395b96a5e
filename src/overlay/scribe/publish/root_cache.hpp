// The addresses of groups' roots, as a publisher has learned them.
//
// Bounded: the ones that were used least recently make room. Not thread-safe.
#pragma once

#include <cstdint>
#include <vector>

#include "base/id.hpp"
#include "base/peer.hpp"
#include "base/time.hpp"
#include "overlay/scribe/common/id_map.hpp"

namespace canopy::scribe {

struct CachedRoot {
  PeerRef root;
  MonoTime confirmed{};         // when it was last known to answer
  bool ordered = false;         // the group
  std::uint64_t used = 0;       // larger is later
  std::uint32_t window = 0;     // as in PublishAck
  std::size_t unconfirmed = 0;  // bytes sent without asking for an ack since `confirmed`
  bool has_members = false;
};

class RootCache {
 public:
  explicit RootCache(std::size_t capacity) : capacity_(capacity) {}

  // The entry, now the most recently used one; nothing if there is none. Valid until set().
  CachedRoot* use(const Id& group);
  void set(const Id& group, PeerRef root, MonoTime now, bool ordered = false,
           std::uint32_t window = 0);
  void forget(const Id& group) { roots_.erase(group); }
  // Only if it is this one that is cached.
  void forget(const Id& group, PeerRef root);
  void forget_peer(PeerRef root);

  std::size_t size() const noexcept { return roots_.size(); }

 private:
  void make_room();

  IdHashMap<CachedRoot> roots_;
  std::size_t capacity_;
  std::uint64_t uses_ = 0;
};

}  // namespace canopy::scribe
