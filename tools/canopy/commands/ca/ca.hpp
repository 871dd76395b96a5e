// `canopy ca`: a certificate authority in a directory, for TLS between peers. It needs no daemon.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/cli.hpp"

namespace canopy::tools {

struct CaCommand {
  enum class Action { init, issue, bundle, revoke, list };

  Action action = Action::list;
  std::string directory;
  std::string name;
  std::vector<std::string> files;
  std::vector<std::string> alt_names;
  std::optional<std::uint64_t> days;
  bool renew = false;
  bool keep_current = false;
};

// Adds the subcommands of `ca`, which fill `command`.
void add_ca_commands(cli::Command ca, CaCommand& command);

int run(const CaCommand& command, bool as_json);

}  // namespace canopy::tools
