#include "files/host/survey.hpp"

#include <fstream>
#include <sstream>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "files/exclusion.hpp"
#include "files/losses.hpp"

namespace canopy::files {
namespace {

using Fact = PathSet::Fact;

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
  const struct stat above = parent.status();
  if ((above.st_mode & S_ISVTX) != 0 && ::geteuid() != 0 && above.st_uid != ::geteuid())
    if (const auto status = parent.find(item.name); status && status->st_uid != ::geteuid())
      return false;
  return may_write(".") && (!item.is_directory || may_write(item.name));
}

class Surveyor {
 public:
  explicit Surveyor(const SurveyRules& rules) : rules_(rules) {}

  Survey run(const OpenFile& root, const std::string& name) {
    if (const auto item = find_item(root, name)) visit(root, *item, {});
    if (!immovable_.empty())
      throw FileError(fmt::format(
          "'{}/{}' is excluded, but this receiver may not move it into the new version: let it "
          "write to that directory and its parent",
          root.path(), immovable_));
    found_.removes = removed_ != 0;
    return std::move(found_);
  }

 private:
  struct Place {
    std::string path;
    PathHash hash = 0;
    bool is_excluded = false;
    bool is_own = false;
    bool is_listed = false;
    bool is_top = false;
  };

  void visit(const OpenFile& parent, const DirectoryItem& item, const Place& above) {
    Place place;
    place.hash = extend_hash(above.hash, item.name);
    const Fact kind = item.is_directory ? Fact::directory : Fact::other;
    place.is_listed = rules_.incoming.has(place.hash, kind);
    place.is_own = !rules_.previous.has(place.hash, kind);
    if (rules_.merges && !place.is_listed) return;
    if (place.is_listed && !item.is_directory &&
        ((!place.is_own && (item.is_link || !rules_.sent)) || is_same(parent, item, place.hash)))
      return;
    place.is_top = above.path.empty();
    place.path = place.is_top ? item.name : above.path + '/' + item.name;
    const bool changes_kind =
        rules_.incoming.has(place.hash, item.is_directory ? Fact::other : Fact::directory);
    const bool is_spared = place.is_own && !place.is_listed && !changes_kind &&
                           (rules_.spares_all || rules_.spared.contains(place.path));
    place.is_excluded =
        above.is_excluded || is_spared ||
        (!place.is_top && is_protected(rules_.patterns, place.path, item.is_directory));
    const std::size_t staying = found_.staying.size();
    if (place.is_excluded && !place.is_listed && (item.is_directory || !changes_kind) &&
        !rules_.yielding.contains(place.path))
      keep(parent, item, place);
    else if (item.is_directory)
      visit_directory(parent, item, place);
    else
      remove(parent, item, place);
    if (changes_kind && found_.staying.size() > staying)
      throw FileError(
          fmt::format("the directory '{}' holds excluded data, so a file or link cannot replace it",
                      place.path));
    if (std::max(found_.staying.size(), found_.lost.size()) > entries_max)
      throw FileError(fmt::format("'{}' has too many entries that were not sent", above.path));
  }

  void visit_directory(const OpenFile& parent, const DirectoryItem& item, const Place& place) {
    if (!place.is_listed && parent.has_mount_at(item.name))
      refuse_mount(parent.path() + '/' + item.name);
    const bool may_move_whole =
        !place.is_top && !rules_.incoming.has(place.hash, Fact::has_entries);
    const auto inner = enter_directory(parent, item.name, place.path);
    if (!inner) {
      if (!parent.find(item.name)) return;
      // Only a pattern such as "uploads/*" matches this name.
      if (!place.is_excluded && !is_excluded(rules_.patterns, place.path + "/\1\1\1", false))
        return remove(parent, item, place);
      if (!may_move_whole) immovable_ = place.path;
      return keep(parent, item, place);
    }
    const std::size_t staying = found_.staying.size();
    const std::size_t lost = found_.lost.size();
    const std::size_t removed = removed_;
    const std::string immovable = immovable_;
    for (const DirectoryItem& child : items_in(*inner)) visit(*inner, child, place);
    if (found_.staying.size() == staying) {
      if (place.is_listed) return;
      if (place.is_own) found_.lost.resize(lost);
      remove(parent, item, place);
    } else if (removed_ == removed && may_move_whole) {
      found_.staying.resize(staying);
      immovable_ = immovable;
      keep(parent, item, place);
    }
  }

  bool is_same(const OpenFile& parent, const DirectoryItem& item, PathHash hash) const {
    if (item.is_link)
      return rules_.incoming.has(extend_hash(hash, parent.link_target(item.name)), Fact::detail);
    return rules_.is_same ? rules_.is_same(parent, item.name, hash)
                          : rules_.incoming.has(hash, Fact::detail);
  }

  void keep(const OpenFile& parent, const DirectoryItem& item, const Place& place) {
    if (item.is_directory && parent.has_mount_at(item.name))
      refuse_mount(parent.path() + '/' + item.name);
    if (immovable_.empty() && !is_movable(parent, item)) immovable_ = place.path;
    found_.staying.push_back({place.path, item.is_directory});
  }

  void remove(const OpenFile& parent, const DirectoryItem& item, const Place& place) {
    ++removed_;
    if (place.is_own)
      found_.lost.push_back({place.path, item.is_directory, rules_.yielding.contains(place.path)});
    else if (!item.is_directory && !item.is_link && rules_.sent &&
             rules_.sent->is_changed(parent, item.name, place.hash))
      found_.lost.push_back({place.path, false, true});
  }

  const SurveyRules& rules_;
  Survey found_;
  std::size_t removed_ = 0;
  std::string immovable_;
};

bool has_asked_contents(const LossRequest& request, const PathSet& incoming,
                        const OpenFile& directory, const std::string& name, PathHash hash) {
  const auto status = directory.find(name);
  if (!status || !S_ISREG(status->st_mode)) return false;
  const auto size = static_cast<std::uint64_t>(status->st_size);
  hash = extend_hash(hash, size, status->st_mode & 07777,
                     request.question.times() ? &status->st_mtim : nullptr);
  if (!incoming.has(hash, Fact::detail)) return false;
  const Problem unreadable = attempt([&] {
    const OpenFile file = directory.open(name, O_RDONLY);
    const std::size_t step = request.question.block_bytes();
    std::string data;
    for (std::uint64_t offset = 0; offset < size && request.is_wanted(); offset += step) {
      file.read(offset, std::min(step, size - offset), data);
      hash = extend_hash(hash, view_of(sha256(data)));
    }
  });
  return !unreadable && incoming.has(hash, Fact::detail);
}

}  // namespace

Losses Survey::losses() const {
  std::vector<std::pair<std::ptrdiff_t, std::string>> by_depth;
  by_depth.reserve(lost.size());
  for (const Found& each : lost)
    by_depth.emplace_back(std::ranges::count(each.path, '/'),
                          each.path + (each.is_directory ? "/" : ""));
  std::ranges::sort(by_depth);
  Losses all;
  for (const auto& [depth, path] : by_depth) add_loss(all, path);
  return all;
}

Survey survey_tree(const OpenFile& root, const std::string& name, const SurveyRules& rules) {
  return Surveyor(rules).run(root, name);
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

Losses survey_losses(const Workspace& workspace, const LossRequest& request) {
  const OpenFile root = workspace.open_root();
  const LossQuestion& asked = request.question;
  const Names names(asked.names().begin(), asked.names().end());
  const auto is_plain = [](const std::string& name) {
    return !name.empty() && name != "." && name != ".." && !is_reserved(name) &&
           name.find_first_of(std::string_view("/\0", 2)) == std::string::npos;
  };
  if (asked.block_bytes() == 0 || asked.block_bytes() > block_bytes_max ||
      !std::ranges::all_of(names, is_plain))
    throw FileError("the question is malformed");
  SurveyRules rules{.incoming = PathSet(std::vector(asked.facts().begin(), asked.facts().end())),
                    .patterns = {asked.patterns().begin(), asked.patterns().end()}};
  check_patterns(rules.patterns);
  rules.merges = asked.merges();
  if (!rules.merges) check_no_mounts(root, names);
  rules.is_same =
      std::bind_front(has_asked_contents, std::cref(request), std::cref(rules.incoming));
  Losses losses;
  for (const std::string& name : names) {
    rules.previous = {};
    rules.sent.reset();
    const Manifest* previous =
        request.previous.contains(name) ? request.previous.at(name).get() : nullptr;
    if (rules.merges && previous == nullptr) continue;
    if (previous != nullptr) rules.previous.add_tree(previous->listing(), name);
    if (previous != nullptr) rules.sent.emplace(workspace, *previous);
    add_losses(losses, survey_tree(root, name, rules).losses());
  }
  return losses;
}

}  // namespace canopy::files
