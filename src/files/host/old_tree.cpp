#include "files/host/old_tree.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "files/host/old_tree_walk.hpp"
#include "files/losses.hpp"

namespace canopy::files {
namespace {

constexpr const char* swaps_folder = "swaps";
constexpr const char* unfinished_record = "unfinished";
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
    : id(std::move(hidden_name)), record(std::move(stored)), workspace_(&workspace) {
  workspace.note_losses(id, record);
}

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

bool OldTree::holds_own_data() const {
  const auto is_here = [this](const std::string& entry) { return holds(entry); };
  return std::ranges::any_of(record.saved(), is_here) ||
         std::ranges::any_of(record.conflicts(), is_here);
}

void OldTree::store() const {
  workspace_->note_losses(id, record);
  const OpenFile folder = workspace_->state().ensure_directory(swaps_folder);
  folder.write_file(unfinished_record, record.SerializeAsString(), true);
  if (!folder.rename(unfinished_record, folder, id)) throw_errno("write to", folder.path());
  folder.sync();
}

void OldTree::forget() {
  record.clear_losses();
  workspace_->note_losses(id, record);
  workspace_->state().ensure_directory(swaps_folder).remove(id);
}

void OldTree::add_conflicts(const Names& paths) {
  Names added = paths;
  for (const std::string& known : record.conflicts()) added.erase(known);
  if (added.empty()) return;
  for (const std::string& each : added) {
    record.add_conflicts(each);
    if (record.stage() == SwapRecord::SWAPPING) add_loss(*record.mutable_losses(), each);
  }
  workspace_->warn(
      fmt::format("entries stay in '{}', because their place is taken or gone, or they are not "
                  "excluded ({} in all, such as '{}')",
                  path(), added.size(), *added.begin()));
  attempt([this] { store(); });
}

void OldTree::move_excluded() {
  if (record.moved().empty() && record.patterns().empty()) return;
  Names conflicts;
  EntryMover mover(*workspace_, id, conflicts);
  for (const std::string& entry : record.moved()) {
    if (const Problem problem = attempt([&] { mover.move(entry, true); })) {
      workspace_->warn_once(id + " move", "cannot carry over an excluded entry: " + problem.text);
      add_loss(*record.mutable_losses(), entry);
      record.add_saved(entry);
    }
  }
  add_conflicts(conflicts);
  move_late_entries();
  mover.finish();
}

void OldTree::restore_from(OldTree& source) {
  const OpenFile root = workspace_->open_root();
  Names conflicts;
  EntryMover mover(*workspace_, source.id, conflicts);
  Names restored(source.record.restored().begin(), source.record.restored().end());
  for (const SwapRecord::Restoration& each : record.restorations()) {
    if (each.tree() != source.id) continue;
    const std::filesystem::path entry = each.path();
    const Problem problem = attempt([&] {
      // In the installed tree, its forwarding links would lead to themselves.
      std::multimap<std::string, std::filesystem::path> links;
      const std::filesystem::path place = path_in(source.id, entry);
      if (const auto parent = root.open_below(place.parent_path()))
        find_placeholders(*parent, place, links);
      for (const auto& [target, link] : links)
        if (const auto parent = root.open_below(link.parent_path()))
          mover.replace_placeholder(*parent, link.filename(), {});
      mover.move(entry, false);
    });
    if (!problem && !conflicts.contains(entry)) restored.insert(entry);
    if (!problem) continue;
    workspace_->warn_once(id + " restore", "cannot restore an entry: " + problem.text);
    add_loss(*record.mutable_losses(), entry);
    if (const auto parent = root.open_below(entry.parent_path()))
      mover.replace_placeholder(*parent, entry.filename(), {});
  }
  mover.finish();
  for (const std::string& entry : conflicts) add_loss(*record.mutable_losses(), entry);
  source.add_conflicts(conflicts);
  source.record.mutable_restored()->Assign(restored.begin(), restored.end());
  if (record.restores_original()) source.record.set_is_original(false);
  source.store();
}

void OldTree::finish_swap() {
  Names sources;
  for (const SwapRecord::Restoration& each : record.restorations()) sources.insert(each.tree());
  if (!sources.empty())
    for (OldTree& source : load_all(*workspace_))
      if (sources.contains(source.id)) restore_from(source);
  const OpenFile root = workspace_->open_root();
  Names parents{""};
  const auto add_parent = [&](const std::filesystem::path& entry) {
    parents.insert(entry.parent_path());
  };
  for (const std::string& entry : record.moved()) add_parent(entry);
  for (const SwapRecord::Restoration& each : record.restorations()) add_parent(each.path());
  for (const std::string& parent : parents)
    if (const auto directory = root.open_below(parent)) directory->sync();
  if (!record.saved().empty() && !record.losses().paths().empty())
    workspace_->warn(
        fmt::format("--replace has removed entries that were never sent ({} in all, such as '{}'); "
                    "they stay in '{}'",
                    record.saved_size(), record.losses().paths(0), path()));
  record.set_stage(SwapRecord::WHOLE);
  record.clear_restorations();
  if (!record.is_original()) record.clear_moved();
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
  move_excluded();
  finish_swap();
}

void OldTree::move_late_entries() {
  if (record.patterns().empty()) return;
  OldTreeWalk walk(*workspace_, id, record);
  if (const Problem problem = walk.run(OldTreeWalk::Deletes::nothing))
    workspace_->warn_once(id + " move", "cannot carry over an excluded entry: " + problem.text);
  walk.report();
  add_conflicts(walk.conflicts());
}

void OldTree::strip() {
  OldTreeWalk walk(*workspace_, id, record);
  Problem problem = walk.run(OldTreeWalk::Deletes::sent);
  for (int round = 0;; ++round) {
    add_conflicts(walk.conflicts());
    if (problem || holds_own_data() || !holds(record.name())) break;
    problem = round < removal_rounds_max
                  ? walk.run(OldTreeWalk::Deletes::placeholders_too)
                  : Problem{errc::unavailable, "a program keeps writing to it"};
  }
  walk.report();
  if (problem) throw FileError(problem.text);
}

void OldTree::give_up_own_data() {
  for (const std::string& entry : record.conflicts()) {
    const std::filesystem::path place = path_in(id, entry);
    if (const auto parent = workspace_->open_root().open_below(place.parent_path()))
      parent->remove(place.filename());
  }
  record.clear_saved();
  record.clear_conflicts();
  record.set_gives_up_all(true);
}

}  // namespace canopy::files
