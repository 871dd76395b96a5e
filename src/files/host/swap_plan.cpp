#include "files/host/swap_plan.hpp"

#include <climits>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "files/exclusion.hpp"
#include "files/history.hpp"
#include "files/host/entry_mover.hpp"

namespace canopy::files {
namespace {

// In this order, a database stays blocked until its journals have moved.
using MoveOrder = std::set<std::string, std::greater<>>;

// The listed paths below `name` that the patterns protect.
std::vector<std::string> protected_paths(const Listing& listing, const std::string& name,
                                         const std::vector<std::string>& patterns,
                                         const PathSet::Omits& omits) {
  std::vector<std::string> paths;
  for (const std::size_t top : listing.children(Entry::top)) {
    if (patterns.empty() || listing.entries[top].name != name) continue;
    for (std::size_t i = top + 1; i < listing.entries[top].end;) {
      const Entry& entry = listing.entries[i];
      if (!is_protected(patterns, listing.path(i), entry.is_directory()))
        ++i;
      else
        for (; i < entry.end; ++i)
          if (!omits(i)) paths.push_back(listing.path(i));
    }
  }
  return paths;
}

}  // namespace

SwapPlan::SwapPlan(const StagedTree& tree, std::size_t entry, const std::vector<OldTree>& earlier)
    : top(entry),
      old(*tree.workspace, tree.listing.entries[entry].name,
          tree.request.manifest->offer().order()),
      exists(tree.workspace->open_root().find(old.record.name()).has_value()),
      tree_(tree),
      name_(tree.listing.entries[entry].name) {
  const std::uint64_t back_to = tree.request.manifest->offer().back_to();
  if (const auto found = tree.request.previous.find(name_); found != tree.request.previous.end())
    previous_ = found->second.get();
  old.record.set_stem(tree.stem);
  old.record.set_restores_original(back_to == before_first_transfer);
  has_original_installed_ =
      previous_ == nullptr || previous_->offer().back_to() == before_first_transfer;
  for (const OldTree& each : earlier) {
    const SwapRecord& record = each.record;
    if (record.name() != name_ || record.is_undone()) continue;
    // A receiver that was killed after a swap has no receipt for it.
    if (record.order() >=
        (previous_ != nullptr ? previous_->offer().order() + 1 : old.record.order()))
      has_original_installed_ = record.restores_original();
    if (back_to == 0 || record.order() <= back_to || record.order() >= old.record.order()) continue;
    sources_.push_back(&each);
    if (back_to == before_first_transfer && original_ == nullptr && record.is_original() &&
        tree.workspace->open_root().open_below(each.id))
      original_ = &each;
  }
  if (original_ != nullptr) has_original_installed_ = false;
  if (back_to == before_first_transfer && !has_original_installed_ && original_ == nullptr)
    throw FileError(
        fmt::format("this host has saved no directory '{}' from before the first transfer, so it "
                    "cannot go back to it",
                    name_));
  old.record.set_is_original(exists && has_original_installed_);
}

bool SwapPlan::is_needed() {
  if (old.record.restores_original() && has_original_installed_) return !exists;
  make_rules();
  for (const OldTree* source : sources_) plan_restoration(*source);
  make_room();
  return !old.record.restorations().empty() || has_listed_changes() ||
         survey_tree(tree_.workspace->open_root(), name_, rules_).removes;
}

bool SwapPlan::has_listed_changes() const {
  const Listing& listing = tree_.listing;
  EntryTree installed = tree_.open_installed();
  for (std::size_t i = top; i < listing.entries[top].end; ++i) {
    const Entry& entry = listing.entries[i];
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

void SwapPlan::make_rules() {
  const Listing& listing = tree_.listing;
  rules_.patterns = tree_.request.replaced.at(name_);
  if (previous_ != nullptr) rules_.previous.add_tree(previous_->listing(), name_);
  const auto is_skipped = [this](std::size_t entry) { return tree_.plans[entry].skipped; };
  rules_.incoming.add_tree(
      listing, name_,
      [this](PathSet& set, std::size_t file, PathHash hash) {
        if (tree_.plans[file].identical) set.add(hash, PathSet::Fact::detail);
      },
      is_skipped);
  // A host that has missed all that is undone keeps what the others get back.
  rules_.spares_all = previous_ != nullptr && previous_->offer().whole() && sources_.empty() &&
                      previous_->offer().order() == tree_.request.manifest->offer().back_to();
  old.record.mutable_patterns()->Assign(rules_.patterns.begin(), rules_.patterns.end());
  for (const std::string& path : protected_paths(listing, name_, rules_.patterns, is_skipped))
    old.record.add_sent(path);
}

// What an earlier activation has restored stays, so that repeating it changes nothing.
void SwapPlan::plan_restoration(const OldTree& source) {
  const SwapRecord& record = source.record;
  MoveOrder paths(record.saved().begin(), record.saved().end());
  for (const std::string& path : record.changed()) paths.erase(path);
  for (const std::string& path : record.restored()) {
    paths.erase(path);
    rules_.spared.insert(path);
  }
  if (&source == original_) {
    paths.clear();
    for (const std::string& child :
         tree_.workspace->open_root().open(source.id, O_DIRECTORY).list())
      paths.insert(name_ + '/' + child);
    rules_.spared.insert(record.moved().begin(), record.moved().end());
  }
  const auto is_sent = [this](const std::string& path) {
    return rules_.incoming.has(hash_of_path(path), PathSet::Fact::other);
  };
  for (const std::string& path : paths) {
    // A journal would damage the database that is sent.
    if (path == name_ || is_sent(path) || is_sent(journal_owner(path).value_or(path)) ||
        !source.holds(path))
      continue;
    SwapRecord::Restoration& added = *old.record.add_restorations();
    added.set_tree(source.id);
    added.set_path(path);
  }
}

// What the undone version has sent gives way to the entries that return, even if it is excluded.
void SwapPlan::make_room() {
  Names returning;
  for (const SwapRecord::Restoration& each : old.record.restorations())
    returning.insert(each.path());
  if (returning.empty() || previous_ == nullptr) return;
  const Listing& undone = previous_->listing();
  const auto is_own = [&](std::size_t entry) { return undone.entries[entry].unchecked; };
  for (const std::string& path : protected_paths(undone, name_, rules_.patterns, is_own)) {
    Names branch;
    for (std::filesystem::path above = path; !above.empty(); above = above.parent_path())
      branch.insert(above);
    if (!overlap(branch, returning)) continue;
    rules_.yielding.merge(branch);
    for (const std::string& journal : likely_journals({"*"}, path)) rules_.yielding.insert(journal);
  }
  for (const std::string& path : rules_.yielding) old.record.add_sent(path);
}

void SwapPlan::make_placeholders() {
  const OpenFile root = tree_.workspace->open_root();
  if (previous_ != nullptr) rules_.sent.emplace(*tree_.workspace, *previous_);
  const Survey survey = survey_tree(root, name_, rules_);
  rules_.sent.reset();
  *old.record.mutable_losses() = survey.losses();
  for (const Survey::Found& each : survey.lost) {
    old.record.add_saved(each.path);
    if (each.is_changed) old.record.add_changed(each.path);
  }
  MoveOrder files;
  MoveOrder directories;
  for (const auto& [path, is_directory, is_changed] : survey.staying) {
    (is_directory ? directories : files).insert(path);
    if (is_directory) continue;
    // Journals come and go, so they need placeholders even while they do not exist.
    for (const std::string& journal : likely_journals(rules_.patterns, path))
      if (journal.size() - journal.rfind('/') <= NAME_MAX) files.insert(journal);
  }
  for (const std::string& path : old.record.sent()) files.erase(path);
  // The files are blocked until they have moved, so they go first.
  for (const MoveOrder* paths : {&files, &directories})
    for (const std::string& path : *paths) old.record.add_moved(path);
  for (const std::string& path : old.record.moved()) add_placeholder(name_, old.id, path);
  for (const SwapRecord::Restoration& each : old.record.restorations()) {
    const auto database = journal_owner(each.path());
    if (!database || !files.contains(*database))
      add_placeholder(each.tree(), each.tree(), each.path());
  }
  if (original_ != nullptr)
    copy_ownership(root.open(original_->id, O_DIRECTORY), tree_.open_partial().directory(top));
}

// The entry is now in the top-level entry `holder`, and after the swap in `tree`.
void SwapPlan::add_placeholder(const std::string& holder, const std::string& tree,
                               const std::filesystem::path& path) {
  const OpenFile root = tree_.workspace->open_root();
  auto parent = mirror_parent(root, holder, tree_.open_partial().directory(Entry::top), path);
  if (!parent) return;
  for (auto above = path; !above.empty(); above = above.parent_path()) touched_.insert(above);
  const Writable directory(std::move(*parent));
  // A directory that was sent empty gives way to the one that has the data.
  if (::unlinkat(directory.get().fd(), path.filename().c_str(), AT_REMOVEDIR) != 0 &&
      errno != ENOENT)
    return;
  const auto item = find_item(root, path_in(holder, path));
  make_placeholder(directory.get(), tree, path, !item || !(item->is_directory || item->is_link));
}

void SwapPlan::set_attributes() const {
  if (touched_.empty() || original_ != nullptr) return;
  EntryTree installed = tree_.open_installed();
  for (std::size_t i = top; i < tree_.listing.entries[top].end; ++i)
    if (tree_.listing.entries[i].is_directory() && touched_.contains(tree_.listing.path(i)))
      attempt([&] { tree_.set_attributes(installed.directory(i), i); });
}

}  // namespace canopy::files
