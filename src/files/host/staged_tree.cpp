#include "files/host/staged_tree.hpp"

#include <algorithm>
#include <array>
#include <linux/magic.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "base/text.hpp"
#include "files/history.hpp"
#include "files/host/old_tree_sweep.hpp"
#include "files/host/survey.hpp"
#include "files/losses.hpp"

namespace canopy::files {
namespace {

// Above this number of entries, one sync of the file system is cheaper than one for each.
constexpr std::size_t single_syncs_max = 64;

// False for a FUSE or network file system, whose server syncfs() does not reach.
bool is_local(const OpenFile& directory) {
  constexpr std::uint32_t zfs_magic = 0x2fc12fc1;
  constexpr std::array<std::uint32_t, 7> local{
      EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC,       BTRFS_SUPER_MAGIC, F2FS_SUPER_MAGIC,
      TMPFS_MAGIC,      OVERLAYFS_SUPER_MAGIC, zfs_magic};
  struct statfs disk {};
  return ::fstatfs(directory.fd(), &disk) == 0 &&
         std::ranges::count(local, static_cast<std::uint32_t>(disk.f_type)) != 0;
}

std::uint64_t free_bytes(const OpenFile& directory) {
  struct statvfs disk {};
  const bool is_known = ::fstatvfs(directory.fd(), &disk) == 0 && disk.f_blocks != 0;
  return is_known ? disk.f_bavail * disk.f_frsize : UINT64_MAX;
}

// The group and the ACL that a directory passes on to new entries.
std::pair<std::optional<gid_t>, std::string> heritage_of(const OpenFile& directory) {
  const struct stat status = directory.status();
  return {(status.st_mode & S_ISGID) != 0 ? std::optional(status.st_gid) : std::nullopt,
          read_attribute(directory, "system.posix_acl_default")};
}

// Partial entries are created only once, so one that exists has been created under another name.
[[noreturn]] void throw_creation_error(const std::string& path) {
  if (errno != EEXIST) throw_errno("create", path);
  throw FileError(fmt::format(
      "this file system cannot tell '{}' from another name, such as one that differs in case",
      path));
}

// Whether the entry is installed only where the host has nothing. A repair overwrites nothing. Nor
// does what a later send has excluded, on a host that is new to the name or goes back.
bool only_fills_gap(const StagingRequest& request, std::size_t index, const struct stat& found) {
  const Listing& listing = request.manifest->listing();
  const Entry& entry = listing.entries[index];
  if (request.is_repair && entry.sent_order == 0)
    return !entry.is_directory() || !S_ISDIR(found.st_mode);
  return entry.unchecked && (request.manifest->offer().back_to() != 0 ||
                             !request.previous.contains(listing.top_of(index).name));
}

bool is_original(const Manifest& manifest) {
  return manifest.offer().back_to() == before_first_transfer;
}

}  // namespace

bool has_contents(EntryTree& tree, const Manifest& manifest, std::size_t index) {
  const Entry& entry = manifest.listing().entries[index];
  bool is_same = true;
  const Problem unreadable = attempt([&] {
    std::string data;
    for (std::uint64_t block = entry.first_block; is_same && block < entry.end_block; ++block) {
      const Extent extent = manifest.listing().extent(block);
      tree.file(index, O_RDONLY).read(extent.offset, extent.size, data);
      is_same = manifest.matches(block, data);
    }
  });
  return is_same && !unreadable;
}

void throw_changed_meanwhile(const Listing& listing, std::size_t index) {
  throw FileError(
      fmt::format("'{}' was changed on this host during the transfer", listing.path(index)));
}

StagedTree::StagedTree(std::shared_ptr<Workspace> owner, StagingRequest given)
    : workspace(std::move(owner)),
      request(std::move(given)),
      listing(request.manifest->listing()),
      stem(to_hex(listing.names_hash())),
      plans(listing.entries.size()),
      seen_keys(listing.blocks) {}

void StagedTree::prepare() {
  for (std::size_t i = 0; i < plans.size(); ++i) {
    const Entry& entry = listing.entries[i];
    plans[i].skipped = entry.parent == Entry::top ? request.skipped.contains(entry.name)
                                                  : plans[entry.parent].skipped;
    plans[i].skipped |= request.is_untouched(i);
    plans[i].swapped = entry.parent == Entry::top
                           ? !plans[i].skipped && request.replaced.contains(entry.name)
                           : plans[entry.parent].swapped;
    if (entry.is_link() && !plans[i].skipped && !listing.options.unsafe_links) check_link(i);
  }
  if (!request.replaced.empty()) check_swappable(*this);
  EntryTree installed = open_installed();
  examine(installed, Entry::top);
  const std::string name = stem + partial_suffix;
  root_ = make_directory(workspace->state(), name, workspace->state().find(name).has_value(),
                         &installed.directory(Entry::top), 0700);
  EntryTree partial = open_partial();
  needed_[Entry::top] = 0;
  adopt(installed, partial, Entry::top, Entry::top);
  syncs_singly_ = plans.size() <= single_syncs_max || !is_local(root_) ||
                  !std::ranges::all_of(grafts_, [](auto& each) { return is_local(each.second); });
  check_space();
}

// The listing has checked the target's text, but it may pass through a link that exists here.
void StagedTree::check_link(std::size_t index) const {
  const auto target =
      (std::filesystem::path(listing.path(index)).parent_path() / listing.target(index))
          .lexically_normal();
  if (request.replaced.contains(*target.begin())) return;
  std::error_code error;
  const auto real = std::filesystem::weakly_canonical(workspace->into / target, error);
  if (!error && *real.lexically_relative(workspace->into).begin() == "..")
    throw FileError(
        fmt::format("'{}' is a link that leads outside the destination", listing.path(index)));
}

void StagedTree::examine(EntryTree& installed, std::size_t directory) {
  const std::vector<std::size_t> children = listing.children(directory);
  for (const std::size_t index : children) {
    if (plans[index].skipped) continue;
    examine_entry(installed, index);
    if (plans[index].exists && listing.entries[index].is_directory()) examine(installed, index);
  }
  // Where two names can mean one file, staging them all shows whether two of these do.
  const bool has_alias = finds_alias(installed, directory, children);
  bool looks_unchanged = true;
  for (const std::size_t index : children) {
    Plan& plan = plans[index];
    if (has_alias) plan.identical = plan.deferred = false;
    looks_unchanged &= plan.skipped || plan.identical || plan.deferred;
  }
  if (directory != Entry::top && !plans[directory].swapped && !plans[directory].is_mount)
    plans[directory].deferred = looks_unchanged;
}

// Whether an entry exists only under another name, such as one that differs in case.
bool StagedTree::finds_alias(EntryTree& installed, std::size_t directory,
                             std::vector<std::size_t> children) const {
  std::erase_if(children, [&](std::size_t index) { return !plans[index].exists; });
  std::vector<std::uint64_t> stamps(children.size());
  std::ranges::transform(children, stamps.begin(), [&](std::size_t i) { return plans[i].stamp; });
  std::ranges::sort(stamps);
  bool has_alias = false;
  attempt([&] {
    const OpenFile& folder = installed.directory(directory);
    // On a local file system, two names of one file have the same stamp.
    if (std::ranges::adjacent_find(stamps) == stamps.end() && is_local(folder)) return;
    std::size_t present = 0;
    folder.for_each_name([&](std::string_view name) {
      present += find_named(listing, children, name) != children.end() ? 1 : 0;
    });
    has_alias = present != children.size();
  });
  return has_alias;
}

void StagedTree::examine_entry(EntryTree& installed, std::size_t index) {
  const Entry& entry = listing.entries[index];
  const auto status = installed.find(index);
  if (!status) return;
  if (only_fills_gap(request, index, *status)) {
    for (std::size_t below = index; below < entry.end; ++below) plans[below].skipped = true;
    return;
  }
  const auto refuse = [&](std::string_view reason) {
    if (!plans[index].swapped)
      throw FileError(
          fmt::format("'{}' {}", (workspace->into / listing.path(index)).string(), reason));
  };
  if (entry.is_directory() && S_ISLNK(status->st_mode))
    refuse("is a link, which could lead outside the destination: move it away");
  if (entry.is_directory() != S_ISDIR(status->st_mode))
    refuse("is in the way: a directory and a file replace each other only with --replace");
  if (!has_kind(*status, entry)) return;
  Plan& plan = plans[index];
  const OpenFile& parent = installed.parent(index);
  const int access = entry.is_file() ? R_OK : R_OK | X_OK | (plan.swapped ? 0 : W_OK);
  plan.exists = entry.is_link() || (entry.size != 0 && looks_readable(*status, user_)) ||
                ::faccessat(parent.fd(), entry.name.c_str(), access, AT_EACCESS) == 0;
  if (!plan.exists && entry.is_directory()) refuse("is not writable");
  plan.is_mount = plan.exists && entry.is_directory() && parent.has_mount_at(entry.name);
  plan.identical = plan.exists && entry.is_file() && std::cmp_equal(status->st_size, entry.size) &&
                   (!workspace->sets_modes || (status->st_mode & 07777) == installed_mode(entry)) &&
                   (!entry.has_time || (status->st_mtim.tv_sec == entry.modified.tv_sec &&
                                        status->st_mtim.tv_nsec == entry.modified.tv_nsec));
  plan.stamp = stamp_of(*status);
}

// Entries inherit a group and an ACL from where they are created. A directory that has to pass on
// those of its installed counterpart is therefore created in that one, and then moved.
OpenFile StagedTree::make_directory(const OpenFile& parent, const std::string& name,
                                    bool is_left_over, const OpenFile* counterpart,
                                    mode_t mode) const {
  const auto status = is_left_over ? parent.find(name) : std::nullopt;
  if (!status || !S_ISDIR(status->st_mode)) {
    if (status) parent.remove(name);
    if (::mkdirat(parent.fd(), name.c_str(), mode) != 0)
      throw_creation_error(parent.path() + '/' + name);
  }
  OpenFile made = parent.open(name, O_DIRECTORY);
  if (counterpart == nullptr || heritage_of(*counterpart) == heritage_of(made)) return made;
  const std::string heir = fmt::format("{}-{}", state_folder, workspace->folder);
  if (::mkdirat(counterpart->fd(), heir.c_str(), mode) != 0 && errno != EEXIST) return made;
  parent.remove(name);
  if (!counterpart->rename(heir, parent, name)) throw_errno("create", parent.path() + '/' + name);
  return parent.open(name, O_DIRECTORY);
}

// Creates the directories, and removes what belongs to another version.
void StagedTree::adopt(EntryTree& installed, EntryTree& partial, std::size_t directory,
                       std::size_t mount) {
  std::vector<std::size_t> wanted = listing.children(directory);
  std::erase_if(wanted, [&](std::size_t index) { return plans[index].skipped; });
  const Names leftovers = partial.directory(directory).list();
  for (const std::string& name : leftovers) {
    const auto found = find_named(listing, wanted, name);
    if (found == wanted.end() || plans[*found].is_mount ||
        !(listing.entries[*found].is_directory() || adopt_file(partial, *found, mount)))
      partial.directory(directory).remove(name);
    else
      plans[*found].deferred = false;
  }
  for (const std::size_t index : wanted) {
    const Entry& entry = listing.entries[index];
    const std::string& name = entry.name;
    const Plan& plan = plans[index];
    if (!plan.identical && !plan.resumed) needed_[mount] += entry.size;
    if (!entry.is_directory() || plan.deferred) continue;
    const OpenFile* counterpart = plan.exists ? &installed.directory(index) : nullptr;
    if (plan.is_mount && counterpart != nullptr) {
      const OpenFile folder = workspace->open_graft(stem, *counterpart, listing.path(index));
      const std::string graft = workspace->graft_name(stem);
      grafts_[index] =
          make_directory(folder, graft, folder.find(graft).has_value(), counterpart, 0700);
    } else {
      make_directory(partial.directory(directory), name, leftovers.contains(name), counterpart,
                     installed_mode(entry));
    }
    adopt(installed, partial, index, plan.is_mount ? index : mount);
  }
}

void StagedTree::create_deferred(EntryTree& partial, std::size_t directory) {
  if (directory == Entry::top || !plans[directory].deferred) return;
  const Entry& entry = listing.entries[directory];
  create_deferred(partial, entry.parent);
  EntryTree installed = open_installed();
  const OpenFile* counterpart = nullptr;  // somebody may have deleted it
  attempt([&] { counterpart = &installed.directory(directory); });
  make_directory(partial.parent(directory), entry.name, false, counterpart, installed_mode(entry));
  plans[directory].deferred = false;
}

// A file with further names may be an installed one, which must not be written.
bool StagedTree::adopt_file(EntryTree& partial, std::size_t index, std::size_t mount) {
  const Entry& entry = listing.entries[index];
  const auto status = partial.find(index);
  if (!status || !entry.is_file() || !has_kind(*status, entry) || status->st_nlink > 1 ||
      std::cmp_greater(status->st_size, entry.size))
    return false;
  const OpenFile& parent = partial.parent(index);
  if (workspace->sets_modes)
    parent.open(entry.name, O_RDONLY).set_mode(installed_mode(entry) | 0200);
  if (listing.options.sparse) parent.open(entry.name, O_WRONLY).resize(entry.size);
  plans[index].identical = false;
  plans[index].staged = plans[index].resumed = true;
  needed_[mount] += entry.size - std::min<std::uint64_t>(entry.size, status->st_blocks * 512);
  return true;
}

void StagedTree::check_space() {
  // Files that look identical may differ after all, and a kept copy may need as much again.
  const std::uint64_t most = listing.bytes * (workspace->keep == 0 ? 1 : 2);
  for (const auto& [mount, needed] : needed_) {
    const OpenFile& place = mount == Entry::top ? root_ : grafts_.at(mount);
    if (free_bytes(place) >= most) continue;
    workspace->remove_unclaimed(workspace->stems_with(partial_suffix));
    sweep_old_trees(*workspace, true);
    const std::uint64_t room = free_bytes(place);
    if (needed > room && !listing.options.sparse)
      throw NoSpace(fmt::format(
          "not enough disk space in '{}': {} bytes are needed, and {} are free",
          (mount == Entry::top ? workspace->into : workspace->into / listing.path(mount)).string(),
          needed, room));
  }
}

const OpenFile& StagedTree::create_file(EntryTree& partial, std::size_t index) {
  const Entry& entry = listing.entries[index];
  const mode_t mode = installed_mode(entry) | 0200;
  {
    const std::lock_guard lock(deferred_mutex_);
    create_deferred(partial, entry.parent);
  }
  const OpenFile* file = nullptr;
  if (const Problem problem =
          attempt([&] { file = &partial.file(index, O_RDWR | O_CREAT | O_EXCL, mode); })) {
    if (!partial.find(index)) throw FileError(problem.text);
    errno = EEXIST;
    throw_creation_error(listing.path(index));
  }
  plans[index].staged = true;
  if (workspace->sets_modes) file->set_mode(mode);
  if (listing.options.sparse) file->resize(entry.size);
  return *file;
}

// Adding or removing a hard link changes the stamp too.
void StagedTree::confirm_identical(EntryTree& installed, std::size_t index) const {
  const Entry& entry = listing.entries[index];
  const auto status = installed.find(index);
  if (status && stamp_of(*status) == plans[index].stamp) return;
  if (!status || !has_kind(*status, entry) || std::cmp_not_equal(status->st_size, entry.size) ||
      !has_contents(installed, *request.manifest, index))
    throw_changed_meanwhile(listing, index);
}

void StagedTree::set_time(const OpenFile& parent, std::size_t index) const {
  const Entry& entry = listing.entries[index];
  const std::array<timespec, 2> times{timespec{0, UTIME_OMIT}, entry.modified};
  if (entry.has_time &&
      ::utimensat(parent.fd(), entry.name.c_str(), times.data(), AT_SYMLINK_NOFOLLOW) != 0)
    throw_errno("set the time of", listing.path(index));
}

void StagedTree::finish_files() {
  EntryTree installed = open_installed();
  EntryTree partial = open_partial();
  for (std::size_t i = 0; i < plans.size(); ++i) {
    const Entry& entry = listing.entries[i];
    // A directory that has been deleted meanwhile is installed from the partial tree.
    if (plans[i].deferred && attempt([&] { installed.directory(i); })) create_deferred(partial, i);
    if (plans[i].skipped || entry.is_directory()) continue;
    if (plans[i].identical) {
      confirm_identical(installed, i);
      continue;
    }
    if (entry.is_link()) {
      if (::symlinkat(listing.target(i).c_str(), partial.parent(i).fd(), entry.name.c_str()) != 0)
        throw_creation_error(listing.path(i));
      set_time(partial.parent(i), i);
      continue;
    }
    if (!plans[i].staged) create_file(partial, i);
    if (const auto status = partial.find(i);
        !status || std::cmp_not_equal(status->st_size, entry.size))
      throw_changed_meanwhile(listing, i);
    if (workspace->sets_modes && (entry.mode & 0200) == 0)
      partial.file(i, O_RDWR).set_mode(installed_mode(entry));
    set_time(partial.parent(i), i);
    if (syncs_singly_) partial.file(i, O_RDWR).sync();
  }
  partial.close();
}

bool StagedTree::set_attributes(const OpenFile& directory, std::size_t index) const {
  const Entry& entry = listing.entries[index];
  const mode_t before = directory.status().st_mode & 07777;
  const mode_t mode = (before & 07000) | installed_mode(entry);
  const std::array<timespec, 2> times{timespec{0, UTIME_OMIT}, entry.modified};
  return (!workspace->sets_modes || mode == before || ::fchmod(directory.fd(), mode) == 0) &&
         (!entry.has_time || ::futimens(directory.fd(), times.data()) == 0);
}

void StagedTree::finish_directories(bool swapped) const {
  EntryTree partial = open_partial();
  for (std::size_t i = 0; i < plans.size(); ++i) {
    if (plans[i].skipped || plans[i].deferred || plans[i].swapped != swapped ||
        !listing.entries[i].is_directory())
      continue;
    if (!set_attributes(partial.directory(i), i))
      throw_errno("set the mode (which --no-perms skips) or the time of", listing.path(i));
    if (syncs_singly_) partial.directory(i).sync();
  }
}

void StagedTree::sync_all() const {
  if (syncs_singly_) return;
  if (::syncfs(root_.fd()) != 0) throw_errno("sync", workspace->into.string());
  for (const auto& [index, graft] : grafts_)
    if (::syncfs(graft.fd()) != 0) throw_errno("sync", listing.path(index));
}

// The first replacement of a host's directory adopts the files that equal the sent ones. Undoing it
// must leave those, so the entries that it has added get a record of their own. That record holds
// until something else changes the directory.
SentFiles StagedTree::replaceable_entries(std::size_t top) {
  const std::string& name = listing.entries[top].name;
  const std::string added_name = name + "/added";
  const auto previous = request.previous.find(name);
  const bool has_previous = previous != request.previous.end();
  const bool has_original = !has_previous || is_original(*previous->second);
  if (is_original(*request.manifest)) {
    SentFiles added = SentFiles::load(*workspace, added_name);
    if (added.empty() && !has_original)
      throw_no_original(name, "; if 0.5.0 has saved that, look in .canopy-files-old-*");
    discards_changes = false;  // that would empty the directory
    return added;
  }
  if (discards_changes ||
      (!has_original && previous->second->content_hash() != request.manifest->content_hash())) {
    SentFiles::forget(*workspace, added_name);
  } else if (has_original && plans[top].swapped) {
    SentFiles added = SentFiles::load(*workspace, added_name);  // by an interrupted attempt
    const auto adds_nothing = [&](std::size_t index) {
      const auto subtree = std::span(plans).subspan(index, listing.entries[index].end - index);
      return index != top && std::ranges::all_of(subtree, &Plan::exists);
    };
    added.add(*request.manifest, name, adds_nothing);
    added.store(*workspace, added_name, syncs_singly_);
  }
  SentFiles known = SentFiles::load(*workspace, name);
  // An earlier release may have installed it.
  if (known.empty()) known = SentFiles::of_kept_versions(*workspace, name);
  if (has_previous) known.add(*previous->second, name);
  return known;
}

void StagedTree::record_incoming() {
  const OpenFile root = workspace->open_root();
  for (const std::size_t top : listing.children(Entry::top)) {
    if (plans[top].skipped) continue;
    const std::string& name = listing.entries[top].name;
    SentFiles& known = sent[name];
    if (root.find(name)) known = replaceable_entries(top);
    SentFiles& afterwards = sent_afterwards_[name];
    afterwards.add(*request.manifest, name, [this](std::size_t i) { return plans[i].skipped; });
    if (!plans[top].swapped) remaining_.insert(hash_of_entry(listing, top));
    known.add(afterwards);
    known.store(*workspace, name, syncs_singly_);
  }
}

void StagedTree::record_installed() {
  workspace->set_differing(overridden_, true);
  for (auto& [name, afterwards] : std::exchange(sent_afterwards_, {})) {
    afterwards.add_other_paths(sent.at(name), remaining_);
    // The host may yet undo its change.
    afterwards.add_paths(sent.at(name), overridden_);
    if (afterwards != sent.at(name)) afterwards.store(*workspace, name, true);
  }
  sent.clear();
}

std::uint64_t StagedTree::seen_key(std::size_t index, const struct stat& file, std::uint64_t offset,
                                   std::size_t size) const {
  const Entry& entry = listing.entries[index];
  if (stamp_of(file) != plans[index].stamp || offset >= entry.size) return 0;
  const std::uint64_t block = entry.first_block + offset / listing.block_bytes;
  const Extent read = listing.extent(block);
  const std::uint64_t left = static_cast<std::uint64_t>(file.st_size) - offset;
  return read.offset == offset && std::min(read.size, left) == size ? seen_keys[block] : 0;
}

void StagedTree::note(const Survey& survey) {
  for (const std::size_t index : survey.overridden)
    overridden_.push_back(hash_of_entry(listing, index));
  std::vector<std::string> discarded = survey.discarded;
  std::ranges::sort(discarded);
  for (const std::string& path : discarded) add_loss(outcome.losses, path);
  remaining_.insert(survey.remaining.begin(), survey.remaining.end());
  outcome.added.insert(outcome.added.end(), survey.added.begin(), survey.added.end());
  if (!survey.overridden.empty()) outcome.may_differ = true;
}

}  // namespace canopy::files
