// Says which members get which messages of a delivery on a shared channel. Delivery::runs repeats
//
//     number of consecutive messages | number of members | the members' ids
#pragma once

#include <algorithm>
#include <span>

#include <boost/container/small_vector.hpp>

#include "overlay/wire/interest_messages.hpp"

namespace canopy::channel {

// Call add_member() for each member that gets a message, and then end_message(). Consecutive
// messages with the same members form one run.
class RunWriter {
 public:
  explicit RunWriter(interest::pb::Delivery& delivery) : delivery_(delivery) {}

  void add_member(std::uint64_t id, bool is_worker) {
    members_.push_back(id);
    if (is_worker && std::ranges::find(delivery_.workers(), id) == delivery_.workers().end())
      delivery_.add_workers(id);
  }

  // Does nothing unless members have been added since the last call. They get `count` messages.
  void end_message(std::uint32_t count = 1) {
    if (members_.empty()) return;
    auto& runs = *delivery_.mutable_runs();
    if (!runs.empty() &&
        std::equal(members_.begin(), members_.end(), runs.begin() + last_ + 2, runs.end())) {
      runs[last_] += count;
    } else {
      last_ = runs.size();
      runs.Add(count);
      runs.Add(members_.size());
      for (const std::uint64_t id : members_) runs.Add(id);
    }
    members_.clear();
  }

 private:
  interest::pb::Delivery& delivery_;
  boost::container::small_vector<std::uint64_t, 8> members_;
  int last_ = 0;  // The latest run starts at this index.
};

// Calls `visit(messages, members)` for each run while that returns true. Returns whether the runs
// are well-formed, cover the delivery's messages, and were all visited.
template <class Visit>
bool for_each_run(const interest::pb::Delivery& delivery, const Visit& visit) {
  std::uint32_t left = delivery.count();
  if (!delivery.shared()) {
    if (left == 0) return true;
    const std::uint64_t only = delivery.member();
    return visit(left, std::span(&only, 1));
  }
  std::span rest(delivery.runs().data(), static_cast<std::size_t>(delivery.runs_size()));
  // Both numbers of a run must be at least 1. Subtracting 1 makes a zero fail the comparison.
  while (rest.size() > 2 && rest[0] - 1 < left && rest[1] - 1 < rest.size() - 2) {
    const auto messages = static_cast<std::uint32_t>(rest[0]);
    if (!visit(messages, rest.subspan(2, rest[1]))) return false;
    left -= messages;
    rest = rest.subspan(2 + rest[1]);
  }
  return left == 0 && rest.empty();
}

}  // namespace canopy::channel
