// The messages of loans (scribe/loan/README.md).
#pragma once

#include "overlay/wire/scribe_messages.hpp"

namespace canopy::wire {

// The values of LoanCall::step. A peer ignores others.
namespace loan_step {
// From the borrower to the root:
inline constexpr std::uint32_t ask = 1;
inline constexpr std::uint32_t take = 2;       // after the publish `last_id`, if that is set
inline constexpr std::uint32_t claim = 3;      // `count` numbers the claims
inline constexpr std::uint32_t give_back = 4;  // also sent by a member that has lost the borrower
inline constexpr std::uint32_t withdraw = 14;  // instead of `take`
// From the root to the borrower:
inline constexpr std::uint32_t grant = 5;  // the group has `count` members
inline constexpr std::uint32_t adopt = 6;  // answers the claim `count`
inline constexpr std::uint32_t recall = 7;
inline constexpr std::uint32_t settled = 8;
// From a peer of the tree to the borrower:
inline constexpr std::uint32_t report = 9;  // `count` is 1 if the peer is a member
inline constexpr std::uint32_t leave = 10;
inline constexpr std::uint32_t want_last = 11;
// From the borrower to a member:
inline constexpr std::uint32_t last = 12;
// From a member that does not hear the borrower, up the tree:
inline constexpr std::uint32_t complain = 13;
// From a borrower that is the only member, up the tree, so that its last message survives it:
inline constexpr std::uint32_t deposit = 15;
}  // namespace loan_step

// A step in the life of one loan. Those for the root can be routed.
struct LoanCall {
  Id group = {};
  PeerRef origin = {};  // the borrower, whoever sends the call
  std::uint32_t serial = 0;
  std::uint32_t step = 0;
  std::uint32_t count = 0;
  std::uint64_t number = 0;  // the latest one (scribe/state/loss_meter.hpp)
  std::uint64_t reign = 0;   // as in Multicast
  std::uint64_t last_id = 0;
  Buffer body = {};                 // of the message `last_id`
  bool ignore_subscribers = false;  // as in GroupState
  Peers children = {};
  Chain chain = {};           // of the message `last_id`
  bool takes_chains = false;  // in a report, since 0.5.0
  bool drops = false;         // in a report: see loan::spares_link()

  LoanRef loan() const noexcept { return {origin, serial}; }
};

// Messages and receipts of any number of loans.
struct LoanData {
  Buffer header = {};  // scribe/loan/loan_records.hpp
  Buffer body = {};
  // Only for the sender's outbox, as in InterestData.
  Id key = {};
  bool urgent = false;
};

}  // namespace canopy::wire
