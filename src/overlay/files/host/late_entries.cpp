#include "overlay/files/host/late_entries.hpp"

#include <algorithm>
#include <set>
#include <tuple>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "overlay/files/exclusion.hpp"

namespace canopy::files {
namespace {

// In the tree's folder `state_folder`, a name that no transfer can have.
constexpr const char* carried_file = "carried";
constexpr const char* carried_draft_file = "carried.draft";
constexpr const char* held_file = "held";

// How often a directory is emptied while a program keeps filling it.
constexpr int removal_rounds_max = 100;

using BirthTime = std::pair<std::int64_t, std::uint32_t>;

// Zero if the file system does not store it.
BirthTime birth_time(const OpenFile& directory, const std::string& name) {
  struct statx status {};
  if (::statx(directory.fd(), name.c_str(), AT_SYMLINK_NOFOLLOW, STATX_BTIME, &status) != 0 ||
      (status.stx_mask & STATX_BTIME) == 0)
    return {};
  return {status.stx_btime.tv_sec, status.stx_btime.tv_nsec};
}

// A link leaves the file visible to its writer, but another user's file can only be moved.
bool link_or_move(const OpenFile& from, const std::string& name, const OpenFile& to,
                  const std::string& new_name) {
  return ::linkat(from.fd(), name.c_str(), to.fd(), new_name.c_str(), 0) == 0 ||
         from.rename(name, to, new_name, RENAME_NOREPLACE);
}

class LateEntries {
 public:
  LateEntries(Workspace& workspace, const OpenFile& tree, const OpenFile& record_folder)
      : workspace_(workspace),
        tree_(tree),
        record_folder_(record_folder),
        record_(parse_as<CarriedEntries>(record_folder.read_file(carried_file))
                    .value_or(CarriedEntries())),
        recorded_at_(birth_time(record_folder, carried_file)) {
    for (const auto& entry : record_.entries()) carried_.emplace(entry.path(), entry.inode());
  }

  void save() {
    try_step([&] { recover_held_file(); });
    for (const std::string& path : directories_) try_step([&] { visit_recorded_directory(path); });
    if (!saved_.empty()) {
      sync();
      // A full disk must not keep the tree from being removed.
      attempt([&] { record_carried_entries(tree_, record_).sync(); });
    }
    if (problem_) throw FileError(problem_.text);
  }

  // Leaves only the record. Returns false if something could not be deleted.
  bool empty_tree() {
    const std::size_t saved_before = saved_.size();
    for (const std::string& name : tree_.list())
      if (name != state_folder) try_step([&] { remove(tree_, name, false, 0); });
    if (saved_.size() == saved_before && !record_folder_.find(held_file)) return !problem_;
    sync();
    if (problem_) throw FileError(problem_.text);
    return true;
  }

  void report(std::vector<std::string>& warnings) const {
    report(installed_, "the installed tree", warnings);
    report(set_aside_, fmt::format("'{}', because their place is taken or gone", aside_.path()),
           warnings);
  }

 private:
  struct Saved {
    std::size_t count = 0;
    std::string example;
  };

  static void report(const Saved& saved, const std::string& place,
                     std::vector<std::string>& warnings) {
    if (saved.count == 0) return;
    warnings.push_back(fmt::format(
        "a program wrote excluded files into a tree that had been replaced ({} in all, such as "
        "'{}'); they are now in {}",
        saved.count, saved.example, place));
  }

  // One entry that cannot be saved does not hold up the others.
  void try_step(const Env::Task& step) {
    if (const Problem problem = attempt(step); problem && !problem_) problem_ = problem;
  }

  void sync() const {
    if (::syncfs(tree_.fd()) != 0) throw_errno("sync", tree_.path());
  }

  bool matches_pattern(const std::string& path, const struct stat& status) const {
    return !sent_.contains(path) && is_excluded(patterns_, path, S_ISDIR(status.st_mode));
  }

  void visit_recorded_directory(const std::filesystem::path& path) {
    const auto directory = tree_.open_below(path);
    if (!directory) return;
    for (const std::string& name : directory->list())
      if (const auto status = directory->find(name);
          status && matches_pattern(path / name, *status))
        try_step([&] { visit(*directory, path / name, 0); });
  }

  void visit(const OpenFile& parent, const std::filesystem::path& path, std::size_t depth) {
    const std::string name = path.filename();
    const auto status = parent.find(name);
    if (!status) return;
    save_if_late(parent, name, path, *status);
    if (!S_ISDIR(status->st_mode)) return;
    if (depth == walk_depth_max) throw FileError(fmt::format("'{}' lies too deep", path.string()));
    const OpenFile directory = parent.open(name, O_DIRECTORY);
    for (const std::string& child : directory.list())
      try_step([&] { visit(directory, path / child, depth + 1); });
  }

  // A program can create entries in a directory until it is deleted, which fails unless it is
  // empty.
  void remove(const OpenFile& parent, const std::filesystem::path& path, bool parent_is_excluded,
              std::size_t depth) {
    const std::string name = path.filename();
    const auto status = parent.find(name);
    if (!status) return;
    const bool excluded = parent_is_excluded || (depth > 0 && matches_pattern(path, *status));
    if (!excluded && !S_ISDIR(status->st_mode)) return parent.remove(name, depth);
    if (!S_ISDIR(status->st_mode)) return remove_excluded_file(parent, path);
    if (excluded) save_if_late(parent, name, path, *status);
    const OpenFile directory = parent.open_to_empty(name, depth);
    for (int round = 1;; ++round) {
      for (const std::string& child : directory.list())
        try_step([&] { remove(directory, path / child, excluded, depth + 1); });
      if (::unlinkat(parent.fd(), name.c_str(), AT_REMOVEDIR) == 0 || errno == ENOENT) return;
      if (errno != ENOTEMPTY || problem_ || round == removal_rounds_max)
        throw_errno("remove", directory.path());
    }
  }

  // The file is moved first, so that nobody can replace it between its examination and deletion.
  void remove_excluded_file(const OpenFile& parent, const std::filesystem::path& path) {
    if (!parent.rename(path.filename(), record_folder_, held_file, RENAME_NOREPLACE)) {
      if (errno == ENOENT) return;
      throw_errno("remove", path.string());
    }
    if (const auto status = record_folder_.find(held_file))
      save_if_late(record_folder_, held_file, path, *status);
    delete_held_file();
  }

  // After an interrupted removal, the file's path is unknown.
  void recover_held_file() {
    const auto status = record_folder_.find(held_file);
    if (!status) return;
    const auto is_same = [&](const auto& entry) { return entry.second == status->st_ino; };
    if (std::ranges::none_of(carried_, is_same) ||
        birth_time(record_folder_, held_file) > recorded_at_)
      set_aside(record_folder_, held_file, "unknown-name");
    delete_held_file();
  }

  void delete_held_file() const {
    if (::unlinkat(record_folder_.fd(), held_file, 0) != 0 && errno != ENOENT)
      throw_errno("write to", record_folder_.path());
  }

  // `path` is where the entry belongs. A directory is saved without its contents.
  void save_if_late(const OpenFile& parent, const std::string& name,
                    const std::filesystem::path& path, const struct stat& status) {
    // A new file can get the inode number of a deleted one.
    const BirthTime born = birth_time(parent, name);
    if ((carried_.contains({path.string(), status.st_ino}) && born <= recorded_at_) ||
        saved_.contains({path.string(), status.st_ino, born}))
      return;
    if (S_ISDIR(status.st_mode)) {
      const OpenFile directory = parent.open(name, O_DIRECTORY);
      // If this fails, the directory's files are set aside.
      attempt([&] { install_directory(directory, path); });
    } else if (!install_file(parent, name, path, status.st_ino)) {
      if (!set_aside(parent, name, path)) return;
    }
    saved_.emplace(path, status.st_ino, born);
    add_carried_entry(record_, path, status.st_ino);
  }

  void install_directory(const OpenFile& directory, const std::filesystem::path& path) const {
    const auto live = root_.open_below(path.parent_path());
    if (live && !live->find(path.filename()))
      copy_ownership(directory, live->ensure_directory(path.filename()));
  }

  bool install_file(const OpenFile& parent, const std::string& name,
                    const std::filesystem::path& path, ino_t inode) {
    const auto live = root_.open_below(path.parent_path());
    if (!live) return false;
    if (const auto present = live->find(path.filename())) return present->st_ino == inode;
    if (!link_or_move(parent, name, *live, path.filename())) return false;
    installed_ = {installed_.count + 1, path};
    return true;
  }

  // Returns false if the file's writer has removed it meanwhile.
  bool set_aside(const OpenFile& parent, const std::string& name,
                 const std::filesystem::path& path) {
    if (!parent.find(name)) return false;
    if (aside_.fd() < 0) aside_ = workspace_.make_aside_folder();
    OpenFile folder = aside_.reopen();
    for (const auto& part : path.parent_path()) folder = folder.ensure_directory(part);
    std::string free_name = path.filename();
    for (int copy = 2; folder.find(free_name); ++copy)
      free_name = fmt::format("{}.{}", path.filename().string(), copy);
    if (!link_or_move(parent, name, folder, free_name)) {
      if (errno == ENOENT && folder.status().st_nlink > 0) return false;
      throw_errno("save", path.string());
    }
    set_aside_ = {set_aside_.count + 1, path};
    return true;
  }

  Workspace& workspace_;
  const OpenFile& tree_;
  const OpenFile& record_folder_;
  const OpenFile root_ = workspace_.open_root();
  CarriedEntries record_;
  const BirthTime recorded_at_;
  const std::vector<std::string> patterns_{record_.patterns().begin(), record_.patterns().end()};
  const Names directories_{record_.directories().begin(), record_.directories().end()};
  const Names sent_{record_.sent().begin(), record_.sent().end()};
  std::set<std::pair<std::string, ino_t>> carried_;
  std::set<std::tuple<std::string, ino_t, BirthTime>> saved_;
  OpenFile aside_;
  Saved installed_;
  Saved set_aside_;
  Problem problem_;
};

}  // namespace

void add_carried_entry(CarriedEntries& record, const std::string& path, ino_t inode) {
  CarriedEntries::Entry& entry = *record.add_entries();
  entry.set_path(path);
  entry.set_inode(inode);
}

OpenFile record_carried_entries(const OpenFile& tree, const CarriedEntries& record) {
  const OpenFile folder = tree.ensure_directory(state_folder);
  folder.remove(carried_draft_file);
  folder.write_file(carried_draft_file, record.SerializeAsString(), false);
  if (!folder.rename(carried_draft_file, folder, carried_file))
    throw_errno("write to", folder.path());
  return folder.open(carried_file, O_RDONLY);
}

void save_late_entries(Workspace& workspace, const std::string& name, AfterSaving then,
                       std::vector<std::string>& warnings) {
  const OpenFile tree = workspace.retired().open(name, O_DIRECTORY);
  bool can_remove = then == AfterSaving::remove_tree;
  if (const auto folder = tree.open_below(state_folder); folder && folder->find(carried_file)) {
    LateEntries entries(workspace, tree, *folder);
    const Problem problem = attempt([&] {
      entries.save();
      can_remove = can_remove && entries.empty_tree();
    });
    entries.report(warnings);
    if (problem) throw FileError(problem.text);
  }
  if (can_remove) attempt([&] { workspace.retired().remove(name); });
}

}  // namespace canopy::files
