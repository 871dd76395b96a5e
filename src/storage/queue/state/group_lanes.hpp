// Decides which message group of a standard queue is served next. A group's messages form a lane
// in the store. A table in memory has a small entry for each lane with messages to deliver.
//
// Lanes with a visible message take turns. When a round is long, every second turn goes to one of
// the quietest lanes: those with the fewest messages since they were last empty. These turns
// alternate between the newest such lane and the oldest in a short line of newcomers, so that
// groups that send again after each turn cannot keep overtaking a newcomer.
//
// The table lacks lanes after the queue is loaded, and beyond Limits::lanes_max. A search then
// walks through the store in slices. While the table is overfull, lanes leave it after their turn,
// so the search always advances and every lane is served. Not thread-safe.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <tuple>
#include <vector>

#include <boost/multi_index/ordered_index.hpp>
#include <boost/multi_index_container.hpp>

#include "storage/queue/state/ready_list.hpp"

namespace canopy::queue {

class GroupLanes {
 public:
  // A round of more turns than this is long.
  static constexpr std::size_t short_round_max = 256;

  // `stored`: the store may already have lanes.
  GroupLanes(QueueNumber queue, const Limits& limits, bool stored);

  void added(const Position& at, const Buffer& record);
  // A message that has been received `receives` times is visible again.
  void returned(const Position& at, Millis since, std::uint32_t receives);
  // Returns the lane's messages that were read ahead, or null.
  ReadyList* read_ahead(std::uint64_t lane);

  // Searches one slice of the store if necessary, and wakes the lanes that are due. Up to
  // `redeliveries` lanes cannot leave the table.
  void refresh(const store::Reader& reader, Millis now, const ReadyList::IsTaken& is_taken,
               std::size_t redeliveries);
  bool needs_search(Millis now) const { return search_from_ != 0 || missing_due_ <= now; }
  // The number of lanes that wait for a turn. Some may turn out to have no visible message.
  std::size_t awake() const { return awake_; }
  // See ReadyList::next_due().
  std::optional<Millis> next_due() const;

  struct Turn {
    std::uint64_t lane;
    ReadyList& unread;
    bool redelivered;  // in the lane's last turn; the caller updates it
  };
  // Requires a lane that is awake. Call end_turn() before adding anything.
  Turn begin_turn();
  void end_turn(const Turn& turn, bool has_redeliveries, Millis now);

 private:
  static constexpr Millis not_due = std::numeric_limits<Millis>::max();
  // A lane that has had this many messages is not quiet.
  static constexpr std::uint32_t noisy_load = 16;

  struct Entry {
    Position unread;            // no unread message lies before it; at `not_due` there is none
    Millis since = 0;           // when it began, or will begin, to wait for its turn
    std::uint64_t ticket = 0;   // orders lanes with the same `since`
    std::uint64_t arrival = 0;  // the sequence of its first message
    std::uint32_t load = 0;     // at most noisy_load
    bool asleep = true;
    bool redelivered = false;

    std::uint64_t lane() const { return unread.lane; }
    std::tuple<bool, Millis, std::uint64_t> turn() const { return {asleep, since, ticket}; }
    std::pair<std::uint32_t, std::uint64_t> noise() const {
      return {asleep ? noisy_load : load, ~arrival};
    }
  };
  // Pointers to inline functions as template arguments would give the table hidden visibility,
  // which GCC 14 warns about.
  struct LaneKey {
    using result_type = std::uint64_t;
    result_type operator()(const Entry& entry) const { return entry.lane(); }
  };
  struct TurnKey {
    using result_type = std::tuple<bool, Millis, std::uint64_t>;
    result_type operator()(const Entry& entry) const { return entry.turn(); }
  };
  struct NoiseKey {
    using result_type = std::pair<std::uint32_t, std::uint64_t>;
    result_type operator()(const Entry& entry) const { return entry.noise(); }
  };
  template <class Key>
  using Index = boost::multi_index::ordered_non_unique<Key>;
  using Table = boost::multi_index_container<
      Entry, boost::multi_index::indexed_by<Index<LaneKey>, Index<TurnKey>, Index<NoiseKey>>>;
  static constexpr int by_turn = 1;
  static constexpr int by_noise = 2;

  bool is_complete() const { return search_from_ == 0 && missing_due_ == not_due; }
  bool may_read_ahead() const { return table_.size() <= limits_.lanes_read_ahead_max; }
  Table::iterator enter(const Position& first, Millis since);
  void update(Table::iterator entry, Millis due, std::uint32_t load);
  ReadyList make_list(const Entry& entry, std::size_t items_max) const;
  void add_newcomer(std::uint64_t lane);
  const Entry& choose();
  void wake(Millis now);
  void search(const store::Reader& reader, Millis now, const ReadyList::IsTaken& is_taken,
              std::size_t awake_max);
  void found(const Position& first, std::uint32_t load, Millis now);

  QueueNumber queue_;
  const Limits& limits_;
  Table table_;
  std::size_t awake_ = 0;
  std::uint64_t last_ticket_ = std::uint64_t{1} << 63;  // above all sequences
  std::uint64_t long_round_turns_ = 0;
  std::vector<std::uint64_t> newcomers_;  // lanes, oldest first
  // A cache of the lanes that had a regular turn in a long round. They are not newcomers.
  std::vector<std::uint16_t> regulars_;
  std::map<std::uint64_t, ReadyList> read_ahead_;
  std::optional<ReadyList> current_;  // for the turn of a lane that is not read ahead

  bool loading_;                  // the first search has not ended
  std::uint64_t search_from_;     // a lane; 0: no search is running
  Millis missing_due_ = not_due;  // the earliest message of the lanes left to the next search
};

}  // namespace canopy::queue
