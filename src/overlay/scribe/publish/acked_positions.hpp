// The positions that roots of ordered groups, or logs, have given to this node's kept messages.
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

  struct Run {
    Range indexes;  // in the group's stream
    wire::Position last;
  };
  struct Log {
    wire::GroupName name;
    std::uint64_t stream = 0;
    std::uint64_t last_id = 0;  // of the latest run; 0 if that is not known
    boost::circular_buffer<Run> runs;
    wire::Position merge;  // the start of a merged order, until a message has a position in it
  };

  explicit AckedPositions(const recovery::SendHistory& history) : history_(history) {}

  void note(const wire::Publish& publish, const wire::Position& last);
  void note_merge(const Id& group, const wire::Position& start) {
    if (Log* log = find_mapped(logs_, group)) log->merge = start;
  }
  // Null if no position of the group's current stream is known.
  const Log* find(const Id& group) const;
  // That of the last of these messages; none unless all of them have consecutive positions.
  wire::Position position_of(const Id& group, const Range& indexes) const;
  // The latest messages, as far as they are beyond `end` (sequencer.hpp), oldest first.
  std::vector<Range> beyond(const Id& group, const wire::Position& end) const;
  void forget_after(const Id& group, std::uint64_t index);

 private:
  bool is_current(const Id& group, const Log& log) const;
  void drop_expired();

  const recovery::SendHistory& history_;
  IdHashMap<Log> logs_;
  std::size_t until_review_ = 0;  // calls of note()
};

}  // namespace canopy::scribe
