#include "files/host/comparison.hpp"

#include "files/host/staged_tree.hpp"
#include "files/losses.hpp"

namespace canopy::files {
namespace {

std::string sentence(const std::vector<std::string>& paths, const char* one, const char* several) {
  return fmt::format("{} {}", name_some(paths), paths.size() == 1 ? one : several);
}

}  // namespace

Differences compare_tree(Workspace& workspace, const Manifest& manifest, const Names& skipped,
                         bool is_thorough) {
  const Listing& listing = manifest.listing();
  EntryTree tree(workspace.open_root(), listing);
  Differences found;
  std::vector<std::string> missing;
  std::vector<std::string> changed;
  std::string wrong_mode;
  std::vector<PathHash> differing;
  std::vector<PathHash> intact;
  for (std::size_t i = 0, next = 0; i < listing.entries.size(); i = next) {
    const Entry& entry = listing.entries[i];
    next = entry.end;
    if (entry.unchecked || (entry.parent == Entry::top && skipped.contains(entry.name))) continue;
    const auto status = tree.find(i);
    if (!status) {
      missing.push_back(listing.path(i));
      if (entry.sent_order == 0 || entry.parent == Entry::top) found.is_repairable = true;
      continue;
    }
    const bool is_suspect = workspace.may_differ(listing, i);
    const mode_t mode = status->st_mode & 07777;
    if (!has_kind(*status, entry) ||
        (entry.is_file() && std::cmp_not_equal(status->st_size, entry.size))) {
      changed.push_back(listing.path(i));
    } else if (entry.is_directory()) {
      next = i + 1;  // one of another user keeps its own mode
    } else if (entry.is_link() ? tree.parent(i).link_target(entry.name) != listing.target(i)
                               : is_suspect && !has_contents(tree, manifest, i)) {
      changed.push_back(listing.path(i));
      differing.push_back(hash_of_entry(listing, i));
    } else if (entry.is_file() && is_thorough && workspace.sets_modes &&
               mode != installed_mode(entry)) {
      wrong_mode = fmt::format("'{}' has the mode {:o} instead of {:o}", listing.path(i), mode,
                               installed_mode(entry));
    } else if (is_suspect) {
      intact.push_back(hash_of_entry(listing, i));
    }
  }
  workspace.set_differing(differing, true);
  workspace.set_differing(intact, false);

  std::vector<std::string> parts;
  if (!missing.empty()) parts.push_back(sentence(missing, "is missing", "are missing"));
  if (!missing.empty() && !found.is_repairable)
    parts.back() +=
        ", from an earlier transfer: send that again, or to do without it, withdraw the name and "
        "then send the directory";
  if (!changed.empty())
    parts.push_back(sentence(changed, "differs", "differ") +
                    " from what was sent: use --exclude to keep the host's data, or "
                    "--discard-changes to overwrite it");
  if (!wrong_mode.empty()) parts.push_back(wrong_mode);
  found.text = fmt::to_string(fmt::join(parts, "; "));
  found.lacks_entries = !missing.empty();
  return found;
}

}  // namespace canopy::files
