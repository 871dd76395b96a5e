// Finds what replacing an installed top-level entry would keep, and what the host would lose. It
// changes nothing, and does not look into excluded directories.
#pragma once

#include "files/host/directory_items.hpp"
#include "files/host/sent_files.hpp"
#include "files/path_set.hpp"
#include "files/storage.hpp"

namespace canopy::files {

struct SurveyRules {
  PathSet incoming = {};
  PathSet previous = {};  // any other entry is the host's own
  std::vector<std::string> patterns = {};
  Names spared = {};  // own entries that stay like excluded ones
  bool spares_all = false;
  Names yielding = {};                 // entries that do not stay, even if they are excluded
  bool merges = false;                 // only what is overwritten is lost
  std::optional<SentFiles> sent = {};  // finds the changed files of `previous`
  // Whether a file equals the incoming one. By default, `incoming` has that as a detail.
  std::function<bool(const OpenFile& directory, const std::string& name, PathHash)> is_same = {};
};

// Paths start with the top-level name. That of a directory stands for all below it.
struct Survey {
  struct Found {
    std::string path;
    bool is_directory = false;
    bool is_changed = false;  // a sent file, or its journal
  };

  // Those nearest to the top come first.
  Losses losses() const;

  std::vector<Found> staying;  // the excluded entries, or directories that hold nothing else
  std::vector<Found> lost;
  bool removes = false;  // anything, also if it was sent
};

// Throws FileError if an excluded entry could not stay, or either list exceeds `entries_max`.
Survey survey_tree(const OpenFile& root, const std::string& name, const SurveyRules& rules);

// Throws FileError if something is mounted on or below one of these top-level entries.
void check_no_mounts(const OpenFile& root, const Names& names);

// Surveys for a dry run.
Losses survey_losses(const Workspace& workspace, const LossRequest& request);

}  // namespace canopy::files
