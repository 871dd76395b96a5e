// The options of `canopy join`, which all its parts read.
#pragma once

#include <canopy/subscription.hpp>

#include "canopy/daemon/context.hpp"
#include "canopy/output/payload_format.hpp"

namespace canopy::tools {

struct JoinCommand : JoinOptions {
  std::vector<std::string> groups;
  std::string token_file;
  std::uint64_t count = 0;  // 0: no end
  bool standby = false;     // it takes --to-one messages only if no other subscriber does
  bool fail_on_loss = false;
  RawOptions raw;
  std::optional<std::string> exec;
};

}  // namespace canopy::tools
