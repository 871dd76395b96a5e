// Searches or empties an old tree, in which programs may still create entries. It never deletes an
// excluded entry, but moves it to the installed tree. Any other new file stays, as a conflict.
#pragma once

#include "files/host/entry_mover.hpp"

namespace canopy::files {

class OldTreeWalk {
 public:
  enum class Deletes : std::uint8_t {
    nothing,
    sent,  // all but the host's own data and the placeholders
    placeholders_too,
  };

  // The references must outlive this object.
  OldTreeWalk(Workspace& workspace, const std::string& tree, const SwapRecord& record);

  // Returns the first problem. One entry does not hold up the others.
  Problem run(Deletes deletes);
  // Warns if it has moved entries.
  void report() const;
  const Names& conflicts() const noexcept { return conflicts_; }

 private:
  void visit(const OpenFile& parent, const DirectoryItem& item, const std::string& path,
             bool is_below_excluded, Deletes deletes);
  void visit_directory(const OpenFile& parent, const std::string& name, const std::string& path,
                       bool matches, Deletes deletes);
  bool is_after_swap(const struct stat& status) const;
  void note(const Problem& problem);

  Workspace& workspace_;
  const std::string& tree_;
  const SwapRecord& record_;
  const std::vector<std::string> patterns_{record_.patterns().begin(), record_.patterns().end()};
  const Names sent_{record_.sent().begin(), record_.sent().end()};
  const Names saved_{record_.saved().begin(), record_.saved().end()};
  Names conflicts_{record_.conflicts().begin(), record_.conflicts().end()};
  EntryMover mover_;
  std::set<std::string, std::greater<>> late_;  // a journal comes before its database
  Names moved_;
  Problem problem_;
};

}  // namespace canopy::files
