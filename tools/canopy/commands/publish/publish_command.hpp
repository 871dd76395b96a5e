// The options of `canopy publish`, which all its parts read.
#pragma once

#include "canopy/input/shared_options.hpp"

namespace canopy::tools {

struct PublishCommand : GroupCommand, clients::PublishChoices {
  std::string text;  // "-": from standard input
  bool lines = false;
  bool binary = false;
  std::vector<std::string> header_words;
  wire::Headers headers;
};

}  // namespace canopy::tools
