#include "canopy/process/shell_command.hpp"

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <string_view>
#include <sys/mman.h>
#include <sys/wait.h>
#include <utility>
#include <vector>

#include <boost/asio/buffer.hpp>
#include <fcntl.h>
#include <fmt/format.h>
#include <spawn.h>
#include <unistd.h>

#include "canopy/failure.hpp"
#include "canopy/process/marked_processes.hpp"

namespace canopy::tools {

namespace asio = boost::asio;
using boost::system::error_code;

namespace {

constexpr std::size_t pipe_read_bytes = std::size_t{64} << 10;

[[noreturn]] void fail(int error) {
  throw Failure(fmt::format("cannot run /bin/sh: {}", std::strerror(error)));
}

struct Pipe {
  Pipe() {
    if (::pipe2(ends, O_CLOEXEC) != 0) fail(errno);
  }
  ~Pipe() {
    for (const int end : ends)
      if (end >= 0) ::close(end);
  }
  Pipe(const Pipe&) = delete;
  Pipe& operator=(const Pipe&) = delete;
  int release(int index) { return std::exchange(ends[index], -1); }
  int ends[2]{};  // to read, to write
};

// The command's standard input. Unlike a pipe, it is complete even if this program is killed.
struct InputFile {
  explicit InputFile(std::string_view bytes) : descriptor(::memfd_create("input", MFD_CLOEXEC)) {
    if (descriptor < 0) fail(errno);
    const ssize_t written = ::pwrite(descriptor, bytes.data(), bytes.size(), 0);
    if (std::cmp_equal(written, bytes.size())) return;
    const int error = written < 0 ? errno : ENOSPC;
    ::close(descriptor);
    fail(error);
  }
  ~InputFile() { ::close(descriptor); }
  InputFile(const InputFile&) = delete;
  InputFile& operator=(const InputFile&) = delete;
  int descriptor;
};

// This program's environment with the changes, and the mark.
std::vector<std::string> environment_with(const std::string& mark,
                                          const ShellCommand::Variables& variables) {
  std::vector<std::string> entries{mark};
  const auto name_of = [](std::string_view entry) { return entry.substr(0, entry.find('=')); };
  for (char** entry = environ; *entry; ++entry)
    if (name_of(*entry) != name_of(mark) && !variables.contains(name_of(*entry)))
      entries.emplace_back(*entry);
  for (const auto& [name, value] : variables)
    if (value) entries.push_back(name + '=' + *value);
  return entries;
}

pid_t spawn(const std::string& command, std::vector<std::string> environment, int in, int out) {
  std::vector<char*> entries(environment.size() + 1);
  std::ranges::transform(environment, entries.begin(), [](auto& entry) { return entry.data(); });
  posix_spawn_file_actions_t files;
  posix_spawnattr_t attributes;
  ::posix_spawn_file_actions_init(&files);
  ::posix_spawnattr_init(&attributes);
  ::posix_spawn_file_actions_adddup2(&files, in, STDIN_FILENO);
  if (out != STDOUT_FILENO) ::posix_spawn_file_actions_adddup2(&files, out, STDOUT_FILENO);
  // Else it would keep the connection to the daemon open when this program is killed.
  ::posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
  sigset_t usual;  // what this program ignores the command need not
  sigemptyset(&usual);
  sigaddset(&usual, SIGPIPE);
  ::posix_spawnattr_setsigdefault(&attributes, &usual);
  ::posix_spawnattr_setpgroup(&attributes, 0);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGDEF);
  std::string words[] = {"sh", "-c", command};
  char* const arguments[] = {words[0].data(), words[1].data(), words[2].data(), nullptr};
  pid_t pid = -1;
  const int error = ::posix_spawn(&pid, "/bin/sh", &files, &attributes, arguments, entries.data());
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&files);
  if (error != 0) fail(error);
  return pid;
}

}  // namespace

ShellCommand::ShellCommand(asio::io_context& io, const std::string& command, std::string mark,
                           std::string_view input, std::optional<std::size_t> output_bytes_max,
                           std::function<void(Result)> done, const Variables& variables)
    : from_(io),
      mark_(std::move(mark)),
      output_bytes_max_(output_bytes_max.value_or(0)),
      done_(std::move(done)) {
  const InputFile in(input);
  std::optional<Pipe> out;
  if (output_bytes_max) out.emplace();
  pid_ = spawn(command, environment_with(mark_, variables), in.descriptor,
               out ? out->ends[1] : STDOUT_FILENO);
  if (!out) return;
  chunk_.resize(pipe_read_bytes);
  from_.assign(out->release(0));
  from_.non_blocking(true);
  read();
}

ShellCommand::~ShellCommand() {
  if (pid_ < 0) return;
  kill();
  ::waitpid(pid_, nullptr, 0);
}

void ShellCommand::kill() noexcept {
  if (pid_ <= 0) return;
  is_terminating_ = false;
  ::kill(-pid_, SIGKILL);
  kill_marked_processes(mark_);
}

void ShellCommand::terminate() noexcept {
  if (pid_ <= 0) return;
  is_terminating_ = true;
  // The group comes last, because its processes may start others when they get the signal.
  signal_marked_processes(mark_, SIGTERM, pid_);
  ::kill(-pid_, SIGTERM);
}

// Only waits: what a read had taken would not be there yet when the end is told.
void ShellCommand::read() {
  from_.async_wait(from_.wait_read, [this, alive = std::weak_ptr(alive_)](error_code error) {
    if (error || alive.expired()) return;
    const std::size_t size = from_.read_some(asio::buffer(chunk_), error);
    const bool goes_on = error ? error == asio::error::would_block : take(size);
    if (goes_on) read();
  });
}

bool ShellCommand::take(std::size_t size) {
  const std::size_t room = output_bytes_max_ - result_.output.size();
  result_.output.append(chunk_, 0, std::min(size, room));
  if (size <= room) return true;
  result_.cut = true;
  kill();
  return false;
}

bool ShellCommand::reap() {
  if (pid_ < 0) return false;
  if (!has_exited_) {
    int status = 0;
    if (::waitpid(pid_, &status, WNOHANG) != pid_) return false;
    has_exited_ = true;
    result_.status = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  }
  if (is_terminating_ && (::kill(-pid_, 0) == 0 || signal_marked_processes(mark_, 0, pid_)))
    return false;
  if (from_.is_open()) drain();
  if (!spares_background_ || result_.status != 0) ::kill(-pid_, SIGKILL);
  pid_ = -1;
  from_.close();
  const auto done = std::move(done_);
  done(std::move(result_));
  return true;
}

// What it had written before it ended.
void ShellCommand::drain() {
  error_code error;
  while (!error) {
    const std::size_t size = from_.read_some(asio::buffer(chunk_), error);
    if (!error && !take(size)) return;
  }
}

std::string unique_run_mark() {
  return fmt::format("CANOPY_RUN={}-{}", ::getpid(),
                     std::chrono::steady_clock::now().time_since_epoch().count());
}

std::string variable_name(std::string_view prefix, std::string_view key) {
  std::string name(prefix);
  for (const unsigned char c : key)
    name += std::isalnum(c) != 0 ? static_cast<char>(std::toupper(c)) : '_';
  return name;
}

ShellCommand::Variables without_inherited(std::string_view prefix) {
  ShellCommand::Variables variables;
  for (char** entry = environ; *entry != nullptr; ++entry)
    if (const std::string_view text(*entry); text.starts_with(prefix))
      variables[std::string(text.substr(0, text.find('=')))] = std::nullopt;
  return variables;
}

}  // namespace canopy::tools
