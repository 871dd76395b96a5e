// Tracks the work that `canopy join` has been sent: a queue member's messages, and --to-one
// messages. It confirms what is done, and has the daemon hand back the rest when either of the two
// stops. A message is done when its command has ended, or its line has been read from the output.
#pragma once

#include <deque>
#include <functional>
#include <vector>

#include "canopy/subscriber/subscriber_output.hpp"

namespace canopy::tools {

class WorkLedger {
 public:
  // The work of one membership. The counts continue across reconnections.
  struct Account {
    enum class State : std::uint8_t {
      own,       // no daemon has a copy of the work
      open,      // the daemon keeps what has not been confirmed
      recalled,  // and wants it back
      asked,     // for a hand-back, whose outcome is still to come
      returned,  // what had not been started is no longer this command's
    };

    bool shares = false;  // every message is work
    State state = State::own;
    std::uint64_t join = 0;     // the request
    std::uint64_t earlier = 0;  // received by earlier requests
    std::uint64_t received = 0;
    std::uint64_t started = 0;
    std::uint64_t done = 0;
    std::uint64_t claimed = 0;  // left out of the hand-back
    bool changed = false;       // the daemon has not heard of `done`
    bool deleted = false;       // its group was, and the daemon counts what is left undone
    std::vector<std::string> set_aside = {};  // lines, until the outcome is known
    std::uint64_t passed_on = 0;              // these two are for the caller to report and reset
    std::uint64_t discarded = 0;
  };

  // With `fixed_output`, lines are never taken out of the output, because offsets refer to it.
  WorkLedger(Client& client, SubscriberOutput& output, bool fixed_output)
      : client_(client), output_(output), fixed_output_(fixed_output) {}

  Account& add_account(bool shares) { return accounts_.emplace_back(Account{shares}); }

  // Call it for each answer to a join as soon as that arrives. Returns its messages of work.
  std::uint32_t note(Account& account, const control::Answer& answer);
  void disconnected();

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
