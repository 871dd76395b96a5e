// A top-level entry that `--replace` has swapped out. It stays directly in the destination, under a
// hidden name, so that ".." means the same for the programs that run in it. Its record is stored
// before the swap, so a restarted receiver can finish that. For the thread of Env::offload.
#pragma once

#include "files/host/workspace.hpp"

namespace canopy::files {

class OldTree {
 public:
  // With a new hidden name. Nothing is stored yet.
  OldTree(Workspace& workspace, const std::string& name, std::uint64_t order);
  // Oldest first.
  static std::vector<OldTree> load_all(Workspace& workspace);

  std::string path() const { return workspace_->into / id; }
  // Whether this path, which starts with the installed name, is here and is no placeholder.
  bool holds(const std::string& entry) const;
  // One of the host's entries that stay here for good, or an empty path.
  std::string own_entry() const;
  void store() const;
  void forget();

  // Directly after the swap: exchanges the host's entries with their placeholders.
  void carry_over();
  // After that: syncs the moves, and stores the result.
  void finish_swap();
  // Finishes an interrupted swap, or returns its new tree to the partial files.
  void recover();
  // Moves the entries that programs have created here since the survey.
  void move_late_entries();
  // Deletes what is Canopy's, and the tree itself if nothing else is left. Throws FileError.
  void strip();

  std::string id;  // the hidden name
  SwapRecord record;
  Names returned;  // the sent files that the host changed during the swap, and that are back

 private:
  OldTree(Workspace& workspace, std::string hidden_name, SwapRecord stored);
  void add_conflicts(const Names& paths);

  Workspace* workspace_;
};

}  // namespace canopy::files
