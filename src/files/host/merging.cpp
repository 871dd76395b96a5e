// Installs a staged tree by renaming each new or changed entry into place, and deletes nothing.
// If a step fails, the earlier ones are undone.
#include <algorithm>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "files/host/entry_mover.hpp"
#include "files/host/old_tree.hpp"
#include "files/host/sent_files.hpp"
#include "files/host/staged_tree.hpp"
#include "files/losses.hpp"

namespace canopy::files {
namespace {

constexpr std::size_t named_repairs_max = 1000;

class Merge {
 public:
  explicit Merge(StagedTree& tree)
      : tree_(tree),
        listing_(tree.listing),
        installed_(tree.open_installed()),
        partial_(tree.open_partial()) {}

  std::vector<std::string> run() {
    tree_.finish_directories(false);
    tree_.sync_all();
    plan(Entry::top);
    std::ranges::stable_sort(moves_, {}, &Move::rank);
    std::vector<std::string> warnings =
        tree_.request.is_repair ? put_aside() : std::vector<std::string>();
    std::size_t done = 0;
    const Problem problem = attempt([&] {
      if (!tree_.request.is_repair)
        for (const std::size_t top : listing_.children(Entry::top)) save_own_files(top);
      // This may fail in a directory of another user, which then keeps its attributes.
      for (const auto& [index, mode] : directories_)
        tree_.set_attributes(installed_.directory(index), index);
      for (; done < moves_.size(); ++done) apply(moves_[done]);
      for (const auto& [index, mode] : directories_)
        tree_.set_attributes(installed_.directory(index), index);
      sync(moves_.size());
      if (!tree_.request.replaced.empty())
        std::ranges::move(swap_into_place(tree_), std::back_inserter(warnings));
    });
    if (problem) throw FileError(problem.text + undo(done));
    finish_saving(warnings);
    return warnings;
  }

 private:
  // Whatever names another entry comes after it.
  enum class Rank : std::uint8_t { added, added_with_links, changed, link };
  struct Move {
    std::size_t index;
    Rank rank;
    bool is_occupied;
  };

  const std::string& name_of(const Move& move) const { return listing_.entries[move.index].name; }
  // The entry that a move has replaced waits here until the installation is complete.
  OpenFile backups(const Move& move) {
    return partial_.parent(move.index).ensure_directory(state_folder);
  }

  // A directory that is new here appears in one step, with all that is in it.
  void plan(std::size_t directory) {
    for (const std::size_t index : listing_.children(directory)) {
      const Entry& entry = listing_.entries[index];
      const StagedTree::Plan& planned = tree_.plans[index];
      if (planned.skipped || planned.swapped || planned.identical) continue;
      const auto status = installed_.find(index);
      if (status && entry.is_directory()) {
        directories_.emplace_back(index, installed_.directory(index).status().st_mode & 07777);
        plan(index);
      } else if (status && S_ISDIR(status->st_mode)) {
        throw FileError(
            fmt::format("'{}' is in the way: it has become a directory", listing_.path(index)));
      } else if (entry.is_link()) {
        if (installed_.parent(index).link_target(entry.name) != listing_.target(index))
          moves_.push_back({index, Rank::link, status.has_value()});
      } else if (status) {
        check_no_journal(index);
        moves_.push_back({index, Rank::changed, true});
      } else {
        const bool has_links =
            std::any_of(&entry, &entry + (entry.end - index), std::mem_fn(&Entry::is_link));
        moves_.push_back({index, has_links ? Rank::added_with_links : Rank::added, false});
      }
    }
  }

  // SQLite would apply the host's journal to the new file, and so corrupt it.
  void check_no_journal(std::size_t index) {
    const Entry& entry = listing_.entries[index];
    const OpenFile& parent = installed_.parent(index);
    for (const auto& [suffix, magic] :
         {std::pair("-wal", "\x37\x7f\x06"), {"-journal", "\xd9\xd5\x05"}}) {
      const std::string name = entry.name + suffix;
      std::string start;
      attempt([&] {
        if (const auto status = parent.find(name); status && S_ISREG(status->st_mode))
          parent.open(name, O_RDONLY).read(0, 3, start);
      });
      const auto is_sent = [&](std::size_t each) { return listing_.entries[each].name == name; };
      if (start == magic && std::ranges::none_of(listing_.children(entry.parent), is_sent))
        throw FileError(
            fmt::format("'{}' is a database with changes in '{}', so overwriting it would corrupt "
                        "it: send with --exclude for it, or close it",
                        listing_.path(index), name));
    }
  }

  std::vector<std::string> put_aside() {
    std::vector<std::string> warnings;
    OpenFile aside;
    std::size_t count = 0;
    for (const Move& move : moves_) {
      if (!move.is_occupied) continue;
      if (aside.fd() < 0) aside = tree_.workspace->make_aside_folder();
      const std::filesystem::path path = listing_.path(move.index);
      OpenFile folder = aside.reopen();
      for (const auto& name : path.parent_path()) folder = folder.ensure_directory(name);
      installed_.parent(move.index).link_or_copy(name_of(move), folder);
      folder.sync();
      if (++count <= named_repairs_max)
        warnings.push_back(
            fmt::format("'{}' was changed on this host, and has been repaired; the changed "
                        "one is now '{}/{}'",
                        path.string(), aside.path(), path.string()));
    }
    if (count > named_repairs_max)
      warnings.push_back(fmt::format("{} more changed files are now in '{}'",
                                     count - named_repairs_max, aside.path()));
    return warnings;
  }

  // Links the host's own and changed files that will be overwritten into an old tree.
  void save_own_files(std::size_t top) {
    const Entry& named = listing_.entries[top];
    const auto previous = tree_.request.previous.find(named.name);
    if (previous == tree_.request.previous.end()) return;
    std::optional<SentFiles> sent;
    std::vector<Move> own;
    Names changed;
    for (const Move& move : moves_) {
      if (!move.is_occupied || move.index < top || move.index >= named.end) continue;
      if (!sent) sent.emplace(*tree_.workspace, *previous->second);
      const PathHash path = hash_of_path(listing_.path(move.index));
      if (sent->find(path) != nullptr) {
        if (!sent->is_changed(installed_.parent(move.index), name_of(move), path)) continue;
        changed.insert(listing_.path(move.index));
      }
      own.push_back(move);
    }
    if (own.empty()) return;
    OldTree& old =
        saved_.emplace_back(*tree_.workspace, named.name, tree_.request.manifest->offer().order());
    old.record.set_stem(tree_.stem);
    old.record.set_stage(SwapRecord::STRIPPED);
    old.record.set_is_from_merge(true);
    old.record.mutable_changed()->Assign(changed.begin(), changed.end());
    for (const Move& move : own) {
      old.record.add_saved(listing_.path(move.index));
      add_loss(*old.record.mutable_losses(), listing_.path(move.index));
    }
    old.store();
    if (!named.is_directory()) {
      unsaved_.emplace_back(saved_.size() - 1, own.front());
      return;
    }
    copy_ownership(installed_.directory(top),
                   tree_.workspace->open_root().ensure_directory(old.id));
    for (const Move& move : own) {
      const OpenFile folder = folder_in(old, move);
      if (attempt([&] { installed_.parent(move.index).link_or_copy(name_of(move), folder); }))
        unsaved_.emplace_back(saved_.size() - 1, move);
      if (tree_.syncs_singly()) folder.sync();
    }
    tree_.sync_all();
  }

  OpenFile folder_in(const OldTree& old, const Move& move) const {
    const OpenFile root = tree_.workspace->open_root();
    auto folder =
        mirror_parent(root, old.record.name(), root, path_in(old.id, listing_.path(move.index)));
    if (!folder) throw_errno("save", listing_.path(move.index));
    return std::move(*folder);
  }

  // A top-level file, or another user's unreadable one, is moved once it has been replaced.
  void finish_saving(std::vector<std::string>& warnings) {
    for (const auto& each : unsaved_) {
      const Move& move = each.second;
      const Problem problem = attempt([&] {
        const OldTree& old = saved_[each.first];
        if (!backups(move).rename(name_of(move), folder_in(old, move),
                                  path_in(old.id, listing_.path(move.index)).filename()))
          throw_errno("save", listing_.path(move.index));
      });
      if (problem) warnings.push_back(problem.text);
    }
    for (const OldTree& old : saved_)
      warnings.push_back(
          fmt::format("files that were never sent have been overwritten ({} in all, such as '{}'); "
                      "they stay in '{}'",
                      old.record.saved_size(), old.record.saved(0), old.path()));
  }

  void apply(const Move& move) {
    const std::string& name = name_of(move);
    const OpenFile backup = move.is_occupied ? backups(move) : OpenFile();
    const OpenFile& from = partial_.parent(move.index);
    const OpenFile& to = installed_.parent(move.index);
    if (move.is_occupied && ::linkat(to.fd(), name.c_str(), backup.fd(), name.c_str(), 0) != 0) {
      // Another user's file cannot be linked, but it can change places with the new one.
      if (from.rename(name, backup, name) && backup.rename(name, to, name, RENAME_EXCHANGE)) return;
      const int error = errno;
      backup.rename(name, from, name);
      errno = error;
      if (error != EINVAL && error != ENOSYS && error != ENOTSUP)
        throw_errno("install", listing_.path(move.index));
      to.link_or_copy(name, backup);
    }
    if (!from.rename(name, to, name)) throw_errno("install", listing_.path(move.index));
  }

  void sync(std::size_t moves) {
    tree_.sync_all();
    if (!tree_.syncs_singly()) return;
    std::set<std::size_t> parents;
    for (std::size_t i = 0; i < moves; ++i)
      parents.insert(listing_.entries[moves_[i].index].parent);
    for (const std::size_t parent : parents) installed_.directory(parent).sync();
  }

  // Returns what to add to the error.
  std::string undo(std::size_t moves) {
    std::string failure;
    for (std::size_t i = moves; i-- > 0;) {
      const Move& move = moves_[i];
      const std::string& name = name_of(move);
      const Problem problem = attempt([&] {
        const OpenFile& place = installed_.parent(move.index);
        if (!(move.is_occupied ? backups(move).rename(name, place, name)
                               : place.rename(name, partial_.parent(move.index), name)))
          throw_errno("restore", listing_.path(move.index));
      });
      if (problem) failure = problem.text;
    }
    attempt([&] {
      for (const auto& [index, mode] : directories_)
        ::fchmod(installed_.directory(index).fd(), mode);
      sync(moves);
    });
    if (!failure.empty()) return "; two versions are now mixed: " + failure;
    for (OldTree& old : saved_) {
      attempt([&] {
        tree_.workspace->open_root().remove(old.id);
        old.forget();
      });
    }
    return moves == 0 ? "" : "; the earlier version has been restored";
  }

  StagedTree& tree_;
  const Listing& listing_;
  EntryTree installed_;
  EntryTree partial_;
  std::vector<Move> moves_;
  std::vector<OldTree> saved_;
  std::vector<std::pair<std::size_t, Move>> unsaved_;        // each with its index in `saved_`
  std::vector<std::pair<std::size_t, mode_t>> directories_;  // that exist, with their modes
};

}  // namespace

std::vector<std::string> merge_into_place(StagedTree& tree) {
  const bool merges = std::ranges::any_of(tree.listing.children(Entry::top), [&](std::size_t top) {
    return !tree.plans[top].skipped && !tree.plans[top].swapped;
  });
  return merges ? Merge(tree).run() : swap_into_place(tree);
}

}  // namespace canopy::files
