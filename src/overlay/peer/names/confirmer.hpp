// Lets a change of a group's rights or mode succeed only once no daemon can bypass it.
//
// A peer that has a name's record never serves the name by an earlier definition. The confirmer
// therefore gives the record to every peer of the ring, and waits until each has saved it. The
// change fails if any of them expects a peer that has not answered (name_sync.hpp). Concurrent
// changes share one census. No I/O. Not thread-safe. The constructor's arguments must outlive it.
#pragma once

#include <deque>

#include "overlay/peer/names/name_sync.hpp"

namespace canopy::peer {

class Confirmer {
 public:
  using Done = std::function<void(boost::system::error_code)>;

  Confirmer(NameSync& sync, interest::NameRecords& records) : sync_(sync), records_(records) {}

  // Call it before a name is restricted or made durable. It fails if the cluster could restart
  // without knowing that.
  void require_storage(const wire::GroupName& name, GroupMode mode, Done done);
  // Call it after the group's root has made the change. It fails with errc::unconfirmed.
  void confirm(const wire::GroupName& name, Done done);
  // Whether the name's latest change has been confirmed before, through any peer.
  bool is_confirmed(const wire::GroupName& name) const;
  // Whether the name is protected, and that has not happened yet.
  bool is_unconfirmed(const wire::GroupName& name) const;

 private:
  struct Change {
    interest::NameKey key;
    Done done;
  };
  struct StorageCheck {
    GroupMode mode;
    Done done;
  };

  // Whether this peer is known to have the records that were written before the changes began to
  // be confirmed.
  enum class Records : std::uint8_t { maybe_behind, caught_up };

  void confirm_next();
  void send_records(const std::vector<Change>& changes, unsigned attempts_left, Records own);

  NameSync& sync_;
  interest::NameRecords& records_;
  std::vector<StorageCheck> checks_;  // A census is under way while there are any.
  std::deque<Change> waiting_;
  bool is_confirming_ = false;
};

}  // namespace canopy::peer
