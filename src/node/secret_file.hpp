// Reads the file with a cluster's secrets (NodeOptions::secret_file).
//
// Each line has one secret. Empty lines are ignored, and so is a comment, which starts with a `#`
// at the beginning of a line or after a blank.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace canopy::node {

// Both return at least one secret, or throw std::runtime_error. No error quotes a secret.
std::vector<std::string> parse_secrets(std::string_view text);
// Blocks on the disk.
std::vector<std::string> read_secrets(const std::string& path);

}  // namespace canopy::node
