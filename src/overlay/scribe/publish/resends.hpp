// Works out which acknowledged messages an ordered group's new root lacks, and rebuilds their
// publishes from the send history (../../PROTOCOLS.md, "After a root's failure").
//
// It owns the positions of this node's kept messages, and knows whether a resend is unfinished.
// The history must outlive it. No I/O and no clock. Not thread-safe.
#pragma once

#include <list>
#include <memory>
#include <vector>

#include "overlay/scribe/publish/acked_positions.hpp"
#include "overlay/scribe/publish/pending_publish.hpp"

namespace canopy::scribe {

class Resends {
 public:
  using Range = recovery::SendHistory::Range;

  explicit Resends(const recovery::SendHistory& history) : acked_(history) {}

  // --- Positions. The message must have been kept in the history. ---

  void note_acked(const wire::Publish& message, const wire::Position& last) {
    acked_.note(message, last);
  }
  void note_merge(const Id& group, const wire::Position& first) { acked_.note_merge(group, first); }
  // Returns null if no root has given a position to a message of the group's current stream.
  const AckedPositions::Log* find_acked(const Id& group) const { return acked_.find(group); }
  wire::Position position_of(const Id& group, const recovery::KeptBatch& batch) const;

  // --- Resending. `end` is the last position that the new root has recovered. ---

  // Returns the indexes of the messages that the root lacks, oldest first.
  std::vector<Range> missing(const Id& group, const wire::Position& end) const {
    return acked_.beyond(group, end);
  }
  // Counts those of them that the history still has.
  std::uint64_t kept_beyond(const Id& group, const wire::Position& end) const;

  // Returns what all publishes of one resend have in common, except for the publisher's identity
  // and the timeout. The group must have missing messages. `done` may be empty.
  PendingPublish make_blank(const Id& group, const PublishCompletion& done) const;
  // Inserts copies of `blank` for the kept messages in `ranges`, a non-empty result of missing(),
  // and forgets their positions. `queue` holds the recalled publishes, and stays in the order of
  // the ids. Returns the number of inserted messages.
  std::uint64_t insert_kept(std::list<PendingPublish>& queue, const std::vector<Range>& ranges,
                            const PendingPublish& blank, MonoTime now);
  // Whether a copy of any blank still exists and has not completed.
  bool is_resending() const { return unfinished_.use_count() > 1; }

 private:
  const recovery::SendHistory::Stream& history_of(const Id& group) const;

  AckedPositions acked_;
  // The completion of each resent publish holds a reference.
  std::shared_ptr<void> unfinished_ = std::make_shared<char>();
};

}  // namespace canopy::scribe
