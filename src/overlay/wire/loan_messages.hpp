// The messages of loans (scribe/loan/README.md), as plain structs. Under a loan, a group's sole
// publisher, the *borrower*, numbers its messages in place of the root and sends them directly.
#pragma once

#include "overlay/wire/scribe_messages.hpp"

namespace canopy::wire {

// The values of LoanCall::step. A peer ignores others.
namespace loan_step {
// From the borrower to the root:
inline constexpr std::uint32_t ask = 1;
inline constexpr std::uint32_t take = 2;       // It follows the publish `last_id`, if that is set.
inline constexpr std::uint32_t claim = 3;      // `count` numbers the claims.
inline constexpr std::uint32_t give_back = 4;  // A member that has lost the borrower sends it too.
inline constexpr std::uint32_t withdraw = 14;  // It is sent instead of `take`.
// From the root to the borrower:
inline constexpr std::uint32_t grant = 5;  // The group has `count` members.
inline constexpr std::uint32_t adopt = 6;  // It answers the claim with the number `count`.
inline constexpr std::uint32_t recall = 7;
inline constexpr std::uint32_t settled = 8;
// From a peer of the tree to the borrower:
inline constexpr std::uint32_t report = 9;  // `count` is 1 if the peer is a member.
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
  PeerRef origin = {};  // This is the borrower, whoever sends the call.
  std::uint32_t serial = 0;
  std::uint32_t step = 0;
  std::uint32_t count = 0;
  std::uint64_t number = 0;  // The group's latest number (scribe/state/loss_meter.hpp).
  std::uint64_t reign = 0;   // See Multicast::reign.
  std::uint64_t last_id = 0;
  Buffer body = {};                 // The body of the message `last_id`.
  bool ignore_subscribers = false;  // See GroupState::ignore_subscribers.
  Peers children = {};
  Chain chain = {};    // The chain of the message `last_id`.
  bool drops = false;  // A report carries this for loan::spares_link().

  LoanRef loan() const noexcept { return {origin, serial}; }
};

// Messages and receipts of any number of loans.
struct LoanData {
  Buffer header = {};  // scribe/loan/loan_records.hpp has its format.
  Buffer body = {};
  // These two are not transmitted. They are for the sender's outbox, as in InterestData.
  Id key = {};
  bool urgent = false;
};

}  // namespace canopy::wire
