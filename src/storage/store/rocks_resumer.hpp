// Makes RocksDB try again after a background error, with growing pauses.
//
// RocksDB 7.8 can retry by itself, but closing it between two of its retries never returns.
// Errors that it classifies as fatal cannot be cleared at all; the resumer reports those, so
// that the owner can reopen the database.
//
// If a flush is requested during a retry that then fails, RocksDB 7.8 keeps the request queued but
// never runs it, and ignores all further ones. The resumer therefore makes such requests itself,
// between retries. RocksDB also requests flushes, so a retry that stalls counts as fatal.
// Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <thread>

#include <rocksdb/db.h>

#include "base/backoff.hpp"

namespace canopy::store {

class RocksResumer {
 public:
  // `on_problem` receives each error, and an empty text when the database works again.
  explicit RocksResumer(std::function<void(const std::string&)> on_problem);
  ~RocksResumer();
  RocksResumer(const RocksResumer&) = delete;
  RocksResumer& operator=(const RocksResumer&) = delete;

  // The database must stay open until stop() has returned.
  void start(rocksdb::DB& db);
  // A running retry ends early only if the caller has cancelled the background work.
  void stop();

  void report_error(const std::string& problem, bool in_compaction);
  bool is_failing() const;
  // Returns true if the caller must not flush now. The next retry then includes that flush.
  bool defers_flush();
  bool has_given_up() const { return given_up_; }

 private:
  using Clock = std::chrono::steady_clock;
  using Lock = std::unique_lock<std::mutex>;

  static constexpr std::chrono::milliseconds resume_pause_min{500};
  static constexpr std::chrono::milliseconds resume_pause_max{4000};

  void run(rocksdb::DB& db);
  void resume(rocksdb::DB& db, Lock& lock);
  void request_deferred_flush(rocksdb::DB& db, Lock& lock);
  void back_off_compactions(rocksdb::DB& db, Lock& lock);
  void pause_compactions(rocksdb::DB& db, Lock& lock, bool paused);

  const std::function<void(const std::string&)> on_problem_;
  mutable std::mutex mutex_;
  std::condition_variable wake_;
  bool failing_ = false;
  bool flush_deferred_ = false;
  bool stopping_ = false;
  std::atomic<bool> given_up_ = false;
  std::uint64_t errors_ = 0;
  std::chrono::milliseconds resume_pause_ = resume_pause_min;
  bool compaction_failed_ = false;
  bool compactions_paused_ = false;
  Clock::time_point compaction_retry_;
  Backoff compaction_backoff_{std::chrono::seconds(2), std::chrono::seconds(60)};
  std::thread thread_;
};

}  // namespace canopy::store
