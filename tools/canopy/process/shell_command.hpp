// A command run through /bin/sh, with bytes for its standard input and a bound on
// its output. One thread, the loop's, which also has to tell of SIGCHLD: reap().
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <sys/types.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>

namespace canopy::tools {

class ShellCommand {
 public:
  struct Result {
    int status = 0;      // of the exit; 128 + N if signal N ended it
    std::string output;  // what fits the bound
    bool cut = false;    // there was more: it was killed for that
  };

  // Changes to this program's environment. A variable without a value is removed.
  using Variables = std::map<std::string, std::optional<std::string>, std::less<>>;

  // Starts it, in a process group of its own, with `mark` (NAME=VALUE, another one for
  // each) in its environment. `done` is the last call, unless the object goes before.
  // Without `output_bytes_max`, it writes to this program's standard output.
  // Throws Failure if it cannot be started.
  ShellCommand(boost::asio::io_context& io, const std::string& command, std::string mark,
               std::string_view input, std::optional<std::size_t> output_bytes_max,
               std::function<void(Result)> done, const Variables& variables = {});
  // Kills it.
  ~ShellCommand();
  ShellCommand(const ShellCommand&) = delete;
  ShellCommand& operator=(const ShellCommand&) = delete;

  // Kills it and what it has started: its group, and whoever has the mark. done()
  // follows.
  void kill() noexcept;
  // Sends SIGTERM to the same processes. Until kill(), done() then waits for all of them, because
  // the shell may end before its children have cleaned up. That needs regular calls of reap().
  void terminate() noexcept;

  // When the shell exits, the rest of its process group is killed. After this call, that does not
  // happen if its status is 0.
  void spare_background_on_success() noexcept { spares_background_ = true; }

  pid_t process_group() const noexcept { return pid_; }

  // A child has ended, maybe this one: true if so. done() is called then, which may
  // destroy this.
  bool reap();

 private:
  void read();
  bool take(std::size_t size);
  void drain();

  boost::asio::posix::stream_descriptor from_;
  pid_t pid_ = -1;
  bool has_exited_ = false;  // the shell itself
  bool is_terminating_ = false;
  bool spares_background_ = false;
  std::string mark_;
  std::size_t output_bytes_max_;
  std::string chunk_;
  Result result_;
  std::function<void(Result)> done_;
  // A handler may still be queued when this is gone.
  std::shared_ptr<void> alive_ = std::make_shared<char>();
};

// A mark that no other command has, not even an earlier run of the same one.
std::string unique_run_mark();
// The prefix, and the key in upper case with `_` for every character but letters and digits.
std::string variable_name(std::string_view prefix, std::string_view key);
// Removes the variables with this prefix: this program may itself be the command for a message.
ShellCommand::Variables without_inherited(std::string_view prefix);

}  // namespace canopy::tools
