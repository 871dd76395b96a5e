// The stored messages whose publish ids a transaction's appends repeat, so that a repeat with
// another payload or subject can be refused. It keeps only their digests. No I/O.
#pragma once

#include <map>
#include <set>

#include "gateway/durable/layout.hpp"
#include "gateway/durable/publish_ids.hpp"

namespace canopy::durable {

// One for each message. Headers do not count, because a retry may have new ones.
std::vector<std::size_t> digests_of(const Chunk& chunk);

class Originals {
 public:
  // `first` is the log's oldest position.
  void expect_repeats(const Chunk& chunk, const PublishIds& ids, std::uint64_t first);
  // Pass the result of each read to take(), until there is none.
  std::optional<queue::ReadRecords> next_read() const;
  void take(const std::vector<queue::Record>& chunks);

  // Whether the message at `position` has another digest. `changes` has the chunks that are not
  // stored yet. A message that the log no longer retains counts as the same.
  bool differs(std::uint64_t position, std::size_t digest,
               const std::vector<queue::RecordChange>& changes);

 private:
  void note(const std::string& stored_chunk);

  std::set<std::uint64_t> unread_;
  std::map<std::uint64_t, std::size_t> digests_;  // by position
};

}  // namespace canopy::durable
