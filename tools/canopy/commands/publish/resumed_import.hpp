// Checks the lines that `publish --lines --id` has skipped as repeats. A log compares only ids, so
// it also skips a line that an earlier run stored truncated, or under another subject.
#pragma once

#include <map>

#include "canopy/commands/publish/publish_command.hpp"
#include "node/client/connection/publish_backlog.hpp"

namespace canopy::tools {

class ResumedImport {
 public:
  // The lines must still be in flight.
  void note(std::uint64_t number, std::uint32_t count, const PublishResult& outcome,
            const client::PublishBacklog& backlog);
  // Whether the noted lines must be compared before more are published.
  bool is_full() const noexcept;
  // Compares the noted lines with those that the log still has. Throws
  // Failure if the log cannot be read, but only warns if the right to do so is missing.
  void compare(Context& context, const GroupName& group, const PublishCommand& command);
  // The first such case that a comparison has found, or nothing.
  const std::string& problem() const noexcept { return problem_; }

 private:
  struct Line {
    std::uint64_t number = 0;
    Buffer content = {};
  };

  error_code read_log(const Context& context, const GroupName& group, const std::string& token);
  void on_stored(const std::string& subject, const Message& stored);

  std::map<std::uint64_t, Line> skipped_;   // by position
  std::map<std::uint64_t, Line> compared_;  // apart, because publishing goes on meanwhile
  std::size_t bytes_ = 0;                   // noted since the last comparison
  std::uint64_t first_new_ = UINT64_MAX;    // later repeats are this run's own
  std::string log_;
  bool may_read_ = true;
  std::string problem_;
};

}  // namespace canopy::tools
