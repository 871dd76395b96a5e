// The positions that roots of ordered groups have given to this node's kept messages.
// After a change of root, they tell which messages the new root lacks.
//
// Messages with consecutive positions share an entry. At the limits, a group forgets its oldest
// entry. No I/O. Not thread-safe.
#pragma once

#include <vector>

#include <boost/circular_buffer.hpp>

#include "overlay/scribe/recovery/send_history.hpp"

namespace canopy::scribe {

class AckedPositions {
 public:
  using Range = recovery::SendHistory::Range;

  // A run consists of consecutive messages that have consecutive positions.
  struct Run {
    Range indexes;        // The messages' indexes in the group's stream.
    wire::Position last;  // The position of the last message.
  };
  struct Log {
    wire::GroupName name;
    std::uint64_t stream = 0;
    std::uint64_t last_id = 0;  // The sequence number of the latest message, or 0 if unknown.
    boost::circular_buffer<Run> runs;  // The oldest comes first.
    wire::Position merge;  // The start of a merged order, until a message has a position in it.
  };

  explicit AckedPositions(const recovery::SendHistory& history) : history_(history) {}

  const recovery::SendHistory& history() const noexcept { return history_; }

  // `last` is the position of the batch's last message. A batch that does not follow all noted
  // ones in its stream is ignored.
  void note(const wire::Publish& publish, const wire::Position& last);
  void note_merge(const Id& group, const wire::Position& start) {
    if (Log* log = find_mapped(logs_, group)) log->merge = start;
  }
  // Returns null if no position of the group's current stream is known.
  const Log* find(const Id& group) const;
  // Returns the position of the last of these messages, or none unless one run has all of them.
  wire::Position position_of(const Id& group, const Range& indexes) const;
  // Returns the latest messages for which is_beyond() holds (sequencer.hpp), oldest first.
  std::vector<Range> beyond(const Id& group, const wire::Position& end) const;
  // Forgets the positions of the messages after this index. The group must have a log.
  void forget_after(const Id& group, std::uint64_t index);

 private:
  bool is_current(const Id& group, const Log& log) const;
  void drop_expired();

  const recovery::SendHistory& history_;
  IdHashMap<Log> logs_;
  std::size_t until_review_ = 0;  // The calls of note() that remain until drop_expired() runs.
};

}  // namespace canopy::scribe
