#include "overlay/files/host/late_entries.hpp"

#include <set>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "overlay/files/exclusion.hpp"

namespace canopy::files {
namespace {

// In the tree's folder `state_folder`, a name that no transfer can have.
constexpr const char* carried_file = "carried";
constexpr const char* carried_draft_file = "carried.draft";

// Zero if the file system does not store it.
std::pair<std::int64_t, std::uint32_t> birth_time(const OpenFile& directory,
                                                  const std::string& name) {
  struct statx status {};
  if (::statx(directory.fd(), name.c_str(), AT_SYMLINK_NOFOLLOW, STATX_BTIME, &status) != 0 ||
      (status.stx_mask & STATX_BTIME) == 0)
    return {};
  return {status.stx_btime.tv_sec, status.stx_btime.tv_nsec};
}

// Nothing if a part of the path is missing, or is not a directory.
std::optional<OpenFile> open_below(const OpenFile& root, const std::filesystem::path& path) {
  OpenFile directory = root.reopen();
  for (const auto& name : path) {
    const auto status = directory.find(name);
    if (!status || !S_ISDIR(status->st_mode)) return std::nullopt;
    directory = directory.open(name, O_DIRECTORY);
  }
  return directory;
}

// A link leaves the file visible to its writer, but another user's file can only be moved.
bool link_or_move(const OpenFile& from, const std::string& name, const OpenFile& to) {
  return ::linkat(from.fd(), name.c_str(), to.fd(), name.c_str(), 0) == 0 ||
         from.rename(name, to, name, RENAME_NOREPLACE);
}

class LateEntries {
 public:
  LateEntries(Workspace& workspace, const OpenFile& tree, const OpenFile& record_folder)
      : workspace_(workspace),
        tree_(tree),
        record_(parse_as<CarriedEntries>(record_folder.read_file(carried_file))
                    .value_or(CarriedEntries())),
        recorded_at_(birth_time(record_folder, carried_file)) {
    for (const auto& entry : record_.entries()) carried_.emplace(entry.path(), entry.inode());
  }

  void save(std::vector<std::string>& warnings) {
    const int known = record_.entries_size();
    for (const std::string& path : record_.directories())
      try_step([&] { visit_sent_directory(path); });
    report(installed_, "the installed tree", warnings);
    report(set_aside_, fmt::format("'{}', because their place is taken or gone", aside_.path()),
           warnings);
    if (record_.entries_size() != known) {
      if (::syncfs(tree_.fd()) != 0) throw_errno("sync", tree_.path());
      // A full disk must not keep the tree from being removed.
      attempt([&] { record_carried_entries(tree_, record_).sync(); });
    }
    if (problem_) throw FileError(problem_.text);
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
    if (const Problem problem = attempt(step)) problem_ = problem;
  }

  void visit_sent_directory(const std::filesystem::path& path) {
    const auto directory = open_below(tree_, path);
    if (!directory) return;
    for (const std::string& name : directory->list()) {
      const auto status = directory->find(name);
      const std::string child = path / name;
      if (status && !sent_.contains(child) &&
          is_excluded(patterns_, child, S_ISDIR(status->st_mode)))
        try_step([&] { visit(*directory, child, 0); });
    }
  }

  void visit(const OpenFile& parent, const std::filesystem::path& path, std::size_t depth) {
    const std::string name = path.filename();
    const auto status = parent.find(name);
    if (!status) return;
    // A new file can get the inode number of a deleted one.
    const bool is_late = !carried_.contains({path.string(), status->st_ino}) ||
                         birth_time(parent, name) > recorded_at_;
    if (S_ISDIR(status->st_mode)) {
      if (depth == walk_depth_max)
        throw FileError(fmt::format("'{}' lies too deep", path.string()));
      const OpenFile directory = parent.open(name, O_DIRECTORY);
      // If this fails, the directory's files are set aside.
      if (is_late) attempt([&] { install_directory(directory, path); });
      for (const std::string& child : directory.list())
        try_step([&] { visit(directory, path / child, depth + 1); });
    } else if (is_late) {
      save_file(parent, path, status->st_ino);
    }
    if (is_late) add_carried_entry(record_, path, status->st_ino);
  }

  void install_directory(const OpenFile& directory, const std::filesystem::path& path) const {
    const auto live = open_below(root_, path.parent_path());
    if (live && !live->find(path.filename()))
      copy_ownership(directory, live->ensure_directory(path.filename()));
  }

  void save_file(const OpenFile& parent, const std::filesystem::path& path, ino_t inode) {
    const std::string name = path.filename();
    if (const auto live = open_below(root_, path.parent_path())) {
      if (const auto present = live->find(name); present && present->st_ino == inode) return;
      if (link_or_move(parent, name, *live)) {
        installed_ = {installed_.count + 1, path};
        return;
      }
    }
    if (!parent.find(name)) return;
    if (aside_.fd() < 0) aside_ = workspace_.make_aside_folder();
    OpenFile folder = aside_.reopen();
    for (const auto& part : path.parent_path()) folder = folder.ensure_directory(part);
    if (!link_or_move(parent, name, folder)) throw_errno("save", path.string());
    set_aside_ = {set_aside_.count + 1, path};
  }

  Workspace& workspace_;
  const OpenFile& tree_;
  const OpenFile root_ = workspace_.open_root();
  CarriedEntries record_;
  const std::pair<std::int64_t, std::uint32_t> recorded_at_;
  const std::vector<std::string> patterns_{record_.patterns().begin(), record_.patterns().end()};
  const Names sent_{record_.sent().begin(), record_.sent().end()};
  std::set<std::pair<std::string, ino_t>> carried_;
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

void save_late_entries(Workspace& workspace, const OpenFile& tree,
                       std::vector<std::string>& warnings) {
  const auto folder = open_below(tree, state_folder);
  if (folder && folder->find(carried_file)) LateEntries(workspace, tree, *folder).save(warnings);
}

}  // namespace canopy::files
