// Keeps the owners in the table alive with one multicast for all of them. No I/O. Not thread-safe.
//
// Every ten heartbeats the root sends a digest. Shortly before the next one, each owner sends a
// sign of life up the tree. The digest names the owners whose sign was missing, which then age and
// expire unless they answer with a reminder. Its hash lets a peer find that its table differs.
#pragma once

#include "overlay/interest/changes.hpp"

namespace canopy::interest {

class Liveness {
 public:
  Liveness(const Host& host, Table& table, Rounds& rounds, Changes& changes)
      : host_(host), table_(table), rounds_(rounds), changes_(changes) {}

  // An update has been applied.
  void note_update();
  void on_sign(const pb::Sign& sign);
  // Returns whether this peer should compare its table with its parent's.
  bool on_digest(const pb::Digest& digest);
  void tick();
  // Table::age() forgets an owner after this many calls without a sign of life.
  unsigned silent_rounds_max() const;

 private:
  void send_digest();

  const Host& host_;
  Table& table_;
  Rounds& rounds_;
  Changes& changes_;

  // The versions in the signs of life since the last digest, by boot mark.
  std::map<std::uint64_t, std::uint64_t> signs_;
  MonoTime sign_at_ = never;
  MonoTime digest_at_ = never;
  MonoTime age_at_ = never;
  MonoTime updated_at_ = {};
  unsigned mismatches_ = 0;  // This counts the consecutive digests that differed from the table.
};

}  // namespace canopy::interest
