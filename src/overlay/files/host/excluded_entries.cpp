#include "overlay/files/host/excluded_entries.hpp"

#include <algorithm>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "overlay/files/exclusion.hpp"
#include "overlay/files/host/late_entries.hpp"

namespace canopy::files {
namespace {

using Status = struct stat;

ino_t inode_of(const std::optional<struct stat>& status) { return status ? status->st_ino : 0; }
bool is_folder(const std::optional<struct stat>& status) {
  return status && S_ISDIR(status->st_mode);
}

// Moving a directory, or anything in it, needs the right to write to it.
class Writable {
 public:
  explicit Writable(OpenFile directory)
      : directory_(std::move(directory)), mode_(directory_.status().st_mode & 07777) {
    if ((mode_ & S_IWUSR) == 0) ::fchmod(directory_.fd(), mode_ | S_IWUSR);
  }
  ~Writable() {
    if ((mode_ & S_IWUSR) == 0) ::fchmod(directory_.fd(), mode_);
  }
  Writable(const Writable&) = delete;
  Writable& operator=(const Writable&) = delete;

  const OpenFile& get() const noexcept { return directory_; }

 private:
  const OpenFile directory_;
  const mode_t mode_;
};

// Opens `path` below `to`. Missing directories are created like their counterparts below `from`.
OpenFile mirror_directories(EntryTree from, EntryTree to, const std::filesystem::path& path,
                            bool sync) {
  OpenFile original = from.directory(Entry::top).reopen();
  OpenFile copy = to.directory(Entry::top).reopen();
  for (const auto& name : path) {
    original = original.open(name, O_DIRECTORY);
    if (!copy.find(name)) {
      copy_ownership(original, Writable(copy.reopen()).get().ensure_directory(name));
      if (sync) copy.sync();
    }
    copy = copy.open(name, O_DIRECTORY);
  }
  return copy;
}

}  // namespace

void ExcludedEntries::check_movable(const OpenFile& directory, const std::string& name) {
  for (const std::string& each : {std::string("."), name}) {
    const auto status = directory.find(each);
    if (is_folder(status) && status->st_uid != ::geteuid() &&
        ::faccessat(directory.fd(), each.c_str(), R_OK | W_OK | X_OK, AT_EACCESS) != 0)
      throw FileError(fmt::format(
          "'{}/{}' is excluded, but this receiver may not move it into the new version: let it "
          "write to that directory and its parent",
          directory.path(), name));
  }
}

Names ExcludedEntries::names_in(const OpenFile& directory, const std::string& path) const {
  const Listing& listing = tree_.listing;
  Names names = directory.list();
  if (const auto listed = directories_.at(path).listed)
    for (const std::size_t child : listing.children(*listed))
      names.erase(listing.entries[child].name);
  std::erase_if(names, [&](const std::string& name) {
    return !is_excluded(patterns(), fmt::format("{}/{}", path, name),
                        is_folder(directory.find(name)));
  });
  return names;
}

void ExcludedEntries::make_twins(bool sync) {
  if (patterns().empty()) return;
  make_twins_below(tree_.workspace->open_root(), tree_.listing.path(top_), top_, sync);
}

void ExcludedEntries::make_twins_below(const OpenFile& parent, const std::filesystem::path& path,
                                       std::optional<std::size_t> listed, bool sync) {
  const Listing& listing = tree_.listing;
  const std::string name = path.filename();
  if ((listed && !listing.entries[*listed].is_directory()) || !is_folder(parent.find(name)) ||
      ::faccessat(parent.fd(), name.c_str(), R_OK | X_OK, AT_EACCESS) != 0)
    return;
  const OpenFile from = parent.open(name, O_DIRECTORY);
  Twins& twins = directories_.try_emplace(path, Directory{listed, {}}).first->second.twins;
  const Names excluded = names_in(from, path);
  if (!excluded.empty() || !twins.empty()) {
    const Writable to(mirror_directories(tree_.open_installed(), tree_.open_partial(), path, sync));
    update_twins(from, excluded, to.get(), twins, sync);
    if (sync && !listed) to.get().sync();
  }
  Names unsent = from.list();
  for (const std::size_t child : listed ? listing.children(*listed) : std::vector<std::size_t>()) {
    unsent.erase(listing.entries[child].name);
    make_twins_below(from, path / listing.entries[child].name, child, sync);
  }
  for (const std::string& child : unsent) {
    if (is_excluded(patterns(), path / child, true)) continue;
    // The application may delete its own directories at any time.
    const Problem problem = attempt([&] { make_twins_below(from, path / child, {}, sync); });
    if (problem && from.find(child)) throw FileError(problem.text);
  }
}

void ExcludedEntries::update_twins(const OpenFile& from, Names names, const OpenFile& to,
                                   Twins& twins, bool sync) {
  for (const auto& [name, twin] : twins) names.insert(name);
  for (const std::string& name : names) {
    const auto status = from.find(name);
    Twin& twin = twins[name];
    const Problem problem = attempt([&] {
      if (twin.original != inode_of(status)) {
        to.remove(name);
        twin = {};
        if (!status) return;
        is_folder(status) ? void(to.ensure_directory(name)) : from.link_or_copy(name, to);
        twin.original = status->st_ino;
        twin.twin = inode_of(to.find(name));
      }
      if (!is_folder(status)) return;
      const OpenFile original = from.open(name, O_DIRECTORY);
      const OpenFile copy = to.open(name, O_DIRECTORY);
      update_twins(original, original.list(), Writable(copy.reopen()).get(), twin.children, sync);
      copy_ownership(original, copy);
      if (sync) copy.sync();
    });
    // The application may delete or replace its own files at any time.
    if (problem &&
        stamp_of(from.find(name).value_or(Status{})) == stamp_of(status.value_or(Status{})))
      throw FileError(problem.text);
  }
}

void ExcludedEntries::describe(CarriedEntries& record) const {
  for (const std::string& pattern : patterns()) record.add_patterns(pattern);
  for (const auto& [path, directory] : directories_) {
    record.add_directories(path);
    describe_twins(path, directory.twins, record);
  }
}

// Either the original or its twin can remain in the replaced tree.
void ExcludedEntries::describe_twins(const std::string& directory, const Twins& twins,
                                     CarriedEntries& record) {
  for (const auto& [name, twin] : twins) {
    const std::string path = fmt::format("{}/{}", directory, name);
    add_carried_entry(record, path, twin.original);
    if (twin.twin != twin.original) add_carried_entry(record, path, twin.twin);
    describe_twins(path, twin.children, record);
  }
}

void ExcludedEntries::carry_over(std::vector<std::string>& warnings) {
  EntryTree replaced = tree_.open_partial();
  // The application is most likely to need those that have twins.
  for (const bool has_twins : {true, false}) {
    for (const auto& [path, directory] : directories_) {
      if (directory.twins.empty() == has_twins) continue;
      const Problem problem = attempt([this, &replaced, &place = path, &known = directory] {
        const auto stale = replaced.directory(Entry::top).open_below(place);
        if (!stale) return;
        const Names names = names_in(*stale, place);
        if (names.empty() && known.twins.empty()) return;
        const Writable live(
            mirror_directories(tree_.open_partial(), tree_.open_installed(), place, false));
        apply_changes(Writable(stale->reopen()).get(), names, live.get(), known.twins, false);
        if (known.listed) tree_.set_attributes(live.get(), *known.listed);
      });
      if (problem) warnings_.push_back("cannot carry over excluded entries: " + problem.text);
    }
  }
  warnings.insert(warnings.end(), warnings_.begin(), warnings_.end());
}

// The application has used `stale` since the twins were made, and now uses `live`. `is_twin` says
// that `stale` is a twin, which was in use from the swap until its original came back.
void ExcludedEntries::apply_changes(const OpenFile& stale, Names names, const OpenFile& live,
                                    const Twins& twins, bool is_twin) {
  for (const auto& [name, twin] : twins) names.insert(name);
  const Twin none;
  for (const std::string& name : names) {
    const auto known = twins.find(name);
    const Twin& twin = known == twins.end() ? none : known->second;
    if (attempt([&] { apply_change(stale, name, live, twin, is_twin); }))
      move_aside(stale, name, live);
  }
}

void ExcludedEntries::apply_change(const OpenFile& stale, const std::string& name,
                                   const OpenFile& live, const Twin& known, bool is_twin) {
  const auto left = stale.find(name);
  const auto present = live.find(name);
  if (inode_of(left) == inode_of(present)) return;
  const bool has_changed = inode_of(left) != (is_twin ? known.twin : known.original);
  const bool is_untouched = inode_of(present) == (is_twin ? known.original : known.twin);
  if (!has_changed && !is_untouched) return;
  if (!left) return is_untouched ? live.remove(name) : void();
  const bool are_folders = is_folder(left) && is_folder(present);
  if (present && !is_untouched && !are_folders) return move_aside(stale, name, live);
  const bool takes_place = !present || (is_untouched && (has_changed || !is_twin));
  if (takes_place) {
    std::optional<Writable> moved;
    std::optional<Writable> displaced;
    if (is_folder(left)) moved.emplace(stale.open(name, O_DIRECTORY));
    if (is_folder(present)) displaced.emplace(live.open(name, O_DIRECTORY));
    if (!stale.rename(name, live, name, present ? RENAME_EXCHANGE : RENAME_NOREPLACE))
      throw_errno("move", name);
  }
  if (!are_folders) return;
  const OpenFile inner = stale.open(name, O_DIRECTORY);
  apply_changes(inner, inner.list(), live.open(name, O_DIRECTORY), known.children, true);
}

void ExcludedEntries::move_aside(const OpenFile& stale, const std::string& name,
                                 const OpenFile& live) {
  if (!stale.find(name)) return;
  if (aside_.fd() < 0) aside_ = tree_.workspace->make_aside_folder();
  const std::string place = fmt::format("{}-{}", warnings_.size(), name).substr(0, 255);
  if (!stale.rename(name, aside_, place)) throw_errno("move", live.path() + '/' + name);
  warnings_.push_back(
      fmt::format("the excluded '{}/{}' changed during the swap; its earlier form is now '{}/{}'",
                  live.path(), name, aside_.path(), place));
}

}  // namespace canopy::files
