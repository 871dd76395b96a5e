// Version 0.4.0 kept replaced trees in retired/STEM-ORDER-TIME of the private folder. They hold
// outdated copies of the excluded entries, which a CarriedEntries record lists.
#include <sstream>

#include <fcntl.h>
#include <unistd.h>

#include "files/host/old_tree.hpp"

namespace canopy::files {
namespace {

constexpr const char* carried_file = "carried";

// Zero if the file system does not store it.
std::pair<std::int64_t, std::uint32_t> birth_time(const OpenFile& directory,
                                                  const std::string& name) {
  struct statx status {};
  if (::statx(directory.fd(), name.c_str(), AT_SYMLINK_NOFOLLOW, STATX_BTIME, &status) != 0 ||
      (status.stx_mask & STATX_BTIME) == 0)
    return {};
  return {status.stx_btime.tv_sec, status.stx_btime.tv_nsec};
}

// The outdated copies count as sent, so that they are deleted with the tree.
void read_carried(const OpenFile& root, const OpenFile& retired, SwapRecord& record) {
  const auto folder = retired.open_below(state_folder);
  if (!folder || !folder->find(carried_file)) return;
  const auto carried =
      parse_as<CarriedEntries>(folder->read_file(carried_file)).value_or(CarriedEntries());
  *record.mutable_patterns() = carried.patterns();
  *record.mutable_sent() = carried.sent();
  const auto recorded_at = birth_time(*folder, carried_file);
  for (const CarriedEntries::Entry& entry : carried.entries()) {
    attempt([&] {
      const auto status = retired.find(entry.path());
      if (!status) return;
      // A new file can get the inode number of a deleted one.
      if (S_ISDIR(status->st_mode) ||
          (status->st_ino == entry.inode() && birth_time(retired, entry.path()) <= recorded_at))
        return record.add_sent(entry.path());
      if (const auto live = root.find(entry.path()); live && live->st_ino == status->st_ino)
        record.add_sent(entry.path());
    });
  }
}

}  // namespace

void migrate_retired_folder(Workspace& workspace) {
  const auto all = workspace.state().open_below(retired_folder);
  if (!all) return;
  const OpenFile root = workspace.open_root();
  for (const std::string& folder : all->list()) {
    std::string fields = folder;
    std::ranges::replace(fields, '-', ' ');
    std::string stem;
    std::uint64_t order = 0;
    std::int64_t retired_at = 0;
    std::istringstream text(fields);
    text.imbue(std::locale::classic());
    text >> stem >> order >> retired_at;
    // An interrupted installation may need the blocks of its new tree from here.
    if (workspace.state().find(stem + draft_suffix)) continue;
    const OpenFile retired = all->open(folder, O_DIRECTORY);
    for (const std::string& name : retired.list()) {
      if (name == state_folder) continue;
      OldTree tree(workspace, name, order);
      tree.record.set_swapped_at_ns(retired_at);
      tree.record.set_stage(SwapRecord::WHOLE);
      read_carried(root, retired, tree.record);
      tree.store();
      if (retired.rename(name, root, tree.id, RENAME_NOREPLACE)) continue;
      const int error = errno;
      tree.forget();
      errno = error;
      throw_errno("move a tree out of", retired.path());
    }
    // An interrupted removal may have left an excluded file, which the next EntryMover sets aside.
    if (const auto inner = retired.open_below(state_folder);
        inner && inner->find("held") &&
        !inner->rename("held", workspace.state(), "held", RENAME_NOREPLACE))
      continue;
    all->remove(folder);
  }
  ::unlinkat(workspace.state().fd(), retired_folder, AT_REMOVEDIR);
}

}  // namespace canopy::files
