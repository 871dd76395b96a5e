// Chooses which form of a token a command presents.
//
// A byte order mark is not part of a token, but earlier versions included it when they derived
// the token's key. Groups that they stored must stay accessible with the same file.
#pragma once

#include "canopy/commands.hpp"

namespace canopy::tools {

// Trims the command's token, unless the group's access list names only the untrimmed form.
// Asks the daemon only if the two forms differ.
void select_token_form(Context& context, Arguments& arguments);

}  // namespace canopy::tools
