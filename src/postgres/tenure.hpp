// One gateway's ownership of one partition, from its claim to its release or loss. It holds the
// lease, the epoch that fences statements, and the log records that wait for a commit.
//
// An error leaves a statement's outcome unknown. The tenure is then in doubt until the log writer
// has claimed the partition again, which fences the statement and proves that everything visible
// is replicated. Thread-safe.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>

#include <boost/system/result.hpp>

#include "base/buffer.hpp"
#include "postgres/database.hpp"

namespace canopy::postgres {

class Tenure {
 public:
  struct Claim {
    std::uint32_t partition = 0;
    std::uint64_t token = 0;  // random
    std::uint64_t epoch = 0;
    std::uint64_t last = 0;  // index of the log's last record
  };
  enum class Stage : std::uint8_t { serving, handing_over, released, ended };

  // Neither `database` nor `wake_writer` is used once the tenure has ended.
  Tenure(const Claim& claim, Database& database, std::function<void()> wake_writer);

  const Claim& claim() const { return claim_; }
  // No other gateway can own the partition before this time.
  MonoTime lease_end() const { return lease_end_; }
  bool has_lease() const;

  // Stages only advance.
  Stage stage() const;
  void advance(Stage stage);
  // Returns false if it is still serving after that time.
  bool wait_while_serving(Duration time_max);

  // Repeats an idempotent statement until it succeeds. Its first parameters are the partition,
  // epoch and token. Returns nothing if the tenure ends first.
  std::optional<Rows> run(std::string_view sql, const Parameters& parameters);

  // Returns the record's index, or queue_full.
  boost::system::result<std::uint64_t> submit(Buffer record);
  // The listener is called on the writer's thread, and never after it has been replaced.
  void on_persisted(std::function<void(std::uint64_t index)> listener);

  // --- For the log writer ---

  struct Unwritten {
    std::uint64_t epoch = 0;
    std::uint64_t previous = 0;
    std::vector<Buffer> records;
  };
  Unwritten unwritten(std::size_t bytes_max) const;
  // A new epoch ends the doubt. Returns false if the log cannot end at `last`.
  bool confirm(std::uint64_t epoch, std::uint64_t last, MonoTime lease_end);
  void doubt(const std::string& reason);
  // Why it is in doubt; empty if it is not.
  std::string doubt_reason() const;

 private:
  const Claim claim_;
  Database& database_;
  const std::function<void()> wake_writer_;
  std::atomic<MonoTime> lease_end_{MonoTime()};

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  Stage stage_ = Stage::serving;
  std::uint64_t epoch_;
  std::string doubt_;
  std::uint64_t persisted_;
  std::deque<Buffer> pending_;
  std::size_t pending_bytes_ = 0;
  std::function<void(std::uint64_t)> listener_;
};

}  // namespace canopy::postgres
