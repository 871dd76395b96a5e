// One gateway's ownership of one partition, from its claim to its release or loss. It holds the
// lease, the epoch that fences statements, and the log records that wait for a commit.
//
// An error leaves a statement's outcome unknown. The ownership is then in doubt until the log
// writer has claimed the partition again, which fences the statement and proves that everything
// visible is replicated. Thread-safe.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>

#include <boost/system/result.hpp>

#include "base/buffer.hpp"
#include "storage/postgres/database.hpp"
#include "storage/postgres/history.hpp"

namespace canopy::postgres {

class PartitionOwnership {
 public:
  // Called on the writer's thread.
  struct Listener {
    std::function<void(std::uint64_t index)> persisted;
    // The records from `first` on did not fit into the database. submit() refuses until resume().
    std::function<void(std::uint64_t first)> dropped;
  };
  struct Claim {
    std::uint32_t partition = 0;
    std::uint64_t token = 0;  // random
    std::uint64_t epoch = 0;
    std::uint64_t last = 0;  // index of the log's last record
    std::uint64_t beat = 0;
    std::string server = {};  // when the server started, which identifies it
  };
  enum class Stage : std::uint8_t { serving, handing_over, released, ended };

  // Neither `database` nor `wake_writer` is used once the ownership has ended.
  PartitionOwnership(const Claim& claim, Database& database, std::function<void()> wake_writer);

  const Claim& claim() const { return claim_; }
  // No other gateway can own the partition before this time.
  MonoTime lease_end() const { return lease_end_; }
  bool has_lease() const;

  // Stages only advance.
  Stage stage() const;
  void advance(Stage stage);
  // Returns false if it is still serving after that time.
  bool wait_while_serving(Duration time_max);

  // Repeats a query until it succeeds. Its first parameters are the partition, epoch and token.
  // Returns nothing if the ownership ends first.
  std::optional<Rows> read(std::string_view sql, const Parameters& parameters);
  // Likewise repeats an idempotent change of a file, until a later commit of the log writer has
  // confirmed it. The fourth parameter is a beat: if the partition's row is behind it, the
  // statement must do nothing and return no row. Also returns false if the database is full.
  bool write(std::string_view sql, const Parameters& parameters);

  // Valid while the pool exists.
  const Room& room() const { return database_.room(); }

  // Returns the record's index, or queue_full.
  boost::system::result<std::uint64_t> submit(Buffer record);
  // A listener is never called after it has been replaced.
  void listen(Listener listener);
  void resume();

  // --- For the log writer ---

  struct Unwritten {
    Mark previous;  // the last confirmed commit
    std::vector<Buffer> records;
    std::uint64_t file_changes = 0;  // made so far
    bool has_file_changes = false;   // that wait for a commit
  };
  Unwritten unwritten(std::size_t bytes_max) const;
  // Of the commit that confirmed the last change of a file.
  std::uint64_t files_beat() const;
  // Confirms a commit that was sent after `file_changes` had been made. A new epoch ends the doubt.
  // Returns false if the log cannot end there.
  bool confirm(const Mark& row, MonoTime lease_end, std::uint64_t file_changes = 0);
  // Drops all unwritten records. None of them may be in doubt.
  void drop_unwritten();
  void doubt(const std::string& reason);
  // Why it is in doubt; empty if it is not.
  std::string doubt_reason() const;

 private:
  using Lock = std::unique_lock<std::mutex>;

  // Returns with the lock held. `epoch` is the one in which the statement succeeded.
  std::optional<Rows> repeat(Lock& lock, std::string_view sql, const Parameters& parameters,
                             bool is_write, std::uint64_t& epoch);

  const Claim claim_;
  Database& database_;
  const std::function<void()> wake_writer_;
  std::atomic<MonoTime> lease_end_{MonoTime()};

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  Stage stage_ = Stage::serving;
  Mark confirmed_;
  std::string doubt_;
  std::deque<Buffer> pending_;
  std::size_t pending_bytes_ = 0;
  bool has_dropped_ = false;
  std::uint64_t file_changes_ = 0;
  std::uint64_t confirmed_file_changes_ = 0;
  std::uint64_t files_beat_ = 0;
  Listener listener_;
};

}  // namespace canopy::postgres
