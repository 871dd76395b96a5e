// Holds a publisher's copies for patterns until the group of their name has given its verdict.
// Verdicts arrive in any order, so each name has a queue, which keeps the publisher's order. A
// group that does not answer delays no other name. No I/O.
#pragma once

#include <deque>
#include <functional>

#include "overlay/channel/pending_batch.hpp"
#include "overlay/interest/index.hpp"

namespace canopy::delivery {

class VerdictQueues {
 public:
  // Gets the items from `first` up to `end`, which have the same name, verdict and clearance. It
  // must finish one copy of each, and must not call this class.
  using Release =
      std::function<void(channel::PendingBatch&, std::uint32_t first, std::uint32_t end)>;

  explicit VerdictQueues(Release release) : release_(std::move(release)) {}

  // Adds one copy to each of these items, which must have one name.
  void add(channel::PendingBatch& pending, std::uint32_t first, std::uint32_t end);
  // Releases the name's oldest items as far as they have verdicts.
  void review(std::string_view creator, std::string_view name);

 private:
  struct Waiting {
    channel::PendingBatch* pending = nullptr;
    std::uint32_t first = 0;
    std::uint32_t end = 0;
  };

  const Release release_;
  std::map<std::uint64_t, std::deque<Waiting>> queues_;  // The key is the name's hash.
};

}  // namespace canopy::delivery
