// The table of a log with Head::keep_last, which has the last message of each name. No I/O.
//
// A record is a Chunk with one message. Its key has the message's subject, or the empty name for
// the group's own. A removal is a message like any other, so that a returning reader learns of it.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>

#include "gateway/durable/layout.hpp"

namespace canopy::durable {

// The table has every message up to Head::values_to. It lags only while it is being filled.
inline bool has_whole_table(const Head& head) {
  return head.keep_last() && head.values_to() == head.last();
}

// What one transaction writes to the table. Only a name's last message is encoded.
class TableChanges {
 public:
  // The chunks must be valid, have their positions and times, and come in their order.
  void add(const Chunk& chunk);
  const Chunk* find(const std::string& name) const;
  void move_to(std::vector<queue::RecordChange>& changes);

 private:
  boost::unordered_flat_map<std::string, Chunk> values_;
  std::string name_;  // saves an allocation for each lookup
};

// The two halves of READ_VALUES. `stored` are the records of the table that the read has found.
queue::ReadRecords values_to_read(const Call& call);
// Returns false if a record is damaged.
bool add_values(const Call& call, std::span<const queue::Record> stored, Answer& answer);

}  // namespace canopy::durable
