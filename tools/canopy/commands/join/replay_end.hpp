// Where `canopy join --until` or `--until-end` stops reading one group. Not thread-safe.
#pragma once

#include "canopy/commands/join/join_command.hpp"

namespace canopy::tools {

class ReplayEnd {
 public:
  // The command must outlive this object.
  explicit ReplayEnd(const JoinCommand& command);

  static bool is_by_time(const JoinCommand& command) {
    return command.until && command.until->kind == ReplayStart::Kind::time;
  }

  // The daemon stops at the end as of each subscription, but a reconnection must not move it.
  bool needs_log_end() const { return command_.until_end && !log_end_; }
  void set_log_end(std::uint64_t position) { log_end_ = position; }
  // The position before the first message.
  void set_start(std::uint64_t position) { start_ = position; }
  // After a restore the positions name other messages, so the known ends no longer apply.
  void forget_positions();

  // Whether find_until() must come before the next message, which might have been stored at or
  // after the time of --until. The gateway's clock may be up to a second ahead of this machine's.
  bool needs_until() const;
  // Waits until the time has passed, and asks the log's gateway where a replay from that time would
  // start, because live messages do not say when they were stored. Blocks, and uses a connection of
  // its own. Outlasts an outage of the storage, and gives up once `stop` is true. Throws Failure,
  // which is an outage if the daemon cannot be reached.
  void find_until(const DaemonAddress& address, const wire::GroupName& group,
                  const Client::Stop& stop);

  bool is_after_until(std::uint64_t position) const { return until_ && position > *until_; }
  bool reaches_until(std::uint64_t position) const { return until_ && position >= *until_; }
  bool excludes(const control::Message& message) const {
    return (log_end_ && message.position() > *log_end_ && !message.last()) ||
           is_after_until(message.position());
  }
  control::Gap clipped(control::Gap gap) const;
  void warn_if_empty(const std::string& label) const;

 private:
  const JoinCommand& command_;
  std::optional<std::uint64_t> log_end_;  // as of the start
  std::optional<std::uint64_t> until_;    // the last position, once it is known
  std::uint64_t start_ = 0;
};

}  // namespace canopy::tools
