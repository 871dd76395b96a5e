#include "files/host/old_tree_sweep.hpp"

#include <fmt/format.h>

#include "files/history.hpp"
#include "files/host/entry_mover.hpp"
#include "files/host/old_tree.hpp"

namespace canopy::files {
namespace {

constexpr std::int64_t old_tree_grace_ns = 60'000'000'000;
constexpr std::size_t trees_per_version_max = 4;

class NameSweep {
 public:
  NameSweep(Workspace& workspace, bool at_once) : workspace_(workspace), at_once_(at_once) {}

  // Call both for the newest first.
  void add_version(const Offer& version) { orders_.push_back(version.order()); }
  void sweep(OldTree& tree) {
    const SwapRecord& record = tree.record;
    const std::size_t newer = trees_;
    trees_ += record.is_from_merge() ? 0 : 1;
    const std::string own = tree.own_entry();
    if (!own.empty())
      workspace_.warn_once(
          tree.id + " own",
          fmt::format(
              "'{}' holds entries of this host, such as '{}', and stays until you delete it",
              tree.path(), own));
    if (record.stage() == SwapRecord::SWAPPING ||
        (!at_once_ && newer == 0 &&
         std::abs(unix_time_ns() - record.swapped_at_ns()) < old_tree_grace_ns))
      return;
    // A tree belongs to a kept version if a later transfer than the oldest kept one has replaced
    // it.
    const bool is_kept = newer < trees_per_version_max * orders_.size() &&
                         (orders_.size() < workspace_.keep || record.order() > orders_.back());
    if (is_kept || (!own.empty() && record.is_original())) {
      if (record.stage() != SwapRecord::WHOLE) return;
      tree.move_late_entries();
      return set_stage(tree, SwapRecord::SEARCHED);
    }
    if (!own.empty() && record.stage() == SwapRecord::STRIPPED) return;
    tree.strip();
    tree.holds(record.name()) ? set_stage(tree, SwapRecord::STRIPPED) : tree.forget();
  }

 private:
  static void set_stage(OldTree& tree, SwapRecord::Stage stage) {
    if (tree.record.stage() == stage) return;
    tree.record.set_stage(stage);
    attempt([&] { tree.store(); });  // on a full disk, the next sweep repeats the work
  }

  Workspace& workspace_;
  const bool at_once_;
  std::vector<std::uint64_t> orders_;  // of the kept versions
  std::size_t trees_ = 0;
};

}  // namespace

void recover_old_trees(Workspace& workspace) {
  const auto run = [&](const std::string& key, const Env::Task& step) {
    if (const Problem problem = attempt(step))
      workspace.warn_once(key, "cannot finish an earlier replacement: " + problem.text);
  };
  run("records", [&] {
    for (OldTree& tree : OldTree::load_all(workspace)) {
      const SwapRecord& record = tree.record;
      if (record.stage() == SwapRecord::SWAPPING)
        run(tree.id + " recovery", [&] { tree.recover(); });
      // The kept versions show what an earlier release has sent, but only while they are kept.
      if (!record.moves_own_entries() && record.stage() != SwapRecord::STRIPPED &&
          SentFiles::load(workspace, tree.id).empty())
        SentFiles::of_kept_versions(workspace, record.name()).store(workspace, tree.id, true);
    }
  });
  run("links", [&] { EntryMover::make_awaited_links(workspace); });
  run("saved", [&] {
    for (const char* folder : {aside_folder, retired_folder}) {
      const auto saved = workspace.state().open_below(folder);
      if (!saved || saved->list().empty()) continue;
      workspace.warn_once(
          folder, fmt::format("'{}' may hold files of this host, and stays until you delete it",
                              saved->path()));
    }
  });
}

void sweep_old_trees(Workspace& workspace, bool at_once, const Names& gone) {
  std::vector<OldTree> trees = OldTree::load_all(workspace);
  if (trees.empty()) return;
  std::map<std::string, NameSweep> sweeps;  // by name tag
  const auto sweep_of = [&](const std::string& tag) -> NameSweep& {
    return sweeps.try_emplace(tag, workspace, at_once || gone.contains(tag)).first->second;
  };
  for (const Offer& version : workspace.kept.list())
    for (const std::string& tag : tags_of(version))
      if (!gone.contains(tag)) sweep_of(tag).add_version(version);
  std::ranges::reverse(trees);
  for (OldTree& tree : trees) {
    const Problem problem = attempt([&] { sweep_of(tag_of(tree.record.name())).sweep(tree); });
    if (problem)
      workspace.warn_once(
          tree.id,
          fmt::format(
              "the old tree '{}' is not removed ({}); copy what you need from it, and delete it",
              tree.path(), problem.text));
  }
}

}  // namespace canopy::files
