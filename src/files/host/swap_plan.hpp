// Decides what the swap of one top-level name carries over, and puts placeholders for that into the
// staged tree. It does not change the installed tree.
#pragma once

#include "files/host/old_tree.hpp"
#include "files/host/survey.hpp"

namespace canopy::files {

class SwapPlan {
 public:
  SwapPlan(StagedTree& tree, std::size_t entry);

  // Whether the installed entry has to change. Call it once, before make_placeholders().
  bool is_needed();
  // Surveys the installed tree again and completes the record. Call it as late as possible.
  void make_placeholders();
  // After the swap: adds the sent files that have gone back to the host to the survey.
  void note_late_writes();
  // After the swap: sets the attributes of the sent directories that the moves have touched.
  void set_attributes() const;

  std::size_t top;
  OldTree old;
  bool exists;
  Survey survey;  // the latest

 private:
  bool has_listed_changes() const;
  void add_placeholder(const std::filesystem::path& path);

  StagedTree& tree_;
  const std::string& name_;
  Names touched_;
};

}  // namespace canopy::files
