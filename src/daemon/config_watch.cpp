#include "daemon/config_watch.hpp"

#include <utility>

#include <fmt/format.h>

#include "base/text/excerpt.hpp"
#include "io/log.hpp"

namespace canopy::node {

ConfigWatch::Values ConfigWatch::values_of(const OptionTable& table) {
  Values values;
  for (const auto& option : table.options()) values[option->flag()] = option->current();
  return values;
}

ConfigWatch::ConfigWatch(const std::string& path, Values in_force, Reader read)
    : path_(path), in_force_(std::move(in_force)), read_(std::move(read)), file_({path}) {}

const std::optional<Finding>& ConfigWatch::finding() {
  if (!file_.empty() && (file_.poll() || !compared_)) compare();
  return finding_;
}

void ConfigWatch::log_finding(bool repeat) {
  const std::optional<Finding>& found = finding();
  const std::string line = found ? found->message + cause_ : "";
  const bool is_new = std::exchange(logged_, line) != line;
  if (found && (is_new || repeat)) log::warn("{}", line);
}

void ConfigWatch::compare() {
  constexpr std::size_t cause_bytes_max = 1'000;
  compared_ = true;
  finding_.reset();
  cause_.clear();
  try {
    std::vector<std::string> changed;
    for (const auto& [flag, values] : read_())
      if (values != in_force_.at(flag)) changed.push_back(flag);
    if (changed.empty()) return;
    finding_ = Finding{
        "config", Finding::Severity::warning,
        fmt::format("{} has changed, and awaits a restart: {}", path_, fmt::join(changed, ", ")),
        "Run `canopyd --check-config` with the daemon's options, and restart the "
        "daemon. A reload does not apply this file."};
  } catch (const std::exception& problem) {
    cause_ = ": " + printable_excerpt(problem.what(), cause_bytes_max);
    finding_ = Finding{"config", Finding::Severity::warning,
                       path_ + " would not load, so the next start would fail",
                       "`canopyd --check-config` with the daemon's options shows the cause. The "
                       "daemon still uses what it loaded earlier."};
  }
}

}  // namespace canopy::node
