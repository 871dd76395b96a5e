// Installs a staged tree by exchanging each replaced top-level entry with the installed one, in one
// step. The new tree gets hard links to the identical files, and takes over the host's own entries.
#include <linux/magic.h>
#include <list>
#include <sys/vfs.h>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "files/host/displaced.hpp"
#include "files/host/swap_plan.hpp"

namespace canopy::files {
namespace {

using SwapPlans = std::list<SwapPlan>;

void check_no_mounts(const StagedTree& tree) {
  Names names;
  for (const std::size_t top : tree.listing.children(Entry::top))
    if (tree.plans[top].swapped) names.insert(tree.listing.entries[top].name);
  check_no_mounts(tree.workspace->open_root(), names);
}

// StagedTree::finish_files() has just confirmed the identical files.
void complete_tree(const StagedTree& tree, std::size_t top) {
  EntryTree installed = tree.open_installed();
  EntryTree partial = tree.open_partial();
  for (std::size_t i = top; i < tree.listing.entries[top].end; ++i) {
    const Entry& entry = tree.listing.entries[i];
    if (entry.is_directory() && tree.plans[i].exists && installed.find(i)) {
      const OpenFile& directory = partial.directory(i);
      copy_ownership(installed.directory(i), directory);
      if (const mode_t mode = directory.status().st_mode; (mode & 0700) != 0700)
        ::fchmod(directory.fd(), (mode & 07777) | 0700);
    }
    if (tree.plans[i].identical) installed.parent(i).link_or_copy(entry.name, partial.parent(i));
  }
}

// The new tree waits under the hidden name that the old one will have.
void move_beside(const StagedTree& tree, SwapPlan& plan, const OpenFile& root) {
  plan.make_placeholders();
  EntryTree partial = tree.open_partial();
  const std::string& name = plan.old.record.name();
  if (const auto status = partial.find(plan.top)) plan.old.record.set_new_inode(status->st_ino);
  plan.old.store();
  tree.sent.at(name).store(*tree.workspace, plan.old.id, true);
  if (!partial.parent(plan.top).rename(name, root, plan.old.id, RENAME_NOREPLACE))
    throw_errno("replace", name);
}

// Leaves only the swapped names in `plans`. A failure undoes no swap, because the host may already
// have written to its new tree.
Problem swap_all(const StagedTree& tree, SwapPlans& plans) {
  const OpenFile root = tree.workspace->open_root();
  auto next = plans.begin();
  Problem problem = attempt([&] {
    for (SwapPlan& plan : plans) move_beside(tree, plan, root);
    for (; next != plans.end(); ++next) {
      const std::string& name = next->old.record.name();
      if (!root.rename(next->old.id, root, name, next->exists ? RENAME_EXCHANGE : RENAME_NOREPLACE))
        throw_errno("replace", name);
    }
  });
  std::for_each(next, plans.end(), [](SwapPlan& plan) { attempt([&] { plan.old.recover(); }); });
  plans.erase(next, plans.end());
  return problem;
}

// OverlayFS cannot move a directory of a lower layer, and says so before it notices that `full`
// cannot be overwritten.
void check_not_in_image(const StagedTree& tree, const OpenFile& parent, const std::string& full) {
  const OpenFile root = tree.workspace->open_root();
  struct statfs disk {};
  if (::fstatfs(root.fd(), &disk) != 0 || disk.f_type != OVERLAYFS_SUPER_MAGIC) return;
  for (const std::size_t top : tree.listing.children(Entry::top)) {
    const std::string& name = tree.listing.entries[top].name;
    if (!tree.plans[top].swapped || root.rename(name, parent, full) || errno != EXDEV) continue;
    throw FileError(fmt::format(
        "'{}/{}' is part of a container's image, so --replace cannot swap it. Receive into a "
        "volume, or replace the directory with a copy before the receiver starts",
        root.path(), name));
  }
}

}  // namespace

void check_swappable(const StagedTree& tree) {
  check_no_mounts(tree);
  const OpenFile probe = tree.workspace->state().ensure_directory("probe");
  probe.ensure_directory("1");
  probe.ensure_directory("2");
  const bool can_swap = probe.rename("1", probe, "2", RENAME_EXCHANGE);
  check_not_in_image(tree, tree.workspace->state(), "probe");
  tree.workspace->state().remove("probe");
  if (!can_swap)
    throw FileError(
        fmt::format("the file system of '{}' cannot swap directories, which --replace needs",
                    tree.workspace->into.string()));
}

void swap_into_place(StagedTree& tree) {
  Workspace& workspace = *tree.workspace;
  check_no_mounts(tree);
  SwapPlans plans;
  for (const std::size_t top : tree.listing.children(Entry::top)) {
    if (!tree.plans[top].swapped || plans.emplace_back(tree, top).is_needed()) continue;
    tree.note(plans.back().survey);
    plans.pop_back();
  }
  for (const SwapPlan& plan : plans) complete_tree(tree, plan.top);
  if (!plans.empty()) tree.finish_directories(true);
  tree.sync_all();  // the slow part, so that the survey is recent at the swap
  const Problem unswapped = swap_all(tree, plans);
  // The files are installed. The next sweep repeats what fails from here on.
  for (const auto step : {&OldTree::carry_over, &OldTree::finish_swap})
    for (SwapPlan& plan : plans)
      if (const Problem problem = attempt([&] { (plan.old.*step)(); }))
        workspace.warn("cannot finish the replacement: " + problem.text);
  for (SwapPlan& plan : plans) {
    plan.set_attributes();
    plan.note_late_writes();
    tree.note(plan.survey);
  }
  workspace.open_root().sync();
  for (const SwapPlan& plan : plans)
    if (const auto& paths = plan.old.record.conflicts(); !paths.empty())
      throw_stranded({paths.begin(), paths.end()}, plan.old.path());
  if (unswapped)
    throw FileError(unswapped.text +
                    (plans.empty() ? "" : "; only a part of the transfer is installed"));
}

}  // namespace canopy::files
