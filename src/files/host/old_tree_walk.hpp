// Searches or empties an old tree, in which programs may still write. It deletes only what is
// Canopy's. New entries move to the installed tree, and changed files stay, as conflicts. Directly
// after the swap, changed files go back to their places instead.
#pragma once

#include "files/host/displaced.hpp"
#include "files/host/entry_mover.hpp"

namespace canopy::files {

class OldTreeWalk {
 public:
  enum class Deletes : std::uint8_t {
    nothing,
    sent,
    placeholders_too,
  };

  // The references must outlive this object.
  OldTreeWalk(Workspace& workspace, const std::string& tree, const SwapRecord& record);

  // Returns the first problem. One entry does not hold up the others.
  Problem run(Deletes deletes);
  // Warns if it has moved entries.
  void report() const;
  const Names& conflicts() const noexcept { return conflicts_; }
  const Names& returned() const noexcept { return returned_; }

 private:
  struct Place {
    std::string path;
    PathHash hash = 0;
    bool is_excluded = false;
    bool is_discarded = false;
  };

  void visit(const OpenFile& parent, const DirectoryItem& item, const Place& above,
             Deletes deletes);
  void visit_directory(const OpenFile& parent, const std::string& name, const Place& place,
                       Deletes deletes);
  void rescue_late_write(const OpenFile& parent, const DirectoryItem& item, const Place& place);
  bool may_delete(const OpenFile& parent, const std::string& name, const Place& place);
  void note(const Problem& problem);

  Workspace& workspace_;
  const std::string& tree_;
  const SwapRecord& record_;
  const std::vector<std::string> patterns_{record_.patterns().begin(), record_.patterns().end()};
  SentFiles sent_ = SentFiles::load(workspace_, tree_);
  const Names outdated_{record_.sent().begin(), record_.sent().end()};
  const Names saved_{record_.saved().begin(), record_.saved().end()};
  const Names discarded_{record_.discarded().begin(), record_.discarded().end()};
  Names conflicts_{record_.conflicts().begin(), record_.conflicts().end()};
  EntryMover mover_;
  std::set<std::string, std::greater<>> late_;  // a journal comes before its database
  Names moved_;
  Names returned_;
  WriterWait writers_;
  Problem problem_;
};

}  // namespace canopy::files
