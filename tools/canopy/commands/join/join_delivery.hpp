// Handles the answers to `canopy join` when their turn has come: prints them or runs --exec,
// advances the consumer, and ends a replay. Not thread-safe.
#pragma once

#include "canopy/commands/join/join_session.hpp"
#include "canopy/commands/join/message_command.hpp"

namespace canopy::tools {

class JoinDelivery {
 public:
  // `attend` is called repeatedly while a command runs.
  JoinDelivery(JoinSession& join, std::function<void()> attend)
      : join_(join), attend_(std::move(attend)) {
    if (command_.exec) exec_.emplace(*command_.exec);
  }

  void receive(Membership& member, const control::AnswerEnvelope& answer);
  // Takes the oldest entry of the backlog.
  void receive_deferred();
  bool can_report() const {
    return !join_.backlog.urgent().empty() && !(join_.context.json && join_.lines.full());
  }
  void report_urgent();
  void report_loss(Membership& member, const control::Lost& lost);
  void report_work(Membership& member, bool may_print);
  void settle_recall();
  void end(Membership& member, const control::Failure& failure);

  // A member that needs find_until() before its next message, or null.
  Membership* member_to_end() const;
  void find_until(Membership& member);

 private:
  bool needs_until(const Membership& member) const;
  void check_until(Membership& member);
  void pass(Membership& member, std::uint64_t epoch, std::uint64_t sequence);
  void dispatch(Membership& member, const control::AnswerEnvelope& answer);
  void on(Membership& member, const control::Joined& joined);
  void on(Membership& member, const control::Message& message, const wire::Content& content);
  void on(Membership& member, const control::MessageBatch& run, const Buffer& batch);
  void on(Membership& member, const control::Gap& gap);
  void count_progress(std::size_t bytes, std::uint32_t count, bool is_work);
  bool take(Membership& member, const control::Message& message, const wire::Headers& headers,
            std::string_view payload);
  bool execute(const Membership& member, const control::Message& message,
               const wire::Headers& headers, std::string_view payload);

  JoinSession& join_;
  const JoinCommand& command_ = join_.command;
  JoinState& state_ = join_.state;
  const std::function<void()> attend_;
  std::optional<MessageCommand> exec_;
};

}  // namespace canopy::tools
