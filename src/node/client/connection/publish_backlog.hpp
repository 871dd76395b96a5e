// The published messages that have no final outcome yet: those in flight, and those that
// wait to be sent again. A batch is identified by the number of its first message. No I/O.
#pragma once

#include <functional>
#include <map>
#include <utility>

#include <boost/icl/interval_set.hpp>

#include "overlay/wire/batch.hpp"

namespace canopy::client {

wire::Batch messages_of(const wire::Batch& batch, std::uint64_t offset, std::uint32_t count);

class PublishBacklog {
 public:
  void sent(std::uint64_t first, const wire::Batch& batch);

  // Whether these are one or more unanswered messages of one batch.
  bool is_in_flight(std::uint64_t first, std::uint32_t count) const;
  void for_each_in_flight(const std::function<void(std::uint64_t, std::uint32_t)>& visit) const;

  // Both take messages of one batch out of flight. retry() keeps them to be sent again.
  void settle(std::uint64_t first, std::uint32_t count);
  void retry(std::uint64_t first, std::uint32_t count);
  void retry_all();

  void hold(std::uint64_t first, const wire::Batch& batch) { waiting_[first] = batch; }
  // Removes the earliest waiting batch, or only its first message.
  std::pair<std::uint64_t, wire::Batch> take_waiting(bool one_message);

  // Removes the waiting batches that start in this range.
  std::map<std::uint64_t, wire::Batch> withdraw(std::uint64_t first, std::uint32_t count);

  std::uint64_t first_waiting() const { return waiting_.begin()->first; }
  bool has_waiting() const noexcept { return !waiting_.empty(); }
  std::size_t batches_in_flight() const noexcept { return in_flight_.size(); }
  std::size_t messages_in_flight() const noexcept { return messages_; }

 private:
  using Numbers = boost::icl::interval_set<std::uint64_t>;

  struct InFlight {
    wire::Batch batch;
    Numbers unanswered;
  };

  std::map<std::uint64_t, InFlight> in_flight_;
  std::map<std::uint64_t, wire::Batch> waiting_;
  std::size_t messages_ = 0;
};

}  // namespace canopy::client
