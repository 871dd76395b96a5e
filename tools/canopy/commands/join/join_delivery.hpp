// Takes the events of `canopy join` from the library: prints them or runs --exec, and advances the
// consumer. Not thread-safe.
#pragma once

#include "canopy/commands/join/join_session.hpp"
#include "canopy/commands/join/message_command.hpp"

namespace canopy::tools {

class JoinDelivery {
 public:
  explicit JoinDelivery(JoinSession& join) : join_(join) {
    if (command_.exec) exec_.emplace(join.context.client, *command_.exec);
  }

  // Handles some events of the first ready member. Not from within a handler.
  void take_turn();
  // Call it repeatedly while a command runs, or while the output takes nothing.
  void attend();
  bool is_running_command() const noexcept { return is_running_command_; }

  bool can_report_losses() const {
    return !join_.losses.empty() && !(join_.context.json && join_.lines.full());
  }
  void report_losses();
  // Says which jobs were handed back or lost. `may_print` allows an event in the output.
  void report_jobs(Membership& member, bool may_print);
  void report_rejoin(Membership& member);
  void end(Membership& member, const Failure& failure);

 private:
  using Clock = Client::Clock;

  bool take_run(Membership& member);
  bool take_singly(Membership& member);
  std::size_t jobs_per_turn() const;
  void note_taken(Membership& member, std::uint64_t events);
  void on_notice(Membership& member, const Event& event);
  void on_end(Membership& member, error_code reason);
  void print_run(Membership& member, Message& run, std::uint32_t count);
  void print_values(Membership& member, const Message& run, std::uint32_t count);
  void print_single(Membership& member, Message& message);
  void finish_jobs_when_read();
  void print(Membership& member, const Message& message, std::string_view payload);
  void execute(Membership& member, const Message& message);
  void pass(Membership& member, const StreamPosition& position);

  JoinSession& join_;
  const JoinCommand& command_ = join_.command;
  JoinState& state_ = join_.state;
  std::optional<MessageCommand> exec_;
  bool is_running_command_ = false;
  std::size_t line_bytes_ = 0;  // the average of the latest job lines; 0 before the first
  Clock::time_point next_sign_of_life_;
  Clock::time_point next_loss_query_;
};

}  // namespace canopy::tools
