// Serves backups to clients of the control socket, one at a time. The client writes the files, so
// the daemon needs no access to the destination.
//
// Call it on the loop's thread. Files are read on a thread that starts with the first backup.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include <boost/asio/io_context.hpp>
#include <boost/asio/thread_pool.hpp>

#include "clients/control/backup_source.hpp"
#include "clients/session/queues.hpp"
#include "io/timer_queue.hpp"

namespace canopy::node {

class ControlBackups {
 public:
  using Handler = std::function<void(boost::system::error_code, control::AnswerEnvelope)>;

  ControlBackups(boost::asio::io_context& io, TimerQueue& timers) : io_(io), timers_(timers) {}
  ~ControlBackups();
  ControlBackups(const ControlBackups&) = delete;
  ControlBackups& operator=(const ControlBackups&) = delete;

  // Also removes the snapshots that a crash has left in it.
  void set_directory(const std::string& data_directory);

  // Takes a snapshot for the client, or returns why not. `queues` may be null.
  std::optional<control::Failure> start(std::uint64_t client, clients::Queues* queues);

  // Yields the next chunk or a Failure, possibly within this call.
  void read(std::uint64_t client, Handler handler);

  // Drops the client's snapshot, if it has one. Five minutes without a read do the same, because a
  // snapshot keeps the store from freeing disk space.
  void release(std::uint64_t client);

 private:
  boost::asio::io_context& io_;
  TimerQueue& timers_;
  TimerQueue::Entry idle_timer_ = TimerQueue::none;
  std::optional<boost::asio::thread_pool> worker_;
  std::filesystem::path directory_;
  std::shared_ptr<BackupSource> source_;  // used and destroyed by the worker
  std::uint64_t client_ = 0;
  std::uint64_t started_ = 0;
};

}  // namespace canopy::node
