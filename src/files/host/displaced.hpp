// Handles the entries that an installation has just exchanged for new ones.
//
// No check before the exchange can rule out a write of the host, so each displaced entry is checked
// afterwards, when no program can open it by its path any more. Functions throw FileError.
#pragma once

#include <chrono>

#include "files/host/sent_files.hpp"

namespace canopy::files {

// Waits for programs that opened a file before it was displaced, and may have yet to write.
class WriterWait {
 public:
  // All calls together wait at most one second, because a program may keep a file open for good.
  void until_closed(const OpenFile& parent, const std::string& name);

 private:
  std::chrono::milliseconds left_ = std::chrono::seconds(1);
};

// Returns the host's entry from `from` to its place in `to`. The result is false if the host
// has written to the new entry too. `from` then still has one of the two.
bool put_back(const OpenFile& from, const std::string& name, const OpenFile& to,
              const std::string& place, PathHash path, SentFiles& sent, WriterWait& writers);

// Fails an installation that has left these entries of the host in `folder`.
[[noreturn]] void throw_stranded(const std::vector<std::string>& paths, const std::string& folder);

}  // namespace canopy::files
