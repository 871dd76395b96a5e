// What the three parts of `canopy join` share: subscribing (join.cpp), delivery and closing.
#pragma once

#include "canopy/commands/join/backlog.hpp"
#include "canopy/commands/join/consumer_position.hpp"
#include "canopy/commands/join/join_printer.hpp"
#include "canopy/commands/join/join_state.hpp"
#include "canopy/commands/join/replay_end.hpp"
#include "canopy/commands/join/work_ledger.hpp"
#include "canopy/process/stop_signals.hpp"
#include "node/client/connection/resuming_join.hpp"

namespace canopy::tools {

using GroupState = JoinState::Group;
using JoinStop = JoinState::Stop;

struct Membership : JoinedGroup {
  explicit Membership(const JoinCommand& command) : end(command) {}

  std::size_t index = 0;
  ReplayEnd end;
  std::unique_ptr<client::ResumingJoin> request;
  std::optional<control::StreamPosition> position;  // of the last answer that was handled
  std::optional<control::Failure> suspension;       // the daemon's notice of its shutdown
  std::optional<ConsumerPosition> consumer;
  std::string retry_reason;  // as last reported
  WorkLedger::Account* work = nullptr;
};

struct JoinSession {
  Context& context;
  const JoinCommand& command;
  Client::Deadline deadline = {};
  JoinState state{command.groups.size(), command.count, command.until_end || command.until};
  PayloadFormat format{command.raw, command.count == 1, context.json};
  SubscriberOutput lines{context.client, format.delimiter()};
  JoinPrinter printer{command, context.json, format, lines};
  WorkLedger work{context.client, lines, !command.consumer.empty()};
  Backlog backlog{context.client};
  std::deque<Membership> members = {};

  bool shares() const { return !command.queue_group.empty(); }
  bool is_worker() const { return command.exec || shares(); }
  void note_signal() {
    if (stop_requested()) state.stop(JoinStop::signal);
  }
  void note_time() {
    if (deadline && Client::Clock::now() >= *deadline) state.stop(JoinStop::timeout);
  }
  void note_loss() {
    if (command.fail_on_loss) state.stop(JoinStop::loss);
  }
  bool finished() {
    note_signal();
    return state.is_finished(is_worker() && backlog.has_earlier());
  }
  // Whether nothing more is taken from any daemon.
  bool over() { return state.has(JoinStop::closing) || finished() || !state.has_active(); }
};

}  // namespace canopy::tools
