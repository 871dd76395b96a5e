#include "canopy/commands/join/work_ledger.hpp"

#include <algorithm>

#include "canopy/output/output.hpp"
#include "canopy/process/stop_signals.hpp"

namespace canopy::tools {
namespace {

// The daemon waits 3 s. A stop that came with the recall has ended the running command by now.
constexpr auto recall_patience = stop_grace + std::chrono::milliseconds(300);
constexpr std::chrono::seconds outcome_wait_max{4};
constexpr auto outcome_stop_limit = stop_time_max - std::chrono::milliseconds(500);

}  // namespace

std::uint32_t WorkLedger::note(Account& account, const control::Answer& answer) {
  const std::uint32_t count = account.note(answer);
  if (answer.recall() && account.state == State::recalled)
    recalled_at_ = recalled_at_.value_or(Clock::now());
  if (account.state == State::returned) account.set_aside.clear();
  if (account.state == State::own) keep(account);
  if ((count != 0 || answer.recall()) && account.state != State::own &&
      !std::exchange(active_, true))
    output_.delegate([this](control::Progress progress) { return send(std::move(progress)); });
  if (count != 0 && !active_) pass_lines(output_.consumed());
  return count;
}

void WorkLedger::interrupted(Account& account) {
  account.disconnected();
  keep(account);
}

void WorkLedger::keep(Account& account) {
  account.keep();
  for (const std::string& line : std::exchange(account.set_aside, {})) {
    const std::uint64_t begin = output_.appended();
    output_.text() += line;
    printed(account, begin);
    output_.commit({});
  }
}

// --- Confirming ---

void WorkLedger::mark_done(Account& account) {
  ++account.done;
  if (!std::exchange(account.changed, true)) changed_.push_back(&account);
}

void WorkLedger::pass_lines(std::uint64_t offset) {
  for (; !lines_.empty() && lines_.front().end <= offset; lines_.pop_front())
    mark_done(*lines_.front().account);
}

bool WorkLedger::has_unread_lines() {
  output_.count_read();
  pass_lines(output_.consumed());
  return !lines_.empty();
}

void WorkLedger::command_ended(Account& account) {
  mark_done(account);
  if (active_) send({});
}

bool WorkLedger::send(control::Progress progress) {
  pass_lines(output_.consumed());
  for (const Account* account : changed_) account->confirm(progress);
  if (!client_.notify(control::request(&control::Request::mutable_progress, std::move(progress))))
    return false;
  for (Account* account : changed_) account->changed = false;
  changed_.clear();
  return true;
}

// --- Handing back ---

void WorkLedger::poll() {
  client_.io().restart();
  client_.io().poll();
  if (recalled_at_ && Clock::now() >= *recalled_at_ + recall_patience) answer_recall();
}

void WorkLedger::settle() {
  while (recalled_at_) {
    answer_recall();
    recalled_at_.reset();
    await_outcomes(Clock::now() + outcome_wait_max);
  }
}

void WorkLedger::answer_recall() {
  if (!fixed_output_) set_lines_aside();
  for (Account& account : accounts_) {
    // A stop is about to kill the running command.
    const bool aborts = stop_requested() && lines_.empty();
    if (account.state == State::recalled)
      ask(account, aborts ? account.done : account.started, !stop_requested());
  }
}

// Takes the recalled lines of which nothing has been written out of the output.
void WorkLedger::set_lines_aside() {
  const std::uint64_t written = output_.written();
  const std::string text = output_.text();
  std::string rest;
  std::size_t copied = 0;
  for (const Line& line : std::exchange(lines_, {})) {
    Account& account = *line.account;
    if (account.state != State::recalled || line.begin < written || line.number < account.earlier) {
      const std::size_t removed = copied - rest.size();
      lines_.push_back({&account, line.number, line.begin - removed, line.end - removed});
      continue;
    }
    rest.append(text, copied, line.begin - written - copied);
    copied = line.end - written;
    account.set_aside.push_back(text.substr(line.begin - written, line.end - line.begin));
    --account.started;
  }
  rest.append(text, copied);
  output_.truncate(written + rest.size());
  output_.text() = std::move(rest);
}

void WorkLedger::ask(Account& account, std::uint64_t claimed, bool may_keep) {
  if (!send(account.hand_back(claimed, may_keep))) keep(account);
}

void WorkLedger::read_until(const std::function<bool()>& done, Clock::time_point until) {
  client_.set_reading(true);
  while (!done() && !client_.hung_up() && Clock::now() < until &&
         !stop_overdue(outcome_stop_limit)) {
    client_.io().restart();
    client_.io().run_one_for(std::chrono::milliseconds(50));
  }
}

// Without an outcome the work stays here, because doing it twice is better than losing it.
void WorkLedger::await_outcomes(Clock::time_point until) {
  for (Account& account : accounts_) {
    if (account.state != State::asked) continue;
    read_until([&] { return account.state != State::asked; }, until);
    if (account.state == State::asked) keep(account);
  }
}

// The daemon does not answer a confirmation, and exiting drops what the tunnel of --server has not
// sent yet. An answer to a later request shows that the daemon has read all of them.
void WorkLedger::await_confirmations(Clock::time_point until) {
  const auto answered = std::make_shared<bool>(false);
  client_.start(control::request(&control::Request::mutable_version),
                [answered](const control::AnswerEnvelope&, bool) { *answered = true; });
  read_until([&] { return *answered; }, until);
}

void WorkLedger::close(bool reader_gone) {
  output_.count_read();
  pass_lines(reader_gone ? output_.consumed() : output_.written());
  lines_.clear();
  output_.truncate(output_.written());
  for (Account& account : accounts_) {
    account.set_aside.clear();
    // Work that reaches any other membership now is handed back when the connection closes.
    const bool has_had_work = account.received != account.earlier;
    if (account.state == State::recalled ||
        (account.state == State::open && (account.shares || has_had_work)))
      ask(account, account.done, false);
  }
  if (active_ && std::ranges::any_of(accounts_, &Account::deleted)) send({});
  const Clock::time_point until = Clock::now() + outcome_wait_max;
  await_outcomes(until);
  const auto lacks_outcome = [](const Account& account) {
    return account.state == State::own && account.received != account.earlier;
  };
  if (active_ && !client_.hung_up() && std::ranges::any_of(accounts_, lacks_outcome))
    await_confirmations(until);
  for (Account& account : accounts_) {
    const std::uint64_t held = account.state == State::open ? account.earlier : account.received;
    account.discarded += held - std::min(held, account.done);
  }
}

}  // namespace canopy::tools
