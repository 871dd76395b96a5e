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
    if (const auto top = find_item(root, tree_)) visit(root, *top, {}, deletes);
  }));
  for (const std::string& path : std::exchange(late_, {})) {
    const Problem problem = attempt([&] { mover_.move(path, false); });
    note(problem);
    // An installation must name what it leaves behind. A later sweep just tries again.
    if (problem && record_.stage() == SwapRecord::SWAPPING) conflicts_.insert(path);
    if (!problem && !conflicts_.contains(path)) moved_.insert(path);
  }
  note(attempt([this] { mover_.finish(); }));
  return std::exchange(problem_, {});
}

void OldTreeWalk::report() const {
  if (moved_.empty() || record_.stage() == SwapRecord::SWAPPING) return;
  workspace_.warn(
      fmt::format("a program wrote files into a tree that had been replaced ({} in all, such as "
                  "'{}'); they are now in the installed tree",
                  moved_.size(), *moved_.begin()));
}

void OldTreeWalk::note(const Problem& problem) {
  if (!problem_) problem_ = problem;
}

void OldTreeWalk::visit(const OpenFile& parent, const DirectoryItem& item, const Place& above,
                        Deletes deletes) {
  if ((item.is_link || item.is_directory) && is_placeholder(parent, item.name)) {
    if (deletes == Deletes::placeholders_too) mover_.replace_placeholder(parent, item.name, {});
    return;
  }
  const bool is_top = above.path.empty();
  const std::string& name = is_top ? record_.name() : item.name;
  Place place{is_top ? name : above.path + '/' + name, extend_hash(above.hash, name)};
  if (conflicts_.contains(place.path) || saved_.contains(place.path)) return;
  place.is_excluded =
      above.is_excluded || (!is_top && is_protected(patterns_, place.path, item.is_directory));
  const std::string listed = item.is_directory ? place.path + '/' : place.path;
  const auto next = discarded_.lower_bound(listed);
  const bool has_discarded =
      item.is_directory && next != discarded_.end() && next->starts_with(listed);
  place.is_discarded = above.is_discarded || discarded_.contains(listed);
  // Of a tree that an earlier release has replaced, not all sent paths may be known.
  const bool moves_if_new = place.is_excluded || (record_.moves_own_entries() &&
                                                  !place.is_discarded && !has_discarded && !is_top);
  if (moves_if_new && !sent_.has(place.hash, item.is_directory) && !outdated_.contains(place.path))
    late_.insert(place.path);
  else if (item.is_directory)
    visit_directory(parent, item.name, place, deletes);
  else if (deletes == Deletes::nothing)
    rescue_late_write(parent, item, place);
  else if (!may_delete(parent, item.name, place))
    conflicts_.insert(place.path);
  else if (::unlinkat(parent.fd(), item.name.c_str(), 0) != 0 && errno != ENOENT)
    throw_errno("remove", parent.path() + '/' + item.name);
}

// The host may have changed a sent file between the survey and the swap.
void OldTreeWalk::rescue_late_write(const OpenFile& parent, const DirectoryItem& item,
                                    const Place& place) {
  if (record_.stage() != SwapRecord::SWAPPING || !record_.moves_own_entries() || place.is_discarded)
    return;
  const OpenFile root = workspace_.open_root();
  const std::filesystem::path path = place.path;
  const auto status = parent.find(item.name);
  if (!status) return;
  if (status->st_nlink > 1) {
    const auto above = root.open_below(path.parent_path());
    const auto installed = above ? above->find(path.filename()) : std::nullopt;
    if (installed && installed->st_ino == status->st_ino) return;
  }
  writers_.until_closed(parent, item.name);
  if (sent_.is_unchanged(parent, item.name, place.hash)) return;
  auto above = mirror_parent(root, tree_, root, path);
  const bool is_back = above && put_back(parent, item.name, Writable(std::move(*above)).get(),
                                         path.filename(), place.hash, sent_, writers_);
  (is_back ? returned_ : conflicts_).insert(place.path);
}

// A file with a further name lives on in a later tree, and is judged there.
bool OldTreeWalk::may_delete(const OpenFile& parent, const std::string& name, const Place& place) {
  if (place.is_discarded || outdated_.contains(place.path)) return true;
  const auto status = parent.find(name);
  return !status || status->st_nlink > 1 || sent_.is_unchanged(parent, name, place.hash);
}

void OldTreeWalk::visit_directory(const OpenFile& parent, const std::string& name,
                                  const Place& place, Deletes deletes) {
  const auto inner = deletes == Deletes::nothing
                         ? enter_directory(parent, name, place.path)
                         : parent.open_to_empty(name, std::ranges::count(place.path, '/'));
  if (!inner) return;
  for (const DirectoryItem& item : items_in(*inner)) {
    try {
      visit(*inner, item, place, deletes);
    } catch (const FileError& error) {
      note({errc::unavailable, error.what()});
    }
  }
  if (deletes != Deletes::nothing && ::unlinkat(parent.fd(), name.c_str(), AT_REMOVEDIR) != 0 &&
      errno != ENOTEMPTY && errno != ENOENT)
    throw_errno("remove", inner->path());
}

}  // namespace canopy::files
