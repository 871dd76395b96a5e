#include "files/host/old_tree_sweep.hpp"

#include <fmt/format.h>

#include "files/history.hpp"
#include "files/host/entry_mover.hpp"
#include "files/host/old_tree.hpp"

namespace canopy::files {
namespace {

constexpr std::int64_t old_tree_grace_ns = 60'000'000'000;
// For each name, beyond the trees of kept versions.
constexpr std::size_t trees_with_own_data_max = 10;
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
    const bool has_own = tree.holds_own_data();
    // A program that rewrites sent files in every version must not displace other data.
    const bool is_only_changed =
        record.conflicts().empty() && record.saved_size() == record.changed_size();
    std::size_t& alike = is_only_changed ? with_changed_files_ : with_own_data_;
    alike += has_own ? 1 : 0;
    if (record.stage() == SwapRecord::SWAPPING ||
        (!at_once_ && newer == 0 &&
         std::abs(unix_time_ns() - record.swapped_at_ns()) < old_tree_grace_ns))
      return;
    // A tree belongs to a kept version if a later transfer than the oldest kept one has replaced
    // it.
    const bool is_kept = newer < trees_per_version_max * orders_.size() &&
                         (orders_.size() < workspace_.keep || record.order() > orders_.back());
    const bool keeps_own = has_own && alike <= trees_with_own_data_max;
    if (is_kept || (keeps_own && record.is_original())) {
      if (record.stage() != SwapRecord::WHOLE || record.patterns().empty()) return;
      tree.move_late_entries();
      return set_stage(tree, SwapRecord::SEARCHED);
    }
    if (keeps_own && record.stage() == SwapRecord::STRIPPED) return;
    if (has_own && !keeps_own) {
      warn_of_erasure(tree, "ten later replacements have saved such entries too");
      tree.give_up_own_data();
    }
    // A part of an original directory must not pass for the whole.
    if (record.is_original()) {
      tree.record.set_is_original(false);
      attempt([&] { tree.store(); });
    }
    tree.strip();
    // Further activations must know what has been restored.
    restored_ += record.restored().empty() ? 0 : 1;
    const bool is_needed = !record.restored().empty() && restored_ <= trees_with_own_data_max;
    is_needed || tree.holds(record.name()) ? set_stage(tree, SwapRecord::STRIPPED) : tree.forget();
  }

  void erase(OldTree& tree) const {
    if (tree.holds_own_data()) warn_of_erasure(tree, "its name has been withdrawn and deleted");
    workspace_.open_root().remove(tree.id);
    tree.forget();
  }

 private:
  static void set_stage(OldTree& tree, SwapRecord::Stage stage) {
    if (tree.record.stage() == stage) return;
    tree.record.set_stage(stage);
    attempt([&] { tree.store(); });  // on a full disk, the next sweep repeats the work
  }

  void warn_of_erasure(const OldTree& tree, const char* reason) const {
    const SwapRecord& record = tree.record;
    workspace_.warn_once(
        tree.id + " erasure",
        fmt::format("deleting '{}' with entries that were never sent, such as '{}', because {}",
                    tree.path(), record.saved().empty() ? record.conflicts(0) : record.saved(0),
                    reason));
  }

  Workspace& workspace_;
  const bool at_once_;
  std::vector<std::uint64_t> orders_;  // of the kept versions
  std::size_t trees_ = 0;
  std::size_t with_own_data_ = 0;
  std::size_t with_changed_files_ = 0;
  std::size_t restored_ = 0;
};

}  // namespace

void recover_old_trees(Workspace& workspace) {
  const auto run = [&](const std::string& key, const Env::Task& step) {
    if (const Problem problem = attempt(step))
      workspace.warn_once(key, "cannot finish an earlier replacement: " + problem.text);
  };
  run("records", [&] {
    for (OldTree& tree : OldTree::load_all(workspace))
      if (tree.record.stage() == SwapRecord::SWAPPING)
        run(tree.id + " recovery", [&] { tree.recover(); });
  });
  run("links", [&] { EntryMover::make_awaited_links(workspace); });
  run("migration", [&] { migrate_retired_folder(workspace); });
}

void sweep_old_trees(Workspace& workspace, bool at_once, const Names& gone) {
  std::vector<OldTree> trees = OldTree::load_all(workspace);
  if (trees.empty()) return;
  std::map<std::string, NameSweep> sweeps;  // by name tag
  const auto sweep_of = [&](const std::string& tag) -> NameSweep& {
    return sweeps.try_emplace(tag, workspace, at_once).first->second;
  };
  for (const Offer& version : workspace.kept.list())
    for (const std::string& tag : tags_of(version)) sweep_of(tag).add_version(version);
  std::ranges::reverse(trees);
  for (OldTree& tree : trees) {
    const std::string tag = tag_of(tree.record.name());
    const Problem problem = attempt([&] {
      const bool is_gone = gone.contains(tag) && !workspace.open_root().find(tree.record.name());
      is_gone ? sweep_of(tag).erase(tree) : sweep_of(tag).sweep(tree);
    });
    if (problem)
      workspace.warn_once(
          tree.id,
          fmt::format(
              "the old tree '{}' is not removed ({}); copy what you need from it, and delete it",
              tree.path(), problem.text));
  }
}

}  // namespace canopy::files
