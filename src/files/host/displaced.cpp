#include "files/host/displaced.hpp"

#include <csignal>
#include <thread>

#include <fcntl.h>

#include "files/losses.hpp"

namespace canopy::files {
namespace {

// The kernel grants a read lease only if nobody has the file open for writing. It tells that only
// to the file's owner and to root.
bool has_writer(const OpenFile& file) {
  ::fcntl(file.fd(), F_SETSIG, SIGURG);  // A broken lease would otherwise end this process.
  return ::fcntl(file.fd(), F_SETLEASE, F_RDLCK) != 0 && errno == EAGAIN;
}

}  // namespace

void WriterWait::until_closed(const OpenFile& parent, const std::string& name) {
  constexpr std::chrono::milliseconds pause(2);
  // A link, or a file that cannot be read, has no writer that this process could see.
  attempt([&] {
    const OpenFile file = parent.open(name, O_RDONLY | O_NONBLOCK);
    for (; left_ >= pause && has_writer(file); left_ -= pause) std::this_thread::sleep_for(pause);
  });
}

bool put_back(const OpenFile& from, const std::string& name, const OpenFile& to,
              const std::string& place, PathHash path, SentFiles& sent, WriterWait& writers) {
  if (from.rename(name, to, place, RENAME_NOREPLACE)) return true;
  if (!sent.is_unchanged(to, place, path) || !from.rename(name, to, place, RENAME_EXCHANGE))
    return false;
  writers.until_closed(from, name);
  return sent.is_unchanged(from, name, path);
}

void throw_stranded(const std::vector<std::string>& paths, const std::string& folder) {
  throw FileError(
      fmt::format("what this host has written to {} could not stay in place: take "
                  "it from '{}', and send again",
                  name_some(paths), folder));
}

}  // namespace canopy::files
