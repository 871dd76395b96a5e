// The options and variables that choose between a local socket and a remote daemon.
#pragma once

#include <optional>
#include <string>

#include "common/cli.hpp"
#include "node/client/connection/server_address.hpp"

namespace canopy::tools {

class ServerArguments {
 public:
  void declare(cli::Command& program);

  // `control` is the value of --control, and is filled from CANOPY_CONTROL if that applies. An
  // option overrides both variables. Returns nothing for a local daemon. Throws UsageError.
  std::optional<client::ServerAddress> resolve(std::string& control) const;

 private:
  std::optional<std::string> url_;
  std::string token_file_;
  std::string ca_file_;
};

}  // namespace canopy::tools
