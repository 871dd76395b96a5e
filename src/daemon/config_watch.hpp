// Tells whether the next start would read other options from the configuration file, or would fail
// on it. A reload does not apply that file. Runs on the daemon's loop.
#pragma once

#include <functional>
#include <map>
#include <optional>

#include <canopy/inspect.hpp>

#include "base/options/option_table.hpp"
#include "node/file_watch.hpp"

namespace canopy::node {

class ConfigWatch {
 public:
  using Values = std::map<std::string, std::vector<std::string>>;  // by the option's flag
  // Reads the flags, the environment and the file as a start does. Throws what the start would.
  using Reader = std::function<Values()>;

  static Values values_of(const OptionTable& table);

  // `path` is empty if the daemon has no such file.
  ConfigWatch(const std::string& path, Values in_force, Reader read);

  // Reads the file only if it has been written since the last call.
  const std::optional<Finding>& finding();
  // Logs the finding if it is new, or with `repeat` in any case.
  void log_finding(bool repeat);

 private:
  void compare();

  const std::string path_;
  const Values in_force_;
  const Reader read_;
  FileWatch file_;
  bool compared_ = false;  // the file may have changed between its reading and the first poll
  std::optional<Finding> finding_;
  std::string cause_;  // only for the log, because it may quote the file
  std::string logged_;
};

}  // namespace canopy::node
