// Checks the lines that `publish --lines --id` has skipped as repeats. A log compares only ids, so
// it also skips a line that an earlier run stored truncated, or under another subject.
#pragma once

#include "canopy/commands/publish/publish_command.hpp"
#include "node/client/connection/publish_backlog.hpp"

namespace canopy::tools {

class ResumedImport {
 public:
  // The lines must still be in flight.
  void note(std::uint64_t number, std::uint32_t count, const control::Published& outcome,
            const client::PublishBacklog& backlog);
  // Reads the first and last skipped line from the log, and throws Failure if either shows such a
  // case. A line that cannot be read passes.
  void verify(Context& context, const wire::GroupName& group, const PublishCommand& command) const;

 private:
  struct Line {
    std::uint64_t number = 0;
    std::uint64_t position = 0;
    Buffer content = {};
  };

  Line first_;
  Line last_;
  std::uint64_t first_new_ = UINT64_MAX;  // later repeats are this run's own
  std::string log_;                       // empty if it is the group itself
};

}  // namespace canopy::tools
