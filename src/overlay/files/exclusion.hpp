// The patterns of `--exclude`, which docs/files.md describes.
#pragma once

#include <string>
#include <vector>

namespace canopy::files {

// Throws FileError unless there are at most 256, each of 1 to 1,024 bytes.
void check_patterns(const std::vector<std::string>& patterns);

// Turns "./a//b" into "/a/b". As written, such a pattern would match no path.
std::string normalize_pattern(std::string pattern);

// `path` starts with its top-level name. The caller does not look below an excluded directory.
bool is_excluded(const std::vector<std::string>& patterns, const std::string& path,
                 bool is_directory);

}  // namespace canopy::files
