#include "files/host/old_tree.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "files/host/old_tree_walk.hpp"
#include "files/losses.hpp"

namespace canopy::files {
namespace {

constexpr const char* swaps_folder = "swaps";
// How often a tree is emptied while a program keeps filling it.
constexpr int removal_rounds_max = 100;

}  // namespace

OldTree::OldTree(Workspace& workspace, const std::string& name, std::uint64_t order)
    : id(old_tree_prefix + random_token()), workspace_(&workspace) {
  record.set_name(name);
  record.set_order(order);
  record.set_swapped_at_ns(unix_time_ns());
}

OldTree::OldTree(Workspace& workspace, std::string hidden_name, SwapRecord stored)
    : id(std::move(hidden_name)), record(std::move(stored)), workspace_(&workspace) {}

std::vector<OldTree> OldTree::load_all(Workspace& workspace) {
  std::vector<OldTree> all;
  const auto folder = workspace.state().open_below(swaps_folder);
  if (!folder) return all;
  for (const std::string& name : folder->list()) {
    if (!name.starts_with(old_tree_prefix)) continue;
    auto stored = parse_as<SwapRecord>(folder->read_file(name));
    if (stored && !stored->name().empty())
      all.push_back({workspace, name, std::move(*stored)});
    else
      workspace.warn_once(
          name, fmt::format("the old tree '{}/{}' is not removed, because its record is damaged",
                            workspace.into.string(), name));
  }
  std::ranges::sort(all, {}, [](const OldTree& each) {
    return std::pair(each.record.order(), each.record.swapped_at_ns());
  });
  return all;
}

bool OldTree::holds(const std::string& entry) const {
  const std::filesystem::path place = path_in(id, entry);
  const auto parent = workspace_->open_root().open_below(place.parent_path());
  return parent && parent->find(place.filename()) && !is_placeholder(*parent, place.filename());
}

std::string OldTree::own_entry() const {
  if (record.is_original() && holds(record.name())) return record.name();
  for (const auto* paths : {&record.saved(), &record.conflicts()})
    for (const std::string& entry : *paths)
      if (holds(entry)) return entry;
  return {};
}

void OldTree::store() const {
  workspace_->state()
      .ensure_directory(swaps_folder)
      .replace_file(id, record.SerializeAsString(), true);
}

void OldTree::forget() {
  SentFiles::forget(*workspace_, id);
  workspace_->state().ensure_directory(swaps_folder).remove(id);
}

void OldTree::add_conflicts(const Names& paths) {
  Names added = paths;
  for (const std::string& known : record.conflicts()) added.erase(known);
  if (added.empty()) return;
  record.mutable_conflicts()->Add(added.begin(), added.end());
  workspace_->warn(fmt::format("{} cannot move to the installed tree, and stay in '{}'",
                               name_some({added.begin(), added.end()}), path()));
  attempt([this] { store(); });
}

void OldTree::carry_over() {
  Names conflicts;
  EntryMover mover(*workspace_, id, conflicts);
  for (const std::string& entry : record.moved()) {
    if (const Problem problem = attempt([&] { mover.move(entry, true); })) {
      workspace_->warn_once(id + " move", "cannot carry over an entry: " + problem.text);
      conflicts.insert(entry);
    }
  }
  add_conflicts(conflicts);
  move_late_entries();
  mover.finish();
}

void OldTree::finish_swap() {
  // An activation that version 0.5.0 has not finished has placeholders for these.
  Names taken;
  for (const SwapRecord::Restoration& each : record.restorations())
    EntryMover(*workspace_, each.tree(), taken).move(each.path(), false);
  const OpenFile root = workspace_->open_root();
  Names parents{""};
  for (const std::filesystem::path entry : record.moved()) parents.insert(entry.parent_path());
  for (const std::string& parent : parents)
    if (const auto directory = root.open_below(parent)) directory->sync();
  record.set_stage(SwapRecord::WHOLE);
  record.clear_restorations();
  record.clear_moved();
  store();
}

void OldTree::recover() {
  const OpenFile root = workspace_->open_root();
  const auto is_new_tree = [&](const std::string& name) {
    const auto status = root.find(name);
    return status && status->st_ino == record.new_inode();
  };
  if (is_new_tree(id)) {
    const OpenFile partial = workspace_->state().ensure_directory(record.stem() + partial_suffix);
    if (!root.rename(id, partial, record.name(), RENAME_NOREPLACE)) root.remove(id);
  }
  if (!root.find(id) && !is_new_tree(record.name())) return forget();
  carry_over();
  finish_swap();
}

void OldTree::move_late_entries() {
  OldTreeWalk walk(*workspace_, id, record);
  if (const Problem problem = walk.run(OldTreeWalk::Deletes::nothing))
    workspace_->warn_once(id + " move", "cannot carry over an entry: " + problem.text);
  walk.report();
  returned = walk.returned();
  add_conflicts(walk.conflicts());
}

void OldTree::strip() {
  OldTreeWalk walk(*workspace_, id, record);
  Problem problem = walk.run(OldTreeWalk::Deletes::sent);
  for (int round = 0;; ++round) {
    add_conflicts(walk.conflicts());
    if (problem || !own_entry().empty() || !holds(record.name())) break;
    problem = round < removal_rounds_max
                  ? walk.run(OldTreeWalk::Deletes::placeholders_too)
                  : Problem{errc::unavailable, "a program keeps writing to it"};
  }
  walk.report();
  if (problem) throw FileError(problem.text);
}

}  // namespace canopy::files
