#include "files/host/survey.hpp"

#include <fstream>
#include <sstream>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "files/exclusion.hpp"
#include "files/host/directory_items.hpp"

namespace canopy::files {
namespace {

constexpr std::size_t unlisted = SIZE_MAX;
// A file cannot be opened until it has moved. So a sent directory with more of the host's entries
// moves whole if nothing in it changes, although the old tree then loses its own copy.
constexpr std::size_t single_moves_max = 32;

[[noreturn]] void refuse_mount(const std::string& path) {
  throw FileError(
      fmt::format("'{}' is a mount, so --replace cannot swap it or a directory above it", path));
}

// Moving a directory needs the right to write to it, which its owner can give itself.
bool is_movable(const OpenFile& parent, const DirectoryItem& item) {
  const auto may_write = [&](const std::string& name) {
    if (::faccessat(parent.fd(), name.c_str(), W_OK, AT_EACCESS) == 0) return true;
    const auto status = parent.find(name);
    return !status || status->st_uid == ::geteuid();
  };
  return !is_held_by_sticky_bit(parent, item.name) && may_write(".") &&
         (!item.is_directory || may_write(item.name));
}

// An SQLite database and its journals are valid only together, so they stay or go as one.
std::string family_of(const std::string& name) { return journal_owner(name).value_or(name); }

class Surveyor {
 public:
  Surveyor(StagedTree& tree, std::size_t top)
      : tree_(tree),
        entries_(tree.listing.entries),
        top_(top),
        sent_(tree.sent.at(entries_[top].name)),
        swaps_(tree.plans[top].swapped),
        patterns_(swaps_ ? tree.request.replaced.at(entries_[top].name)
                         : std::vector<std::string>()) {}

  Survey run() {
    const OpenFile root = tree_.workspace->open_root();
    if (const auto item = find_item(root, entries_[top_].name))
      visit_all(root, {*item}, {top_}, {});
    if (!immovable_.empty())
      throw FileError(fmt::format(
          "'{}/{}' was not sent, but this receiver may not move it into the new version: let it "
          "write to that directory and its parent",
          root.path(), immovable_));
    found_.removes = removed_ != 0;
    std::ranges::sort(found_.overridden);
    return std::move(found_);
  }

 private:
  struct Place {
    std::string path;
    PathHash hash = 0;
    std::size_t index = unlisted;  // of the entry that the transfer would put there
    bool is_excluded = false;
  };

  Place place_of(const DirectoryItem& item, std::size_t index, const Place& above) const {
    Place place{above.path.empty() ? item.name : above.path + '/' + item.name,
                extend_hash(above.hash, item.name), index, above.is_excluded};
    if (index != unlisted && tree_.plans[index].skipped) {
      place.index = unlisted;
      place.is_excluded = true;
    }
    if (!above.path.empty() && is_protected(patterns_, place.path, item.is_directory))
      place.is_excluded = true;
    return place;
  }

  // `listed` are the transfer's entries in this directory.
  void visit_all(const OpenFile& parent, const std::vector<DirectoryItem>& items,
                 const std::vector<std::size_t>& listed, const Place& above) {
    const auto index_of = [&](const DirectoryItem& item) {
      const auto found = find_named(tree_.listing, listed, item.name);
      return found == listed.end() ? unlisted : *found;
    };
    Names families;  // that stay
    std::vector<const DirectoryItem*> unsettled;
    for (const DirectoryItem& item : items) {
      const std::size_t index = index_of(item);
      if (is_current(parent, item, index)) continue;
      if (!swaps_ && index == unlisted && !journal_owner(item.name)) continue;
      if (!item.is_directory && stays(parent, item, place_of(item, index, above)))
        families.insert(family_of(item.name));
      else
        unsettled.push_back(&item);
    }
    const auto is_held = [&](const std::string& name, bool is_directory) {
      return !families.empty() && !is_directory && families.contains(family_of(name));
    };
    for (const std::size_t index : listed)
      if (is_held(entries_[index].name, entries_[index].is_directory()))
        found_.overridden.push_back(index);
    for (const DirectoryItem& item : items)
      if (swaps_ && is_held(item.name, item.is_directory))
        keep(parent, item, place_of(item, index_of(item), above));
    for (const DirectoryItem* item : unsettled)
      if (!is_held(item->name, item->is_directory))
        visit(parent, *item, place_of(*item, index_of(*item), above));
  }

  // Whether installing the transfer would leave the entry, and all below it, as it is.
  bool is_current(const OpenFile& parent, const DirectoryItem& item, std::size_t index) const {
    if (index == unlisted || tree_.plans[index].skipped) return false;
    if (item.is_directory) return tree_.plans[index].deferred;
    if (item.is_link) return parent.link_target(item.name) == tree_.listing.target(index);
    return tree_.plans[index].identical;
  }

  bool is_own(const OpenFile& parent, const DirectoryItem& item, const Place& place) const {
    if (item.is_directory) return !sent_.has(place.hash, true);
    if (place.index == unlisted) return !sent_.is_unchanged(parent, item.name, place.hash);
    return !sent_.is_unchanged(parent, item.name, place.hash,
                               std::bind_front(&StagedTree::seen_key, &tree_, place.index));
  }

  // A plain send discards only what is at the paths that it sends itself.
  bool may_discard(const Place& place) const {
    if (!tree_.discards_changes) return false;
    if (place.index != unlisted) return entries_[place.index].sent_order == 0;
    return swaps_ &&
           (tree_.listing.options.replace || tree_.request.manifest->offer().back_to() != 0);
  }

  bool stays(const OpenFile& parent, const DirectoryItem& item, const Place& place) const {
    if (swaps_ && place.is_excluded && place.index == unlisted) return true;
    return !may_discard(place) && is_own(parent, item, place);
  }

  void visit(const OpenFile& parent, const DirectoryItem& item, const Place& place) {
    const bool wants_directory = place.index != unlisted && entries_[place.index].is_directory();
    const std::size_t staying = found_.staying.size();
    if (!item.is_directory) {
      // Excluded data behind the link would not reach the new directory.
      if (item.is_link && wants_directory && !patterns_.empty() && is_own(parent, item, place))
        refuse_to_replace(place, "is a link, and the excluded data behind it would stay there");
      remove(parent, item, place);
    } else if (wants_directory || (swaps_ && !place.is_excluded && !stays(parent, item, place))) {
      visit_directory(parent, item, place);
    } else if (swaps_) {
      keep(parent, item, place);
    }
    if (place.index != unlisted && !wants_directory && found_.staying.size() > staying)
      refuse_to_replace(place, "holds entries that were not sent, so a file cannot replace it");
    if (std::max(found_.staying.size(), found_.discarded.size()) > entries_max)
      throw FileError(fmt::format("'{}' has too many entries that were not sent", place.path));
  }

  void visit_directory(const OpenFile& parent, const DirectoryItem& item, const Place& place) {
    const bool is_listed = place.index != unlisted && entries_[place.index].is_directory();
    if (!is_listed && parent.has_mount_at(item.name)) refuse_mount(parent.path() + '/' + item.name);
    const auto listed =
        is_listed ? tree_.listing.children(place.index) : std::vector<std::size_t>();
    const bool may_move_whole = place.index != top_ && listed.empty();
    const auto inner = enter_directory(parent, item.name, place.path);
    if (!inner) {
      if (!parent.find(item.name)) return;
      if (!may_move_whole) immovable_ = place.path;
      return keep(parent, item, place);
    }
    const std::size_t staying = found_.staying.size();
    const std::size_t discarded = found_.discarded.size();
    const std::size_t removed = removed_;
    const std::string immovable = immovable_;
    visit_all(*inner, items_in(*inner), listed, place);
    const std::size_t moves = found_.staying.size() - staying;
    if (moves != 0 && !is_listed && !is_own(parent, item, place))
      found_.remaining.push_back(place.hash);
    if (moves == 0) {
      if (is_listed) return;
      if (is_own(parent, item, place)) found_.discarded.resize(discarded);
      remove(parent, item, place);
    } else if (removed_ == removed &&
               (may_move_whole || (moves > single_moves_max && is_complete(place.index)))) {
      found_.staying.resize(staying);
      immovable_ = immovable;
      carry_over(parent, item, place);
    }
  }

  // Whether the host has all listed entries of a directory below the top.
  bool is_complete(std::size_t directory) const {
    const auto plans =
        std::span(tree_.plans).subspan(directory, entries_[directory].end - directory);
    return directory != top_ && std::ranges::all_of(plans, &StagedTree::Plan::exists);
  }

  void keep(const OpenFile& parent, const DirectoryItem& item, const Place& place) {
    if (!item.is_directory && place.index != unlisted && entries_[place.index].is_directory())
      refuse_to_replace(place, item.is_link ? "is a link of the host's own, not a directory"
                                            : "is a file of the host's own, not a directory");
    if (place.index == unlisted && !place.is_excluded) found_.added.push_back(text_of(item, place));
    if (place.is_excluded && sent_.has(place.hash, item.is_directory))
      found_.remaining.push_back(place.hash);
    carry_over(parent, item, place);
  }

  void carry_over(const OpenFile& parent, const DirectoryItem& item, const Place& place) {
    if (item.is_directory && parent.has_mount_at(item.name))
      refuse_mount(parent.path() + '/' + item.name);
    if (immovable_.empty() && !is_movable(parent, item)) immovable_ = place.path;
    if (item.is_directory && place.index != unlisted) found_.unchanged.push_back(place.index);
    found_.staying.push_back(text_of(item, place));
  }

  void remove(const OpenFile& parent, const DirectoryItem& item, const Place& place) {
    ++removed_;
    if (may_discard(place) && is_own(parent, item, place))
      found_.discarded.push_back(text_of(item, place));
  }

  static std::string text_of(const DirectoryItem& item, const Place& place) {
    return item.is_directory ? place.path + '/' : place.path;
  }

  [[noreturn]] static void refuse_to_replace(const Place& place, std::string_view reason) {
    throw FileError(fmt::format("'{}' {}: move it away, and send again", place.path, reason));
  }

  StagedTree& tree_;
  const std::vector<Entry>& entries_;
  const std::size_t top_;
  SentFiles& sent_;
  const bool swaps_;  // otherwise only the listed paths matter
  const std::vector<std::string> patterns_;
  Survey found_;
  std::size_t removed_ = 0;
  std::string immovable_;
};

}  // namespace

Survey survey_tree(StagedTree& tree, std::size_t top) { return Surveyor(tree, top).run(); }

bool is_held_by_sticky_bit(const OpenFile& parent, const std::string& name) {
  const struct stat above = parent.status();
  if ((above.st_mode & S_ISVTX) == 0 || above.st_uid == ::geteuid()) return false;
  const auto status = parent.find(name);
  if (!status || status->st_uid == ::geteuid()) return false;
  // The privilege that lifts the sticky bit is also the one that allows O_NOATIME.
  return static_cast<bool>(attempt([&] { parent.open(".", O_DIRECTORY | O_NOATIME); }));
}

// The kernel's list also has mounted files, and the mounts below excluded directories.
void check_no_mounts(const OpenFile& root, const Names& names) {
  std::ifstream mounts("/proc/self/mountinfo");
  for (std::string line; std::getline(mounts, line);) {
    std::istringstream fields(line);
    std::string point;
    for (int field = 0; field < 5; ++field) fields >> point;
    for (auto at = point.find('\\'); at != std::string::npos; at = point.find('\\', at + 1))
      point.replace(at, 4, 1, static_cast<char>(std::stoi(point.substr(at + 1, 3), nullptr, 8)));
    const auto below = std::filesystem::path(point).lexically_relative(root.path());
    if (below.empty() || !names.contains(*below.begin())) continue;
    // A later mount may hide it.
    const auto parent = root.open_below(below.parent_path());
    if (parent && parent->has_mount_at(below.filename())) refuse_mount(point);
  }
}

}  // namespace canopy::files
