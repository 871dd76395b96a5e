// Installs a staged tree by exchanging each top-level entry with the installed one, in one step.
// The new tree gets hard links to the identical files, and takes over the excluded entries.
#include <algorithm>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "overlay/files/exclusion.hpp"
#include "overlay/files/host/excluded_entries.hpp"
#include "overlay/files/host/late_entries.hpp"

namespace canopy::files {
namespace {

// Walks through an installed top-level entry, and throws if a mount would move with it or an
// excluded entry could not stay.
class Survey {
 public:
  Survey(const StagedTree& tree, std::size_t top) : index(top), excluded(tree, top), tree_(tree) {
    const std::string& name = tree.listing.entries[top].name;
    const OpenFile root = tree.workspace->open_root();
    exists = root.find(name).has_value();
    visit(root, name, name, top, false);
  }

  std::size_t index;
  ExcludedEntries excluded;
  bool exists = false;
  bool differs = false;

 private:
  // `listed` is the entry of this path. Returns whether something at or below it is excluded.
  bool visit(const OpenFile& directory, const std::string& name, const std::string& path,
             std::optional<std::size_t> listed, bool parent_is_excluded) {
    const auto status = directory.find(name);
    differs |= listed && !(status && is_same(directory, *status, *listed));
    if (!status) return false;
    if (directory.has_mount_at(name))
      throw FileError(
          fmt::format("'{}' is a mount, so --replace cannot swap it or a directory above it",
                      (tree_.workspace->into / path).string()));
    const bool is_directory = S_ISDIR(status->st_mode);
    const bool becomes_file =
        is_directory && listed && !tree_.listing.entries[*listed].is_directory();
    if (becomes_file) listed.reset();
    bool stays = parent_is_excluded;
    if (!stays && !listed && is_excluded(excluded.patterns(), path, is_directory)) {
      ExcludedEntries::check_movable(directory, name);
      stays = true;
    }
    if (is_directory && ::faccessat(directory.fd(), name.c_str(), R_OK | X_OK, AT_EACCESS) == 0)
      stays |= visit_children(directory.open(name, O_DIRECTORY), path, listed, stays);
    if (stays && becomes_file)
      throw FileError(fmt::format(
          "the directory '{}' holds excluded data, so a file or link cannot replace it", path));
    differs |= !listed && !stays;
    return stays;
  }

  bool visit_children(const OpenFile& inner, const std::string& path,
                      std::optional<std::size_t> listed, bool are_excluded) {
    if (std::cmp_greater(std::ranges::count(path, '/'), walk_depth_max))
      throw FileError(fmt::format("'{}' lies too deep", path));
    std::map<std::string, std::optional<std::size_t>> children;
    for (const std::string& child : inner.list()) children[child];
    for (const std::size_t child :
         listed ? tree_.listing.children(*listed) : std::vector<std::size_t>())
      children[tree_.listing.entries[child].name] = child;
    bool has_excluded = false;
    for (const auto& [child, entry] : children)
      has_excluded |= visit(inner, child, fmt::format("{}/{}", path, child), entry, are_excluded);
    return has_excluded;
  }

  bool is_same(const OpenFile& directory, const struct stat& status, std::size_t listed) const {
    const Entry& entry = tree_.listing.entries[listed];
    if (entry.is_file()) return tree_.plans[listed].identical;
    if (entry.is_link()) return directory.link_target(entry.name) == tree_.listing.target(listed);
    return S_ISDIR(status.st_mode) &&
           (!tree_.workspace->sets_modes || (status.st_mode & 0777) == installed_mode(entry));
  }

  const StagedTree& tree_;
};

void complete_tree(const StagedTree& tree, Survey& survey) {
  EntryTree installed = tree.open_installed();
  EntryTree partial = tree.open_partial();
  for (std::size_t i = survey.index; i < tree.listing.entries[survey.index].end; ++i) {
    const Entry& entry = tree.listing.entries[i];
    if (entry.is_directory() && tree.plans[i].exists && installed.find(i)) {
      const OpenFile& directory = partial.directory(i);
      copy_ownership(installed.directory(i), directory);
      if (const mode_t mode = directory.status().st_mode; (mode & 0700) != 0700)
        ::fchmod(directory.fd(), (mode & 07777) | 0700);
    }
    if (!tree.plans[i].identical) continue;
    tree.confirm_identical(installed, i);
    installed.parent(i).link_or_copy(entry.name, partial.parent(i));
  }
  survey.excluded.make_twins(tree.syncs_singly());
}

}  // namespace

void check_swappable(const StagedTree& tree) {
  for (const std::size_t top : tree.listing.children(Entry::top))
    if (tree.plans[top].swapped) Survey(tree, top);
  const OpenFile probe = tree.workspace->state().ensure_directory("probe");
  probe.ensure_directory("1");
  probe.ensure_directory("2");
  const bool can_swap = probe.rename("1", probe, "2", RENAME_EXCHANGE);
  tree.workspace->state().remove("probe");
  if (!can_swap)
    throw FileError(
        fmt::format("the file system of '{}' cannot swap directories, which --replace needs",
                    tree.workspace->into.string()));
}

std::vector<std::string> swap_into_place(StagedTree& tree) {
  tree.sync_all();  // the slow part, so that the survey is recent at the swap
  std::vector<Survey> changed;
  for (const std::size_t top : tree.listing.children(Entry::top)) {
    if (!tree.plans[top].swapped) continue;
    Survey survey(tree, top);
    if (survey.differs) complete_tree(tree, changed.emplace_back(std::move(survey)));
  }
  if (changed.empty()) return {};
  tree.finish_directories(true);
  const std::string retired =
      tree.workspace->retire_partial(tree.stem, tree.request.manifest->offer().order());
  const OpenFile staged = tree.workspace->retired().open(retired, O_DIRECTORY);
  const OpenFile root = tree.workspace->open_root();
  std::size_t done = 0;
  const auto swap = [&](const Survey& top, const OpenFile& from, const OpenFile& to) {
    const std::string& name = tree.listing.entries[top.index].name;
    return from.rename(name, to, name, top.exists ? RENAME_EXCHANGE : RENAME_NOREPLACE);
  };
  tree.sync_all();
  std::optional<OpenFile> record;
  if (const Problem problem = attempt([&] {
        CarriedEntries carried;
        for (Survey& survey : changed) {
          survey.excluded.make_twins(false);
          survey.excluded.describe(carried);
        }
        if (!carried.directories().empty()) record = record_carried_entries(staged, carried);
      })) {
    attempt([&] { tree.workspace->retired().remove(retired); });
    throw FileError(problem.text);
  }
  for (; done < changed.size() && swap(changed[done], staged, root);) ++done;
  if (done < changed.size()) {
    const int error = errno;
    const std::string path = tree.listing.path(changed[done].index);
    while (done > 0 && swap(changed[done - 1], root, staged)) --done;
    if (done == 0) attempt([&] { tree.workspace->retired().remove(retired); });
    errno = error;
    throw_errno("replace", path);
  }
  std::vector<std::string> warnings;
  for (Survey& survey : changed) survey.excluded.carry_over(warnings);
  if (record) record->sync();
  root.sync();
  return warnings;
}

}  // namespace canopy::files
