// Tracks the work that `canopy join` has been sent: a queue member's messages, and --to-one
// messages. It confirms what is done, and has the daemon hand back the rest when either of the two
// stops. A message is done when its command has ended, or its line has been read from the output.
#pragma once

#include <deque>
#include <functional>
#include <vector>

#include "canopy/commands/join/subscriber_output.hpp"
#include "node/client/connection/work_account.hpp"

namespace canopy::tools {

class WorkLedger {
 public:
  struct Account : client::WorkAccount {
    bool changed = false;                     // the daemon has not heard of `done`
    std::vector<std::string> set_aside = {};  // lines, until the outcome is known
  };

  // With `fixed_output`, lines are never taken out of the output, because offsets refer to it.
  WorkLedger(Client& client, SubscriberOutput& output, bool fixed_output)
      : client_(client), output_(output), fixed_output_(fixed_output) {}

  Account& add_account(bool shares) { return accounts_.emplace_back(Account{{shares}}); }

  // Call it for each answer to a join as soon as that arrives. Returns its messages of work.
  std::uint32_t note(Account& account, const control::Answer& answer);
  // Its Join has ended, and another will follow.
  void interrupted(Account& account);
  void disconnected() { recalled_at_.reset(); }

  // The output from `begin` on is the line of the next message.
  void printed(Account& account, std::uint64_t begin) {
    lines_.push_back({&account, account.started++, begin, output_.appended()});
  }
  void command_ended(Account& account);
  bool has_unread_lines();

  static bool is_handing_back(const Account& account) { return account.state == State::asked; }
  bool is_recalled() const noexcept { return recalled_at_.has_value(); }
  // Reads from the daemon while a command runs, and answers a recall that cannot wait any longer.
  void poll();
  // Answers a recall, and waits for the outcome. Not from within a handler.
  void settle();
  // Hands back all that is not done, and counts what is lost. Nothing more is written. Lines in a
  // pipe are left to its reader, unless that has gone.
  void close(bool reader_gone);

 private:
  using Clock = std::chrono::steady_clock;
  using State = Account::State;

  struct Line {
    Account* account;
    std::uint64_t number;
    std::uint64_t begin;
    std::uint64_t end;
  };

  void mark_done(Account& account);
  void pass_lines(std::uint64_t offset);
  bool send(control::Progress progress);
  void answer_recall();
  void set_lines_aside();
  void ask(Account& account, std::uint64_t claimed, bool may_keep);
  void read_until(const std::function<bool()>& done, Clock::time_point until);
  void await_outcomes(Clock::time_point until);
  void await_confirmations(Clock::time_point until);
  void keep(Account& account);

  Client& client_;
  SubscriberOutput& output_;
  const bool fixed_output_;
  std::deque<Account> accounts_;
  std::vector<Account*> changed_;
  std::deque<Line> lines_;  // that have not been read
  std::optional<Clock::time_point> recalled_at_;
  bool active_ = false;  // a daemon has sent work that it can take back
};

}  // namespace canopy::tools
