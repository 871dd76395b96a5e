#include "files/downloads.hpp"

#include <algorithm>

#include "files/catalog.hpp"

namespace canopy::files {

bool Downloads::replace(const Offer& offer) const {
  return std::ranges::any_of(*this, [&](const auto& each) {
    return each.second.phase() != Download::Phase::abandoned &&
           replaces(each.second.offer(), offer);
  });
}

Names Downloads::skipped_names(const Catalog& catalog, const Download& older) const {
  Names names;
  for (const std::string& name : older.names())
    if (!catalog.decides(older.offer(), tag_of(name))) names.insert(name);
  // The catalog may not know their names, or that a host has installed them.
  for (const auto& [id, download] : *this)
    if (download.is_sealed() && download.phase() != Download::Phase::abandoned &&
        is_newer(download.offer(), older.offer()))
      std::ranges::set_intersection(download.names(), older.names(),
                                    std::inserter(names, names.end()));
  return names;
}

bool Downloads::awaits_names(const Download& older) const {
  return std::ranges::any_of(*this, [&](const auto& each) {
    const Download& other = each.second;
    return other.phase() == Download::Phase::collecting && other.is_sealed() &&
           other.names().empty() && !other.is_stalled() && is_newer(other.offer(), older.offer()) &&
           (other.offer().name_tags().empty() || !other.is_catching_up());
  });
}

bool Downloads::is_installing() const {
  return std::ranges::any_of(
      *this, [](const auto& each) { return each.second.phase() == Download::Phase::installing; });
}

std::vector<std::shared_ptr<const Manifest>> Downloads::installed_manifests() const {
  std::vector<std::shared_ptr<const Manifest>> all;
  for (const auto& [id, download] : *this)
    if (download.phase() == Download::Phase::installed) all.push_back(download.manifest());
  return all;
}

std::vector<FileTransfer> Downloads::installed_transfers() const {
  std::vector<FileTransfer> all;
  for (const auto& [id, download] : *this) {
    if (download.phase() != Download::Phase::installed || is_ended(download.offer())) continue;
    all.emplace_back(download.status()).names = download.installed_names();
  }
  return all;
}

bool Downloads::may_free_space(const Download& needy) const {
  return std::ranges::any_of(*this, [&](const auto& each) {
    const Download& other = each.second;
    return other.has_staging() && other.offer().stage() < Offer::ABORTED &&
           is_newer(needy.offer(), other.offer());
  });
}

Download* Downloads::next_to_install(std::uint64_t places, bool may_repair) {
  std::vector<Download*> sealed;
  for (auto& [id, download] : *this)
    if (download.phase() == Download::Phase::collecting && download.is_sealed())
      sealed.push_back(&download);
  std::ranges::sort(sealed, is_newer, &Download::offer);
  sealed.resize(std::min<std::uint64_t>(sealed.size(), places));
  std::ranges::reverse(sealed);
  // Catching up follows the order of sending, but a sender that is waiting is not held up.
  bool follows_older = false;
  for (Download* download : sealed) {
    if (download->can_install() && (may_repair || !download->is_repair()) &&
        !(follows_older && download->is_catching_up()))
      return download;
    follows_older |= download->is_catching_up() && !download->is_stalled();
  }
  return nullptr;
}

}  // namespace canopy::files
