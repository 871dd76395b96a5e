#include "files/host/old_tree_walk.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "files/exclusion.hpp"

namespace canopy::files {

OldTreeWalk::OldTreeWalk(Workspace& workspace, const std::string& tree, const SwapRecord& record)
    : workspace_(workspace), tree_(tree), record_(record), mover_(workspace, tree, conflicts_) {}

Problem OldTreeWalk::run(Deletes deletes) {
  note(attempt([&] {
    const OpenFile root = workspace_.open_root();
    if (const auto top = find_item(root, tree_)) visit(root, *top, record_.name(), false, deletes);
  }));
  for (const std::string& path : std::exchange(late_, {})) {
    note(attempt([&] {
      mover_.move(path, false);
      if (!conflicts_.contains(path)) moved_.insert(path);
    }));
  }
  note(attempt([this] { mover_.finish(); }));
  return std::exchange(problem_, {});
}

void OldTreeWalk::report() const {
  if (moved_.empty() || record_.stage() == SwapRecord::SWAPPING) return;
  workspace_.warn(fmt::format(
      "a program wrote excluded files into a tree that had been replaced ({} in all, such as "
      "'{}'); they are now in the installed tree",
      moved_.size(), *moved_.begin()));
}

void OldTreeWalk::note(const Problem& problem) {
  if (!problem_) problem_ = problem;
}

bool OldTreeWalk::is_after_swap(const struct stat& status) const {
  constexpr std::int64_t clock_tick_ns = 10'000'000;  // file times may lag by this much
  constexpr std::int64_t second_ns = 1'000'000'000;
  const timespec& time = status.st_mtim;
  return time.tv_sec > 0 && time.tv_sec <= unix_time_ns() / second_ns &&
         time.tv_sec * second_ns + time.tv_nsec > record_.swapped_at_ns() - clock_tick_ns;
}

void OldTreeWalk::visit(const OpenFile& parent, const DirectoryItem& item, const std::string& path,
                        bool is_below_excluded, Deletes deletes) {
  const bool matches = is_below_excluded ||
                       (path != record_.name() && is_protected(patterns_, path, item.is_directory));
  if ((item.is_link || item.is_directory) && is_placeholder(parent, item.name)) {
    if (deletes == Deletes::placeholders_too) mover_.replace_placeholder(parent, item.name, {});
    return;
  }
  if (conflicts_.contains(path)) return;
  if (saved_.contains(path)) deletes = Deletes::nothing;
  if (matches && !sent_.contains(path))
    late_.insert(path);
  else if (item.is_directory)
    visit_directory(parent, item.name, path, matches, deletes);
  else if (deletes != Deletes::nothing && ::unlinkat(parent.fd(), item.name.c_str(), 0) != 0 &&
           errno != ENOENT)
    throw_errno("remove", parent.path() + '/' + item.name);
}

void OldTreeWalk::visit_directory(const OpenFile& parent, const std::string& name,
                                  const std::string& path, bool matches, Deletes deletes) {
  if (deletes == Deletes::nothing && patterns_.empty()) return;
  const auto inner = deletes == Deletes::nothing
                         ? enter_directory(parent, name, path)
                         : parent.open_to_empty(name, std::ranges::count(path, '/'));
  if (!inner) return;
  std::string child = path + '/';
  const auto items = items_in(*inner);
  const bool may_have_new_files = deletes != Deletes::nothing && !matches && !record_.is_undone() &&
                                  !record_.gives_up_all() && is_after_swap(inner->status());
  for (const DirectoryItem& item : items) {
    child.resize(path.size() + 1);
    child += item.name;
    try {
      const auto status = may_have_new_files ? inner->find(item.name) : std::nullopt;
      if (status && S_ISREG(status->st_mode) && status->st_nlink == 1 && is_after_swap(*status) &&
          !saved_.contains(child) && !is_protected(patterns_, child, false))
        conflicts_.insert(child);
      visit(*inner, item, child, matches, deletes);
    } catch (const FileError& error) {
      note({errc::unavailable, error.what()});
    }
  }
  if (deletes != Deletes::nothing && ::unlinkat(parent.fd(), name.c_str(), AT_REMOVEDIR) != 0 &&
      errno != ENOTEMPTY && errno != ENOENT)
    throw_errno("remove", inner->path());
}

}  // namespace canopy::files
