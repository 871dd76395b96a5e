// Sends the table's updates in a ring with peers of 0.3.0 or earlier. No I/O. Not thread-safe.
//
// Such a peer acknowledges a shared round but ignores it, and drops owners that send no reminders.
// So one of the peers that are linked to it announces it in the table. Every owner then publishes
// each update by itself, sends its requests to all peers, and repeats its version every ten
// heartbeats.
#pragma once

#include "overlay/interest/rounds.hpp"
#include "overlay/interest/table.hpp"

namespace canopy::interest {

class SingleUpdates {
 public:
  SingleUpdates(const Host& host, const Table& table) : host_(host), table_(table) {}

  bool is_in_use() const noexcept { return in_use_; }
  // Call it whenever the table or the links may have changed, and in each tick. Returns whether
  // is_in_use() has changed.
  bool review(bool sees_older_peer);
  // Whether this peer is the one to announce the older peer in the table.
  bool announces() const noexcept { return announces_; }

  // As Rounds::submit().
  void send(const std::string& update, const Rounds::Done& confirmed, const Rounds::Done& answered);

 private:
  const Host& host_;
  const Table& table_;
  bool in_use_ = false;
  bool announces_ = false;
  MonoTime ends_at_ = never;  // It is set while single updates are in use but no longer needed.
};

}  // namespace canopy::interest
