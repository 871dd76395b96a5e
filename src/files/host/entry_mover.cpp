#include "files/host/entry_mover.hpp"

#include <algorithm>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "files/exclusion.hpp"

namespace canopy::files {
namespace {

// In the private folder, where nobody can replace a placeholder between its check and its deletion.
constexpr const char* held_entry = "held";

// A rename that began before the swap can still end in the old tree. It fails on a blocker, but
// would overwrite a link. A new file may be one that a program keeps replacing, so its blocker
// stays until the sweep that follows the installation.
constexpr std::int64_t new_file_age_ns = 200'000'000;

bool is_new_file(const OpenFile& parent, const std::string& name) {
  struct statx status {};
  return ::statx(parent.fd(), name.c_str(), AT_SYMLINK_NOFOLLOW, STATX_TYPE | STATX_BTIME,
                 &status) == 0 &&
         S_ISREG(status.stx_mode) &&
         ((status.stx_mask & STATX_BTIME) == 0 ||
          unix_time_ns() - status.stx_btime.tv_sec * 1'000'000'000 - status.stx_btime.tv_nsec <
              new_file_age_ns);
}

// Returns false if the entry is missing, or its place is not as the flags need it.
bool move_entry(const OpenFile& from, const std::string& name, const OpenFile& to,
                const std::string& new_name, unsigned flags) {
  if (from.rename(name, to, new_name, flags)) return true;
  std::optional<Writable> moved;
  if (errno == EACCES) {
    attempt([&] { moved.emplace(from.open(name, O_DIRECTORY)); });
    if (from.rename(name, to, new_name, flags)) return true;
  }
  if (errno != ENOENT && errno != EEXIST) throw_errno("move", from.path() + '/' + name);
  return false;
}

}  // namespace

Writable::Writable(OpenFile directory)
    : directory_(std::move(directory)), mode_(directory_.status().st_mode & 07777) {
  if ((mode_ & S_IWUSR) == 0) ::fchmod(directory_.fd(), mode_ | S_IWUSR);
}

Writable::~Writable() {
  if ((mode_ & S_IWUSR) == 0) ::fchmod(directory_.fd(), mode_);
}

std::optional<OpenFile> mirror_parent(const OpenFile& root, const std::string& tree,
                                      const OpenFile& to, const std::filesystem::path& path) {
  const std::filesystem::path parent = path.parent_path();
  if (auto found = to.open_below(parent); found || !parent.has_parent_path()) return found;
  auto above = mirror_parent(root, tree, to, parent);
  const auto original = root.open_below(path_in(tree, parent));
  if (above && original && !above->find(parent.filename()))
    copy_ownership(*original,
                   Writable(std::move(*above)).get().ensure_directory(parent.filename()));
  return to.open_below(parent);
}

EntryMover::EntryMover(Workspace& workspace, std::string tree, Names& conflicts)
    : workspace_(workspace),
      root_(workspace.open_root()),
      tree_(std::move(tree)),
      conflicts_(conflicts) {}

void EntryMover::move(const std::filesystem::path& path, bool has_placeholder) {
  const std::string name = path.filename();
  auto old_parent = root_.open_below(path_in(tree_, path).parent_path());
  auto new_parent = mirror_parent(root_, tree_, root_, path);
  if (!old_parent || is_placeholder(*old_parent, name)) {
    if (new_parent) replace_placeholder(*new_parent, name, {});
    if (old_parent) leave_link(*old_parent, path);
    return;
  }
  if (!new_parent) {
    if (old_parent->find(name)) conflicts_.insert(path);
    return;
  }
  const Writable from(std::move(*old_parent));
  const Writable to(std::move(*new_parent));
  const bool is_new = is_new_file(from.get(), name);
  if (take_place(from.get(), name, to.get(), name) ||
      (has_placeholder && follow_placeholder(from.get(), path)))
    is_new ? workspace_.awaiting_links[tree_].push_back(path) : leave_link(from.get(), path);
  else if (merge(from.get(), to.get(), path))
    leave_link(from.get(), path);
}

// The placeholder goes to the old tree even if the entry does not exist. A call that began before
// the swap then cannot create the entry there.
bool EntryMover::take_place(const OpenFile& from, const std::string& name, const OpenFile& to,
                            const std::string& new_name) {
  for (int round = 0; round < 100 && is_placeholder(to, new_name); ++round) {
    const bool is_exchanged = move_entry(from, name, to, new_name, RENAME_EXCHANGE);
    if (!is_exchanged && !to.rename(new_name, from, name, RENAME_NOREPLACE)) continue;
    if (is_placeholder(from, name) || !from.find(name)) return true;
    // A program has just replaced the placeholder, so that entry is the newer one.
    move_entry(from, name, to, new_name, is_exchanged ? RENAME_EXCHANGE : RENAME_NOREPLACE);
  }
  return false;
}

// A program that rotates its log may have renamed the placeholder instead.
bool EntryMover::follow_placeholder(const OpenFile& from, const std::filesystem::path& path) {
  if (journal_owner(path)) return false;
  const std::string target = forwarding_target(tree_, path);
  // The last search is still good if the placeholder was already gone.
  if (!placeholders_ || placeholders_->contains(target))
    find_placeholders(root_, *path.begin(), placeholders_.emplace());
  const auto found = placeholders_->find(target);
  if (found == placeholders_->end()) return false;
  const auto parent = root_.open_below(found->second.parent_path());
  return parent && take_place(from, path.filename(), *parent, found->second.filename());
}

// Returns whether the entry has left the old tree.
bool EntryMover::merge(const OpenFile& from, const OpenFile& to,
                       const std::filesystem::path& path) {
  const std::string name = path.filename();
  const auto item = find_item(from, name);
  if (!item || conflicts_.contains(path)) return false;
  // A journal would damage a database that has been in use without it.
  const auto database = item->is_directory ? std::nullopt : journal_owner(name);
  const bool is_stale = database && to.find(*database) && !is_placeholder(to, *database);
  if (!is_stale && move_entry(from, name, to, name, RENAME_NOREPLACE)) return true;
  const auto source = item->is_directory ? enter_directory(from, name, path) : std::nullopt;
  const auto target = source ? enter_directory(to, name, path) : std::nullopt;
  if (!source || !target) {
    if (from.find(name)) conflicts_.insert(path);
    return false;
  }
  const Names children = source->list();
  std::for_each(children.rbegin(), children.rend(),
                [&](const std::string& child) { merge(*source, *target, path / child); });
  return ::unlinkat(from.fd(), name.c_str(), AT_REMOVEDIR) == 0;
}

// A journal keeps its blocker, because deleting a link in its place would count as a commit.
void EntryMover::leave_link(const OpenFile& from, const std::filesystem::path& path) {
  const std::string name = path.filename();
  if (journal_owner(name) && from.link_target(name) != forwarding_target(tree_, path)) return;
  const std::string target = forwarding_target(*path.begin(), path);
  if (::symlinkat(target.c_str(), from.fd(), name.c_str()) != 0)
    attempt([&] { replace_placeholder(from, name, target); });
}

void EntryMover::make_awaited_links(Workspace& workspace) {
  for (const auto& [tree, paths] : std::exchange(workspace.awaiting_links, {})) {
    Names conflicts;
    EntryMover mover(workspace, tree, conflicts);
    for (const std::filesystem::path& path : paths)
      if (const auto parent = mover.root_.open_below(path_in(tree, path).parent_path()))
        mover.leave_link(*parent, path);
  }
}

void EntryMover::replace_placeholder(const OpenFile& parent, const std::string& name,
                                     const std::string& target) {
  if (!is_placeholder(parent, name)) return;
  const OpenFile& state = workspace_.state();
  clear_held();
  if (!target.empty() && ::symlinkat(target.c_str(), state.fd(), held_entry) != 0)
    throw_errno("write to", state.path());
  const unsigned flags = target.empty() ? RENAME_NOREPLACE : RENAME_EXCHANGE;
  if (move_entry(parent, name, state, held_entry, flags) && !is_placeholder(state, held_entry))
    state.rename(held_entry, parent, name, flags);
  clear_held();
}

void EntryMover::clear_held() {
  const OpenFile& state = workspace_.state();
  if (!state.find(held_entry) || delete_placeholder(state, held_entry)) return;
  const OpenFile aside = state.ensure_directory(aside_folder);
  const std::string name = random_token();
  if (!state.rename(held_entry, aside, name)) throw_errno("write to", aside.path());
  workspace_.warn(fmt::format(
      "a program wrote an entry while it was being moved; it is now '{}/{}'", aside.path(), name));
}

}  // namespace canopy::files
