// Tells a mistyped --exec from a job that has failed. The shell's status alone cannot: it is also
// 127 if only some jobs need a program that is missing.
#pragma once

#include <string>

namespace canopy::tools {

// Whether a command that has ended with `status` would fail for every job: its syntax is wrong, or
// a program that it always starts cannot be run. In doubt, false. Does not run the command, and
// blocks for at most 5 s. Throws Failure if there is no shell.
bool is_mistyped(const std::string& command, int status);

}  // namespace canopy::tools
