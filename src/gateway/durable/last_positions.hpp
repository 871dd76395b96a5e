// The position of each name's last message in one log, for conditional appends.
//
// It is built from the stored chunks when a condition needs it, so other logs pay nothing.
// No I/O.
#pragma once

#include <optional>

#include <canopy/flow.hpp>

#include "gateway/durable/publish_ids.hpp"

namespace canopy::durable {

class LastPositions {
 public:
  explicit LastPositions(std::shared_ptr<IdBudget> budget) : budget_(std::move(budget)) {}
  ~LastPositions() { budget_->names -= positions_.size(); }
  LastPositions(const LastPositions&) = delete;
  LastPositions& operator=(const LastPositions&) = delete;

  // Drops what does not apply to this head. `log` is the number of the hidden queue.
  void follow(std::uint64_t log, const durable::Head& head);
  // add() must get the committed chunks from this position on, in their order.
  std::uint64_t next() const { return end_.sequence + 1; }
  void add(const durable::Chunk& chunk, const durable::Head& head);

  // The empty name stands for the group's own. Returns 0 if no such message is retained, and
  // nothing if that is unknown because the budget was used up.
  std::optional<std::uint64_t> find(std::string_view name, const durable::Head& head) const;

 private:
  const std::shared_ptr<IdBudget> budget_;
  boost::unordered_flat_map<wire::IdHash, std::uint64_t, PublishIds::Hash> positions_;
  std::uint64_t log_ = 0;
  std::uint64_t epoch_ = 0;
  StreamPosition end_;
  std::uint64_t swept_to_ = 0;      // no entry is below this position
  std::uint64_t last_omitted_ = 0;  // the last position whose name found no room
};

}  // namespace canopy::durable
