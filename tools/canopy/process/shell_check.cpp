#include "canopy/process/shell_check.hpp"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <utility>
#include <vector>

#include <boost/asio/signal_set.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include "canopy/process/shell_command.hpp"

namespace canopy::tools {
namespace {

constexpr int shell_syntax_error = 2;
constexpr int shell_cannot_execute = 126;
constexpr int shell_not_found = 127;
constexpr int found_mistake = 9;  // the status of the script below
constexpr std::chrono::seconds check_time_max{5};

// `check` takes the words of a simple command. It ends the script if later commands may depend on
// it.
constexpr std::string_view check_prelude = R"sh(exec >/dev/null 2>&1
/bin/sh -n || exit 9
check() {
  while :; do
    case $1 in
      '') return;;
      PATH=*|-*) exit 0;;
      [A-Za-z_]*=*|exec|env|nice|nohup) shift;;
      timeout) case $2 in [0-9]*) shift 2;; *) exit 0;; esac;;
      *) break;;
    esac
  done
  case $1 in
    cd) [ "$2" != - ] && "$@" || exit 0; return;;
    if|case|for|while|until|'{'|'!'|.|eval|export|alias|exit|set) exit 0;;
    sh|bash) case $2 in -*|'') ;; *) [ -e "$2" ] || command -v "$2" || exit 9;; esac;;
  esac
  program=$(command -v "$1") || exit 9
  case $program in */*) ;; *) return;; esac
  [ -f "$program" ] && [ -x "$program" ] || exit 9
  interpreter=$(head -c 256 "$program" | sed -n '1s/^#! *//p')
  [ -z "$interpreter" ] || [ -x "${interpreter%%[[:blank:]]*}" ] || exit 9
}
)sh";

// Removes the next word from `text`, and returns it with its quotes.
std::string_view take_shell_word(std::string_view& text) {
  std::size_t end = 0;
  for (char quote = 0; end < text.size(); ++end) {
    const char next = text[end];
    if (next == '\\' && quote != '\'') {
      ++end;
    } else if (quote != '\'' && text.substr(end).starts_with("$(")) {
      // A substitution that is not plain takes the rest of the command with it.
      end = text.find_first_of("()'\"\\#", end + 2);
      if (end == std::string_view::npos || text[end] != ')') return std::exchange(text, {});
    } else if (quote != 0) {
      if (next == quote) quote = 0;
    } else if (next == '\'' || next == '"') {
      quote = next;
    } else if (std::string_view(" \t\n;|&<>()").find(next) != std::string_view::npos) {
      break;
    }
  }
  const std::string_view word = text.substr(0, end);
  text.remove_prefix(word.size());
  return word;
}

// Removes an operator such as `2>&`. A here-document's second `<` stays, and ends the checks.
bool take_redirection(std::string_view& text) {
  const std::size_t at = text.find_first_not_of("0123456789");
  if (at == std::string_view::npos || (text[at] != '<' && text[at] != '>')) return false;
  text.remove_prefix(std::min(text.size(), text.find_first_not_of(">& \t", at + 1)));
  return true;
}

// The word, if expanding it runs nothing and gives the same for every job. Otherwise `NAME=` for an
// assignment, or `-`, which `check` takes for unknown.
std::string_view fixed_part(std::string_view word) {
  const bool is_in_home = word.starts_with("$HOME/") || word.starts_with("\"$HOME/");
  if (word.find('$', is_in_home ? 2 : 0) == std::string_view::npos) return word;
  const std::size_t end = word.find_first_of("=$'\"\\/");
  return word[end] == '=' ? word.substr(0, end + 1) : "-";
}

// Calls `check` for the simple commands up to the first one that depends on a condition or the job.
std::string checks_for(std::string_view command) {
  std::string script;
  for (std::vector<std::string_view> words;;) {
    command.remove_prefix(std::min(command.size(), command.find_first_not_of(" \t")));
    const bool is_redirection = take_redirection(command);
    const std::string_view word = take_shell_word(command);
    const bool is_opaque = word.starts_with('#') || word.find('`') != std::string_view::npos ||
                           word.find("${") != std::string_view::npos;
    if (!word.empty() && !is_opaque) {
      if (!is_redirection) words.push_back(fixed_part(word));
      continue;
    }
    if (word.empty() && command.starts_with('(')) return script;  // it may define a function
    if (!words.empty()) script += fmt::format("check {}\n", fmt::join(words, " "));
    const bool follows_cd = command.starts_with("&&") && !words.empty() && words.front() == "cd";
    const bool follows_always = command.find_first_of(";|\n") == 0 && !command.starts_with("||");
    if (!word.empty() || !(follows_cd || follows_always)) return script;
    command.remove_prefix(follows_cd ? 2 : 1);
    words.clear();
  }
}

}  // namespace

bool is_mistyped(const std::string& command, int status) {
  if (status != shell_syntax_error && status != shell_cannot_execute && status != shell_not_found)
    return false;
  boost::asio::io_context io;
  boost::asio::signal_set children(io, SIGCHLD);
  int verdict = 0;
  ShellCommand check(io, std::string(check_prelude) + checks_for(command),
                     fmt::format("CANOPY_RUN={}-check", ::getpid()), command, std::nullopt,
                     [&verdict](const ShellCommand::Result& result) { verdict = result.status; });
  const auto limit = std::chrono::steady_clock::now() + check_time_max;
  while (!check.reap() && std::chrono::steady_clock::now() < limit) {
    children.async_wait([](boost::system::error_code, int) {});
    io.restart();
    io.run_one_until(limit);
  }
  return verdict == found_mistake;
}

}  // namespace canopy::tools
