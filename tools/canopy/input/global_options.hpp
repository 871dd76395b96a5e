// The options that every command takes, and the variables that choose the daemon.
#pragma once

#include <optional>
#include <string>

#include "canopy/daemon/client.hpp"
#include "common/cli.hpp"

namespace canopy::tools {

class GlobalOptions {
 public:
  void declare(cli::Command program);
  std::optional<Duration> timeout() const;
  // An option overrides both CANOPY_SERVER and CANOPY_CONTROL. Throws Failure or UsageError.
  std::vector<DaemonAddress> daemon_addresses() const;

  bool json = false;
  Duration reconnect = std::chrono::seconds(20);

 private:
  std::string control_;
  std::optional<std::string> url_;
  std::string token_file_;
  std::string ca_file_;
  double timeout_ = 0;  // seconds
};

}  // namespace canopy::tools
