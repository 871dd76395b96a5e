// The command lines of `canopy topic`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/cli.hpp"

namespace canopy::tools {

struct TopicCommand {
  enum class Verb : std::uint8_t { list, create, subscribe, unsubscribe, publish, stats, remove };

  Verb verb = Verb::list;
  std::string account;  // empty means the daemon's, as for the region
  std::string region;
  std::string target;  // a topic's name or ARN, or a subscription's ARN
  std::vector<std::string> attributes;
  bool fifo = false;
  bool sure = false;

  std::string protocol;
  std::string endpoint;
  bool raw = false;
  std::optional<std::string> filter;

  std::string text;  // "-" means standard input
  std::optional<std::string> subject;
  std::optional<std::string> group;
  std::optional<std::string> deduplication;
};

// Parsing fills `into`, which must outlive the command line.
void declare_topic_commands(cli::Command topic, TopicCommand& into);

}  // namespace canopy::tools
