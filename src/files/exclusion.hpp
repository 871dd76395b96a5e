// The patterns of `--exclude`, which docs/reference/files.md describes.
#pragma once

#include <optional>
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

// Whether a replacement leaves it alone: it is excluded, or SQLite's journal of an excluded file.
bool is_protected(const std::vector<std::string>& patterns, const std::string& path,
                  bool is_directory);
// The database, if the name ends with "-journal", "-shm" or "-wal".
std::optional<std::string> journal_owner(const std::string& path);
// The journals of an excluded file, if its name or the patterns suggest that it is a database.
std::vector<std::string> likely_journals(const std::vector<std::string>& patterns,
                                         const std::string& path);

}  // namespace canopy::files
