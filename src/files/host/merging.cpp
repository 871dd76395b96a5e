// Installs a staged tree by renaming each new or changed entry into place, and deletes nothing.
// Nothing is undone if a step fails, because the host may already be using what was installed.
#include <algorithm>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "files/host/displaced.hpp"
#include "files/host/survey.hpp"

namespace canopy::files {
namespace {

class Merge {
 public:
  explicit Merge(StagedTree& tree)
      : tree_(tree),
        listing_(tree.listing),
        installed_(tree.open_installed()),
        partial_(tree.open_partial()) {}

  void run() {
    tree_.finish_directories(false);
    tree_.sync_all();
    for (const std::size_t top : listing_.children(Entry::top)) {
      if (tree_.plans[top].skipped || tree_.plans[top].swapped) continue;
      const Survey survey = survey_tree(tree_, top);
      for (const std::size_t index : survey.overridden) tree_.plans[index].skipped = true;
      tree_.note(survey);
    }
    plan(Entry::top);
    std::ranges::stable_sort(moves_, {}, &Move::rank);
    // This may fail in a directory of another user, which then keeps its attributes.
    for (const std::size_t index : directories_)
      tree_.set_attributes(installed_.directory(index), index);
    // A move may add further ones.
    const Problem problem = attempt([&] {
      for (std::size_t next = 0; next < moves_.size(); ++next) apply(moves_[next].index);
    });
    const Problem unsynced = attempt([&] { sync(); });
    const std::vector<std::string> set_aside = rescue_late_writes();
    tree_.note(late_);
    if (!set_aside.empty())
      throw_stranded(set_aside, tree_.workspace->state().path() + '/' + aside_folder);
    if (problem) throw FileError(problem.text + "; only a part of the transfer is installed");
    if (unsynced) throw FileError(unsynced.text);
    if (!tree_.request.replaced.empty()) swap_into_place(tree_);
  }

 private:
  // Whatever names another entry comes after it.
  enum class Rank : std::uint8_t { added, added_with_links, changed, link };
  struct Move {
    std::size_t index;
    Rank rank;
  };
  struct Displaced {
    std::size_t index;
    struct stat before;  // when it was found to be Canopy's
  };

  const std::string& name_of(std::size_t index) const { return listing_.entries[index].name; }
  SentFiles& sent_for(std::size_t index) { return tree_.sent.at(listing_.top_of(index).name); }
  // The entry that a move has replaced waits here until the installation is complete.
  OpenFile backups(std::size_t index) {
    return partial_.parent(index).ensure_directory(state_folder);
  }

  // A directory that is new here appears in one step, with all that is in it.
  void plan(std::size_t directory) {
    for (const std::size_t index : listing_.children(directory)) {
      const Entry& entry = listing_.entries[index];
      const StagedTree::Plan& planned = tree_.plans[index];
      if (planned.skipped || planned.swapped || planned.identical) continue;
      const auto status = installed_.find(index);
      if (status && entry.is_directory()) {
        directories_.push_back(index);
        plan(index);
      } else if (status && S_ISDIR(status->st_mode)) {
        throw FileError(
            fmt::format("'{}' is in the way: it has become a directory", listing_.path(index)));
      } else if (entry.is_link()) {
        if (installed_.parent(index).link_target(entry.name) == listing_.target(index)) continue;
        if (status) require_replaceable(index);
        moves_.push_back({index, Rank::link});
      } else if (status) {
        require_replaceable(index);
        moves_.push_back({index, Rank::changed});
      } else {
        const bool has_links =
            std::any_of(&entry, &entry + (entry.end - index), std::mem_fn(&Entry::is_link));
        moves_.push_back({index, has_links ? Rank::added_with_links : Rank::added});
      }
    }
  }

  // A transfer that is sure to fail halfway is refused before it changes anything.
  void require_replaceable(std::size_t index) {
    const OpenFile& parent = installed_.parent(index);
    const bool is_mount = parent.has_mount_at(name_of(index));
    if (!is_mount && !is_held_by_sticky_bit(parent, name_of(index))) return;
    throw FileError(fmt::format(
        "cannot install '{}': {}", listing_.path(index),
        is_mount ? "it is a mount" : "it belongs to another user, in a sticky directory"));
  }

  // The host may have written there since the survey, and may do so at any moment.
  void apply(std::size_t index) {
    const std::string& name = name_of(index);
    const auto status = installed_.find(index);
    if (!status) {
      const OpenFile& from = partial_.parent(index);
      const OpenFile& to = installed_.parent(index);
      if (from.rename(name, to, name, RENAME_NOREPLACE)) return;
      if (errno == EEXIST) return moves_.push_back({index, Rank::changed});
      if (!is_unsupported(errno) || !from.rename(name, to, name))
        throw_errno("install", listing_.path(index));
    } else if (listing_.entries[index].is_directory()) {
      directories_.push_back(index);
      plan(index);
    } else if (tree_.discards_changes ||
               sent_for(index).is_unchanged(installed_.parent(index), name,
                                            hash_of_entry(listing_, index))) {
      replace(index);
      if (!tree_.discards_changes) displaced_.push_back({index, *status});
    } else {
      late_.overridden.push_back(index);
    }
  }

  static bool is_unsupported(int error) {
    return error == EINVAL || error == ENOSYS || error == ENOTSUP;
  }

  // The earlier entry ends up among the backups.
  void replace(std::size_t index) {
    const std::string& name = name_of(index);
    const OpenFile backup = backups(index);
    const OpenFile& from = partial_.parent(index);
    const OpenFile& to = installed_.parent(index);
    if (!from.rename(name, backup, name)) throw_errno("install", listing_.path(index));
    if (backup.rename(name, to, name, RENAME_EXCHANGE)) return;
    // The host has just deleted its entry, or the file system cannot exchange entries, like NFS.
    if (errno == ENOENT && backup.rename(name, to, name, RENAME_NOREPLACE)) return;
    if (!is_unsupported(errno) || !backup.rename(name, from, name))
      throw_errno("install", listing_.path(index));
    to.link_or_copy(name, backup);
    if (!from.rename(name, to, name)) throw_errno("install", listing_.path(index));
  }

  void sync() {
    for (const std::size_t index : directories_)
      tree_.set_attributes(installed_.directory(index), index);
    tree_.sync_all();
    if (!tree_.syncs_singly()) return;
    std::set<std::size_t> parents;
    for (const Move& move : moves_) parents.insert(listing_.entries[move.index].parent);
    for (const std::size_t parent : parents) installed_.directory(parent).sync();
  }

  // The backups are about to be deleted. Returns the paths that could not go back to their places.
  std::vector<std::string> rescue_late_writes() {
    std::vector<std::string> set_aside;
    WriterWait writers;
    for (const Displaced& displaced : displaced_) {
      const std::size_t index = displaced.index;
      const std::string& name = name_of(index);
      const OpenFile backup = backups(index);
      const PathHash path = hash_of_entry(listing_, index);
      writers.until_closed(backup, name);
      const auto now = backup.find(name);
      // Comparing the status saves reading the file again, whose stamp the exchange has changed.
      if (!now || has_same_data(*now, displaced.before) ||
          sent_for(index).is_unchanged(backup, name, path))
        continue;
      late_.overridden.push_back(index);
      bool is_back = false;
      attempt([&] {
        is_back =
            put_back(backup, name, installed_.parent(index), name, path, sent_for(index), writers);
      });
      if (is_back) continue;
      const OpenFile aside =
          tree_.workspace->state().ensure_directory(aside_folder).ensure_directory(random_token());
      if (!backup.rename(name, aside, name)) backup.link_or_copy(name, aside);
      set_aside.push_back(listing_.path(index));
    }
    return set_aside;
  }

  static bool has_same_data(const struct stat& a, const struct stat& b) {
    return a.st_ino == b.st_ino && a.st_size == b.st_size && a.st_mtim.tv_sec == b.st_mtim.tv_sec &&
           a.st_mtim.tv_nsec == b.st_mtim.tv_nsec;
  }

  StagedTree& tree_;
  const Listing& listing_;
  EntryTree installed_;
  EntryTree partial_;
  std::vector<Move> moves_;
  std::vector<std::size_t> directories_;  // those that exist
  std::vector<Displaced> displaced_;
  Survey late_;  // what the host has written since the survey
};

}  // namespace

void merge_into_place(StagedTree& tree) {
  const bool merges = std::ranges::any_of(tree.listing.children(Entry::top), [&](std::size_t top) {
    return !tree.plans[top].skipped && !tree.plans[top].swapped;
  });
  merges ? Merge(tree).run() : swap_into_place(tree);
}

}  // namespace canopy::files
