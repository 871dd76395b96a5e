#include "files/host/sent_files.hpp"

#include <fcntl.h>

#include "base/text.hpp"

namespace canopy::files {
namespace {

// A larger file is read only if its time is later than its installation.
constexpr std::uint64_t always_read_bytes_max = std::uint64_t{1} << 20;

}  // namespace

SentFiles::SentFiles(const Workspace& workspace, const Manifest& installed)
    : manifest_(&installed) {
  entries_.reserve(installed.listing().entries.size());
  for (const Entry& entry : installed.listing().entries) {
    const PathHash parent = entry.parent == Entry::top ? 0 : entries_[entry.parent].first;
    entries_.emplace_back(extend_hash(parent, entry.name), entries_.size());
  }
  std::ranges::sort(entries_);
  if (const auto receipt =
          workspace.state().find(to_hex(installed.offer().names_hash()) + receipt_suffix))
    installed_at_ = receipt->st_mtim;
}

const Entry* SentFiles::find(PathHash path) const {
  const auto found = std::ranges::lower_bound(entries_, std::pair(path, std::size_t{0}));
  if (found == entries_.end() || found->first != path) return nullptr;
  const Entry& entry = manifest_->listing().entries[found->second];
  return entry.unchecked ? nullptr : &entry;
}

bool SentFiles::is_changed(const OpenFile& directory, const std::string& name,
                           PathHash path) const {
  const Entry* found = find(path);
  const auto status = directory.find(name);
  if (!status || S_ISLNK(status->st_mode) || found == nullptr) return false;
  const Listing& listing = manifest_->listing();
  const Entry& entry = *found;
  if (!has_kind(*status, entry) || std::cmp_not_equal(status->st_size, entry.size)) return true;
  // The installation has not compared inherited files.
  if (entry.size > always_read_bytes_max && entry.sent_order == 0 &&
      std::tie(status->st_mtim.tv_sec, status->st_mtim.tv_nsec) <=
          std::tie(installed_at_.tv_sec, installed_at_.tv_nsec))
    return false;
  bool is_same = true;
  const Problem unreadable = attempt([&] {
    const OpenFile file = directory.open(name, O_RDONLY);
    std::string data;
    for (std::uint64_t block = entry.first_block; is_same && block < entry.end_block; ++block) {
      const Extent extent = listing.extent(block);
      file.read(extent.offset, extent.size, data);
      is_same = manifest_->matches(block, data);
    }
  });
  return unreadable || !is_same;
}

}  // namespace canopy::files
