// A Failure ends the program with status 1, and a UsageError with status 2.
#pragma once

#include "node/client/connection/failure.hpp"

namespace canopy::tools {

using client::Failure;
using client::UsageError;

}  // namespace canopy::tools
