#include "files/host/swap_plan.hpp"

#include <climits>

#include <fcntl.h>
#include <unistd.h>

#include "files/exclusion.hpp"
#include "files/host/entry_mover.hpp"

namespace canopy::files {

SwapPlan::SwapPlan(StagedTree& tree, std::size_t entry)
    : top(entry),
      old(*tree.workspace, tree.listing.entries[entry].name,
          tree.request.manifest->offer().order()),
      exists(tree.workspace->open_root().find(old.record.name()).has_value()),
      tree_(tree),
      name_(tree.listing.entries[entry].name) {
  const std::vector<std::string>& patterns = tree.request.replaced.at(name_);
  old.record.set_stem(tree.stem);
  old.record.set_moves_own_entries(true);
  old.record.mutable_patterns()->Assign(patterns.begin(), patterns.end());
}

// This survey reads the files, so that the one before the swap is quick.
bool SwapPlan::is_needed() {
  survey = survey_tree(tree_, top);
  return survey.removes || has_listed_changes();
}

bool SwapPlan::has_listed_changes() const {
  const Listing& listing = tree_.listing;
  EntryTree installed = tree_.open_installed();
  for (std::size_t i = top; i < listing.entries[top].end; ++i) {
    const Entry& entry = listing.entries[i];
    if (tree_.plans[i].skipped || std::ranges::binary_search(survey.overridden, i)) continue;
    if (!tree_.plans[i].exists || (entry.is_file() && !tree_.plans[i].identical)) return true;
    if (entry.is_link() && installed.parent(i).link_target(entry.name) != listing.target(i))
      return true;
    if (!entry.is_directory()) continue;
    const auto status = installed.find(i);
    if (!status || !S_ISDIR(status->st_mode) ||
        (tree_.workspace->sets_modes && (status->st_mode & 0777) != installed_mode(entry)))
      return true;
  }
  return false;
}

void SwapPlan::make_placeholders() {
  survey = survey_tree(tree_, top);
  old.record.mutable_discarded()->Assign(survey.discarded.begin(), survey.discarded.end());
  EntryTree partial = tree_.open_partial();
  for (const std::size_t index : survey.overridden)
    partial.parent(index).remove(tree_.listing.entries[index].name);
  for (const std::size_t index : survey.unchanged) {
    partial.parent(index).remove(tree_.listing.entries[index].name);
    for (std::size_t below = index; below < tree_.listing.entries[index].end; ++below)
      touched_.insert(tree_.listing.path(below));
  }
  // In this order, a database stays blocked until its journals have moved.
  std::set<std::string, std::greater<>> files;
  std::vector<std::string> directories;
  for (const std::string& path : survey.staying) {
    if (path.ends_with('/')) {
      directories.push_back(path.substr(0, path.size() - 1));
      continue;
    }
    files.insert(path);
    // Journals come and go, so they need placeholders even while they do not exist.
    for (const std::string& journal : likely_journals(tree_.request.replaced.at(name_), path))
      if (journal.size() - journal.rfind('/') <= NAME_MAX) files.insert(journal);
  }
  // The files are blocked until they have moved, so they go first.
  std::vector<std::string> nearest_first(files.begin(), files.end());
  std::ranges::stable_sort(nearest_first, {},
                           [](const auto& path) { return std::ranges::count(path, '/'); });
  old.record.mutable_moved()->Add(nearest_first.begin(), nearest_first.end());
  old.record.mutable_moved()->Add(directories.begin(), directories.end());
  for (const std::string& path : old.record.moved()) add_placeholder(path);
}

void SwapPlan::add_placeholder(const std::filesystem::path& path) {
  const OpenFile root = tree_.workspace->open_root();
  auto parent = mirror_parent(root, name_, tree_.open_partial().directory(Entry::top), path);
  if (!parent) return;
  for (auto above = path; !above.empty(); above = above.parent_path()) touched_.insert(above);
  const Writable directory(std::move(*parent));
  if (directory.get().find(path.filename())) return;
  const auto item = find_item(root, path);
  make_placeholder(directory.get(), old.id, path, !item || !(item->is_directory || item->is_link));
}

void SwapPlan::note_late_writes() {
  if (old.returned.empty()) return;
  for (std::size_t i = top; i < tree_.listing.entries[top].end; ++i)
    if (old.returned.contains(tree_.listing.path(i))) survey.overridden.push_back(i);
}

void SwapPlan::set_attributes() const {
  if (touched_.empty()) return;
  EntryTree installed = tree_.open_installed();
  for (std::size_t i = top; i < tree_.listing.entries[top].end; ++i)
    if (tree_.listing.entries[i].is_directory() && touched_.contains(tree_.listing.path(i)))
      attempt([&] { tree_.set_attributes(installed.directory(i), i); });
}

}  // namespace canopy::files
