// Keeps this peer's records of created names equal to those of the ring, saves them on disk, and
// checks a root's states against them. README.md explains the protocol. No I/O. Not thread-safe.
//
// The record of a durable group also has its subjects. They stay in the Index while the group
// exists, so that no publisher skips a log when the owners of the table's entries are out of reach.
#pragma once

#include <list>
#include <map>

#include "overlay/interest/index.hpp"
#include "overlay/interest/rounds.hpp"
#include "overlay/scribe/common/deadline_set.hpp"

namespace canopy::interest {

// Whether any record of `a` has a change that the one at the same place in `b` lacks.
bool has_later_record(const pb::Names& a, const pb::Names& b);

class NameRecords {
 public:
  struct Hooks {
    std::function<WallTime()> wall_now;
    // Saves chunks of records, as peer::Host::keep_names() does.
    std::function<void(const std::vector<std::string>&, bool replaces)> keep;
  };
  // Gets the subjects whose texts are new in the Index.
  using OnTexts = std::function<void(std::vector<Filter>)>;

  NameRecords(const Host& host, Index& index, Rounds& rounds, Hooks hooks, OnTexts on_texts)
      : host_(host),
        index_(index),
        rounds_(rounds),
        hooks_(std::move(hooks)),
        on_texts_(std::move(on_texts)) {}
  ~NameRecords();
  NameRecords(const NameRecords&) = delete;
  NameRecords& operator=(const NameRecords&) = delete;

  // --- The disk ---
  // Takes one of the chunks that were given to Hooks::keep, before the peer starts.
  void restore(std::string_view chunk);
  // Replaces what the disk has, as after a failure to write.
  void save_all();
  // The file also holds this state for peer::NameSync.
  const pb::SyncState& sync_state() const noexcept { return disk_only_.sync_state(); }
  void save_sync_state(pb::SyncState state);

  // --- These implement scribe::NameMemory ---
  scribe::NameHistory history_of(const wire::GroupState& state) const;
  scribe::Validity validity_of(const wire::GroupState& state) const;
  bool is_recorded(const wire::GroupState& state) const;
  void record(const wire::GroupState& state, const std::function<void()>& done);
  MonoTime sealed_at(const Id& group) const;
  bool is_durable(const Id& group, const wire::GroupName& name) const;

  // --- Confirming changes ---
  static NameKey key_of(const wire::GroupName& name);
  const NameRecord* find(const wire::GroupName& name) const { return names().find(key_of(name)); }
  // Adds this peer's record. If it has none, the entry has only the key, and take() ignores it.
  void add_record(const NameKey& key, pb::Names& to) const;
  // Takes the records, and tells all peers of them. `done` may be empty, and is called later.
  void spread(const pb::Names& records, const std::function<void()>& done);

  // --- Other peers ---
  // Starts an exchange of the records in which the two peers differ.
  void compare_with(PeerRef peer) const;
  // Adds the checksum of each bucket that is not empty.
  void describe(pb::NameBuckets& buckets) const;
  // Sends the records that differ from the peer's, and asks for its own.
  void answer(PeerRef to, const pb::NameBuckets& theirs);
  // Merges and saves these records. Returns whether any of them was new.
  bool take(const pb::Names& names);
  // Returns whether the frame was for this class.
  bool on_frame(PeerRef from, const pb::Frame& frame);
  void tick();

  const CreatedNames& names() const noexcept { return index_.created_names(); }
  std::size_t size() const noexcept { return names().size(); }
  std::size_t subjects() const noexcept { return subjects_; }

 private:
  struct Log {
    wire::GroupName name;
    std::string subjects;           // This is an encoded durable::Subjects.
    std::list<Entry> entries = {};  // They are in the Index, so they must not move.
  };
  enum class Source : std::uint8_t { disk, peer };
  struct Unsent {
    pb::Names names;
    std::size_t bytes = 0;
    std::vector<std::function<void()>> waiters = {};
  };

  std::string_view subjects_of(const NameKey& key) const;
  bool merge(const pb::NameRecord& entry, Source source);
  void seal(std::uint64_t id, MonoTime time);
  void write_seal(pb::NameRecord& entry) const;
  void read_seal(const pb::NameRecord& entry);
  void set_subjects(const NameKey& key, const wire::GroupName& name, const std::string& subjects);
  void write(const NameRecord& record, pb::NameRecord& to) const;
  void for_each_chunk(const std::vector<std::size_t>& buckets,
                      const std::function<void(pb::Names&)>& visit) const;
  void send_buckets(PeerRef to, const std::vector<std::size_t>& buckets) const;
  void append(const pb::Names& chunk);
  void send_round(Unsent unsent);
  void compare_with_neighbors() const;

  const Host& host_;
  Index& index_;
  Rounds& rounds_;
  const Hooks hooks_;
  const OnTexts on_texts_;
  std::map<NameKey, Log> logs_;  // Only the logs that have subjects are here.
  std::size_t subjects_ = 0;
  // The times that sealed_at() returns, by NameKey::id.
  scribe::DeadlineSet<std::uint64_t> sealed_;
  // `on_texts_` gets these in the next tick, by when the groups on disk have been restored.
  std::vector<Filter> new_texts_;
  std::vector<Unsent> unsent_;
  pb::Names disk_only_;  // a chunk that has only the SyncState
  // The number of records on disk, including those that later ones have replaced.
  std::size_t saved_ = 0;
  MonoTime compare_at_ = never;
};

}  // namespace canopy::interest
