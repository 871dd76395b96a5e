// Applies a batch of calls to one log. It starts from stored records and yields changes to them, so
// no state is cached that a takeover or a migration could outdate. No I/O.
#pragma once

#include <map>

#include "gateway/durable/last_positions.hpp"
#include "gateway/durable/layout.hpp"
#include "gateway/durable/originals.hpp"
#include "gateway/durable/publish_ids.hpp"
#include "gateway/durable/value_table.hpp"
#include "storage/queue/format/clock_record.hpp"

namespace canopy::durable {

// Whether the log with this encoded definition has the call's `first_store` and `life`.
bool is_meant_by(const durable::Call& call, const std::string& definition);

class Transaction {
 public:
  static constexpr std::size_t consumers_max = 512;

  // The records that the constructor needs.
  static queue::ReadRecords records_for(const std::vector<durable::Call>& calls);

  // `now` is in Unix milliseconds. For `writer`, see durable::begin_epoch().
  Transaction(std::vector<queue::Record> records, std::uint64_t now, std::uint64_t writer,
              queue::ClockSteps clock_steps = {});

  // Retention comes first. Pass each call to prepare(), which takes new limits and purges from it.
  // If retention is then exceeded, read oldest_extents() and pass them to trim(). If a purge ends
  // within a chunk, read chunk_to_split() and pass it to split().
  void prepare(const durable::Call& call);
  bool exceeds_retention() const;
  queue::ReadRecords oldest_extents() const;
  void trim(const std::vector<queue::Record>& extents);
  std::optional<queue::ReadRecords> chunk_to_split() const;
  void split(const std::vector<queue::Record>& chunks);

  // A log that has just been given keep_last fills its table over several transactions. Until then
  // it trims only what the table has. Read unapplied_chunks(), and pass them to fill_table().
  bool lacks_values() const { return head_.keep_last() && !has_whole_table(head_); }
  bool can_fill_table() const { return lacks_values() && !has_damaged_chunk_; }
  queue::ReadRecords unapplied_chunks() const;
  void fill_table(const std::vector<queue::Record>& chunks);

  const durable::Head& head() const { return head_; }
  // Needed for appends with publish ids. The index must agree with head().
  void use_ids(PublishIds& ids) { ids_ = &ids; }
  // Such appends also need the messages that they repeat.
  Originals& originals() { return originals_; }
  // Needed for conditions about a name, unless the log has its table. The index must have reached
  // the end of head().
  void use_names(const LastPositions& names) { names_ = &names; }
  // Forgets the publish ids of a log that has had none for long. Call it before apply().
  // If they have expired, that needs use_ids().
  void expire_ids();
  bool have_ids_expired() const;

  // The answer holds once the changes are committed.
  durable::Answer apply(durable::Call call);
  std::vector<queue::RecordChange> take_changes();
  // If so, delete the hidden queue instead of writing the changes.
  bool deletes_log() const { return deleted_; }
  // Empty unless a call has read or written the definition of a log that still exists.
  std::string definition() const;
  bool changes_definition() const { return redefined_; }

 private:
  bool may_purge(const durable::Call& call) const;
  bool may_trim() const { return !head_.keep_last() || head_.first() <= head_.values_to(); }
  boost::system::result<std::uint64_t, errc> last_position_of(const std::string& name) const;
  std::uint64_t age_of(std::uint64_t time) const;
  bool is_too_old() const;
  bool is_too_large() const;
  void create(const durable::Call& call);
  errc append(durable::Call& call, durable::Answer& answer);
  errc check_condition(const durable::Call& call, durable::Answer& answer) const;
  void add_chunk(durable::Chunk& chunk);
  void add_new_messages(durable::Call& call, durable::Answer& answer);
  std::uint32_t add_repeats(const durable::Chunk& chunk, std::span<const std::size_t> digests,
                            durable::Repeat repeat, durable::Answer& answer);
  void renew_ids(durable::Answer& answer);
  void expire_receipts();
  errc open(const durable::Call& call, durable::Answer& answer);
  errc check_filter(const std::string& name, const durable::Call& call, durable::Answer& answer);
  errc commit(const std::string& name, std::uint64_t position);
  errc execute(durable::Call& call, durable::Answer& answer);
  bool get(const std::string& key, google::protobuf::MessageLite& value) const;
  void put(const std::string& key, const std::string& value);

  const std::uint64_t now_;
  const queue::ClockSteps clock_steps_;
  const std::uint64_t writer_;
  std::map<std::string, std::string> records_;
  durable::Head head_;  // its epoch is 0 if there is no log
  std::vector<queue::RecordChange> changes_;
  PublishIds* ids_ = nullptr;
  Originals originals_;
  const LastPositions* names_ = nullptr;
  std::map<std::string, std::uint64_t> added_names_;  // what this transaction adds to `names_`
  TableChanges table_;
  std::uint64_t purge_position_ = 0;  // messages before it are removed
  std::uint64_t purge_time_ = 0;      // and so are those stored before this
  std::optional<durable::Extent> to_split_;
  bool only_newest_ = false;        // trim() has found that one chunk is left
  bool unfinished_ = false;         // trim() has run out of extents
  bool has_damaged_chunk_ = false;  // or lacks one; fill_table() has found that
  bool deleted_ = false;
  bool redefined_ = false;
};

}  // namespace canopy::durable
