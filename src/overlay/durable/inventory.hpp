// One peer's part of the cluster's list of groups: the definitions that it holds as a root or
// replica, and the logs in the partitions that it serves. On request, it adds the joined groups
// that nobody has created, if it is their root.
//
// An answer covers a range of group ids, which begins after the caller's cursor. Logs are read from
// storage each time, so a takeover or a migration leaves nothing stale.
#pragma once

#include "overlay/durable/host.hpp"
#include "overlay/wire/durable_messages.hpp"

namespace canopy::durable {

inline constexpr std::size_t listed_groups_max = 1000;

// A token is proven for this id, because a proof for each group cannot be made in advance.
inline Id listing_id() { return scribe::group_id(scribe::internal_group("listing"), Id::bits); }

struct StoredLog {
  wire::GroupState definition;
  Head head;
  std::vector<Consumer> consumers;
};

struct LogPage {
  std::vector<StoredLog> logs;
  std::optional<Id> next;  // The last id that the page covers, unless the partition ends here.
  bool failed = false;     // Some logs could not be read.
};

// The logs of one partition.
struct LogShelf {
  std::string pool;
  // Reads a few logs with ids above `after`. It never completes within the call.
  std::function<void(const std::optional<Id>& after, std::function<void(LogPage&&)>)> read;
};

class Inventory {
 public:
  explicit Inventory(Host& host) : host_(host) {}

  // The shelf counts for as long as its owner keeps it.
  void add_shelf(const std::shared_ptr<const LogShelf>& shelf);
  std::vector<std::shared_ptr<const LogShelf>> shelves();

  // Answers a call of the kind LIST_GROUPS, possibly within this call.
  void list(const PeerDescriptor& from, const Call& call, const OnAnswer& done);

 private:
  struct Scan;
  using ScanPtr = std::shared_ptr<Scan>;

  void add_definitions(Scan& scan) const;
  void read_next(const ScanPtr& scan);
  void add_log(Scan& scan, const std::string& pool, const StoredLog& stored) const;
  void finish(Scan& scan);

  Host& host_;
  std::vector<std::weak_ptr<const LogShelf>> shelves_;
  std::size_t scans_ = 0;  // The calls of list() that have not been answered yet.
};

}  // namespace canopy::durable
