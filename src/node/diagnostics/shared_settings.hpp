// The settings that must be equal on all peers, or on all gateways that share queues. No I/O.
#pragma once

#include <map>
#include <string>
#include <vector>

#include <canopy/inspect.hpp>

namespace canopy::node {

// Values by the option's flag, without its dashes. A missing option has its default.
using SharedSettings = std::map<std::string, std::string>;

// Stands for a list whose entries stay private and whose order does not matter. Findings omit it.
std::string list_digest(std::vector<std::string> entries);

// One warning for each setting that differs. The keys of `others` are labels, such as "peer 'b'".
std::vector<Finding> compare_settings(const SharedSettings& own,
                                      const std::map<std::string, SharedSettings>& others);

}  // namespace canopy::node
