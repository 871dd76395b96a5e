// The receipt handles that an owner has lately sent to other gateways. If an answer is lost, only
// the owner can give its messages back. Those of a forgotten answer return after their visibility
// timeout. No I/O; one thread.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "storage/placement/call_codec.hpp"
#include "storage/placement/ownership.hpp"

namespace canopy::routing {

class SentReceipts {
 public:
  using Call = std::pair<placement::GatewayId, std::uint64_t>;

  // The oldest answers are forgotten beyond these.
  static constexpr std::size_t handles_max = 20'000;
  static constexpr Duration lifetime = std::chrono::minutes(1);

  void add(const Call& call, placement::GiveBack receipts, MonoTime now);
  // Returns the receipts, but only once. They are valid until the next change.
  const placement::GiveBack* withdraw(const Call& call);
  // A gateway also gives back an answer that arrives after it was withdrawn.
  bool was_withdrawn(const placement::GiveBack& receipts) const;
  void expire(MonoTime now);

 private:
  std::map<Call, placement::GiveBack> answers_;
  std::deque<std::pair<MonoTime, Call>> by_age_;
  std::set<std::string> withdrawn_;  // the first handle of each
  std::size_t handles_ = 0;
};

}  // namespace canopy::routing
