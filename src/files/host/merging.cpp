// Installs a staged tree by renaming each new or changed entry into place, and deletes nothing.
// If a step fails, the earlier ones are undone.
#include <algorithm>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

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
    std::size_t done = 0;
    const Problem problem = attempt([&] {
      // This may fail in a directory of another user, which then keeps its attributes.
      for (const auto& [index, mode] : directories_)
        tree_.set_attributes(installed_.directory(index), index);
      for (; done < moves_.size(); ++done) apply(moves_[done]);
      for (const auto& [index, mode] : directories_)
        tree_.set_attributes(installed_.directory(index), index);
      sync(moves_.size());
      if (!tree_.request.replaced.empty()) swap_into_place(tree_);
    });
    if (problem) throw FileError(problem.text + undo(done));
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
        moves_.push_back({index, Rank::changed, true});
      } else {
        const bool has_links =
            std::any_of(&entry, &entry + (entry.end - index), std::mem_fn(&Entry::is_link));
        moves_.push_back({index, has_links ? Rank::added_with_links : Rank::added, false});
      }
    }
  }

  // The host may have written there since the survey.
  void confirm_place(const Move& move) {
    const OpenFile& parent = installed_.parent(move.index);
    if (tree_.discards_changes || !parent.find(name_of(move))) return;
    SentFiles& sent = tree_.sent.at(listing_.top_of(move.index).name);
    if (!sent.is_unchanged(parent, name_of(move), hash_of_entry(listing_, move.index)))
      throw_changed_meanwhile(listing_, move.index);
  }

  void apply(const Move& move) {
    confirm_place(move);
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
    return moves == 0 ? "" : "; the earlier version has been restored";
  }

  StagedTree& tree_;
  const Listing& listing_;
  EntryTree installed_;
  EntryTree partial_;
  std::vector<Move> moves_;
  std::vector<std::pair<std::size_t, mode_t>> directories_;  // that exist, with their modes
};

}  // namespace

void merge_into_place(StagedTree& tree) {
  const bool merges = std::ranges::any_of(tree.listing.children(Entry::top), [&](std::size_t top) {
    return !tree.plans[top].skipped && !tree.plans[top].swapped;
  });
  merges ? Merge(tree).run() : swap_into_place(tree);
}

}  // namespace canopy::files
