// Decides what the swap of one top-level name moves, removes and restores, and puts placeholders
// for that into the staged tree. It does not change the installed tree.
#pragma once

#include "files/host/old_tree.hpp"
#include "files/host/staged_tree.hpp"
#include "files/host/survey.hpp"

namespace canopy::files {

class SwapPlan {
 public:
  // `earlier` are the old trees of all names. Throws FileError if the transfer goes back to an
  // original directory that this host lacks.
  SwapPlan(const StagedTree& tree, std::size_t entry, const std::vector<OldTree>& earlier);

  // Whether the installed entry has to change. Call it once, before make_placeholders().
  bool is_needed();
  // Surveys the installed tree and completes the record. Call it as late as possible.
  void make_placeholders();
  // After the swap: sets the attributes of the sent directories that the moves have touched.
  void set_attributes() const;

  std::size_t top;
  OldTree old;
  bool exists;

 private:
  bool has_listed_changes() const;
  void make_rules();
  void plan_restoration(const OldTree& source);
  void make_room();
  void add_placeholder(const std::string& holder, const std::string& tree,
                       const std::filesystem::path& path);

  const StagedTree& tree_;
  const std::string& name_;
  const Manifest* previous_ = nullptr;
  std::vector<const OldTree*> sources_;  // whose own entries return
  const OldTree* original_ = nullptr;    // the one of them that returns whole
  bool has_original_installed_ = false;
  SurveyRules rules_;
  Names touched_;
};

}  // namespace canopy::files
