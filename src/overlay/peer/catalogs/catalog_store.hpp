// The catalogs that this peer holds, one for each group. Changes are written to the disk one at a
// time, and a failed write is logged and retried. For the overlay's thread.
#pragma once

#include <map>

#include "overlay/peer/catalogs/catalog_rules.hpp"
#include "overlay/wire/env.hpp"

namespace canopy::peer {

class CatalogStore {
 public:
  // Beyond either limit, the oldest copies are evicted, and first those without an access list.
  static constexpr std::size_t groups_max = 1024;
  static constexpr std::size_t bytes_max = std::size_t{64} << 20;

  using Task = std::function<void()>;
  // Stores an encoded CatalogCopy, or removes the group's copy if `encoded` is empty. It must not
  // call `done` within the call.
  using Write = std::function<void(const Id& group, std::string encoded,
                                   std::function<void(boost::system::error_code)> done)>;
  struct Entry {
    CatalogCopy copy;
    std::string digest;           // SHA-256 of the copy's message
    std::uint64_t placed_on = 0;  // a hash of the keepers that were last given this copy
    MonoTime review_at = {};  // The copy is validated again then, even if the keepers are the same.
  };

  explicit CatalogStore(wire::TaskEnv& env) : env_(env) {}

  // Without this call, copies are only in memory.
  void open(std::vector<CatalogCopy> stored, Write write);

  std::map<Id, Entry>& entries() noexcept { return entries_; }
  Entry* find(const Id& group);
  // Returns the entry only if it is valid under this definition, and drops a revoked one.
  const Entry* validate(const wire::GroupState& group);
  // Keeps the copy if it is valid, and better than the present one.
  void offer(CatalogCopy copy, const wire::GroupState& group);
  void drop(const Id& group);

  // Calls `done` when the group's changes have been written or have failed, possibly at once.
  void when_written(const Id& group, Task done);

 private:
  void put(const Id& group, CatalogCopy copy);
  void evict_excess();
  void changed(const Id& group);
  void write_next();

  wire::TaskEnv& env_;
  Write write_;
  std::map<Id, Entry> entries_;
  using Waiters = std::map<Id, std::vector<Task>>;
  Waiters unwritten_;           // the changed groups, and who waits for their next write
  Waiters::node_type writing_;  // the same for the write under way, if there is one
  Id written_last_;             // Groups take turns in the order of their ids.
  bool is_failing_ = false;     // The latest write has failed, so only its retry starts another.
};

}  // namespace canopy::peer
