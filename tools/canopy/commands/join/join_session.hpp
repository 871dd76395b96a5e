// What the three parts of `canopy join` share: subscribing (join.cpp), delivery and closing.
#pragma once

#include <climits>

#include "canopy/commands/join/consumer_position.hpp"
#include "canopy/commands/join/join_printer.hpp"
#include "canopy/commands/join/join_state.hpp"
#include "canopy/commands/join/taken_jobs.hpp"
#include "canopy/process/stop_signals.hpp"

namespace canopy::tools {

using GroupState = JoinState::Group;
using JoinStop = JoinState::Stop;
enum class Certainty : std::uint8_t { possible, certain };

struct Membership : JoinedGroup, JobSource {
  std::size_t index = 0;
  std::optional<ConsumerPosition> consumer;
  StreamPosition start;       // before its first message
  bool is_ready = false;      // it is in JoinSession::ready
  bool is_suspended = false;  // the daemon has said that it is shutting down
  std::string retry_reason;   // as last reported
  // The queued events that came before the latest reconnection, and the notice that follows them.
  std::uint64_t earlier = 0;
  bool owes_notice = false;
};

struct JoinSession {
  struct Loss {
    Membership* member;
    Event event;
  };

  Context& context;
  const JoinCommand& command;
  Client::Deadline deadline = {};
  JoinState state{command.groups.size(), command.count, command.until_end || command.until};
  PayloadFormat format{command.raw, command.count == 1, context.json};
  SubscriberOutput lines{context.client, format.delimiter()};
  JoinPrinter printer{command, context.json, format, lines};
  std::deque<Membership> members = {};
  std::deque<Membership*> ready = {};  // they may have events, and take turns
  std::deque<Loss> losses = {};        // that overtake a worker's waiting messages
  TakenJobs jobs = {};

  bool shares() const { return !command.queue_group.empty(); }
  bool is_worker() const { return command.exec || shares(); }
  // Jobs that a pipe has no room for stay with the library, which can hand them back.
  bool is_output_busy() const {
    return lines.full() || (!lines.is_file() && jobs.has_line_beyond(lines.written()) &&
                            lines.appended() - lines.written() >= PIPE_BUF);
  }
  void make_ready(Membership& member) {
    if (!std::exchange(member.is_ready, true)) ready.push_back(&member);
  }
  void note_signal() {
    if (stop_requested()) state.stop(JoinStop::signal);
  }
  void note_time() {
    if (deadline && Client::Clock::now() >= *deadline) state.stop(JoinStop::timeout);
  }
  void note_loss(Certainty certainty) {
    if (certainty == Certainty::certain) state.on_loss();
    if (command.fail_on_loss) state.stop(JoinStop::loss);
  }
  bool finished() {
    note_signal();
    const auto has_earlier = [](const Membership& member) { return member.earlier != 0; };
    return state.is_finished(state.has(JoinStop::loss) && is_worker() &&
                             std::ranges::any_of(members, has_earlier));
  }
  // Whether nothing more is taken from any daemon.
  bool over() { return state.has(JoinStop::closing) || finished() || !state.has_active(); }
};

}  // namespace canopy::tools
