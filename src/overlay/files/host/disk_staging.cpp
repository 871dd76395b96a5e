#include "overlay/files/host/disk_staging.hpp"

#include <sys/statvfs.h>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "base/text.hpp"

namespace canopy::files {
namespace {

constexpr int reads_per_step = 16;
// Writing back early leaves little for the final sync.
constexpr std::size_t flush_bytes = std::size_t{2} << 20;
// Above this number of entries, one sync of the file system is cheaper than one for each.
constexpr std::size_t single_syncs_max = 64;

// The receiver must be able to serve its files and to update its directories.
mode_t installed_mode(const Entry& entry) { return entry.mode | (entry.is_file() ? 0400 : 0700); }

}  // namespace

DiskStaging::DiskStaging(std::filesystem::path into, OpenFile state,
                         std::shared_ptr<const Manifest> manifest, Names skipped)
    : into_(std::move(into)),
      state_(std::move(state)),
      manifest_(std::move(manifest)),
      listing_(manifest_->listing()),
      skipped_(std::move(skipped)),
      stem_(to_hex(listing_.names_hash())),
      installed_(OpenFile(AT_FDCWD, into_, O_DIRECTORY, into_), listing_),
      plans_(listing_.entries.size()) {}

void DiskStaging::prepare() {
  std::uint64_t needed = 0;
  for (std::size_t i = 0; i < plans_.size(); ++i) {
    const Entry& entry = listing_.entries[i];
    const bool is_top = entry.parent == Entry::top;
    plans_[i].skipped = is_top ? skipped_.contains(entry.name) : plans_[entry.parent].skipped;
    if (plans_[i].skipped) continue;
    if (is_top || plans_[entry.parent].exists) examine_destination(i);
    if (entry.kind == ListedEntry::LINK) check_link(i);
    if (!plans_[i].kept) needed += entry.size;
  }
  partial_.emplace(state_.ensure_directory(stem_ + ".partial"), listing_);
  needed -= std::min(needed, adopt_partial_files(Entry::top));
  struct statvfs disk {};
  if (::fstatvfs(state_.fd(), &disk) == 0 && disk.f_blocks != 0 &&
      needed > disk.f_bavail * disk.f_frsize)
    throw FileError(
        fmt::format("not enough disk space in '{}': {} bytes are needed, and {} are free",
                    into_.string(), needed, disk.f_bavail * disk.f_frsize));
}

void DiskStaging::examine_destination(std::size_t index) {
  const Entry& entry = listing_.entries[index];
  const auto status = installed_.find(index);
  if (!status) return;
  const auto refuse = [&](std::string_view reason) {
    throw FileError(fmt::format("'{}' {}", (into_ / listing_.path(index)).string(), reason));
  };
  if (entry.is_directory() && S_ISLNK(status->st_mode))
    refuse("is a link, which could lead outside the destination: move it away");
  if (entry.is_directory() != S_ISDIR(status->st_mode))
    refuse("is in the way: a directory and a file do not replace each other, so move it away");
  if (entry.is_directory() && status->st_dev != state_.status().st_dev)
    refuse("is on another file system than the destination");
  if (!has_kind(*status, entry) || entry.kind == ListedEntry::LINK) return;
  Plan& plan = plans_[index];
  plan.exists = ::faccessat(installed_.parent(index).fd(), entry.name.c_str(),
                            entry.is_file() ? R_OK : R_OK | W_OK | X_OK, AT_EACCESS) == 0;
  if (!plan.exists && entry.is_directory()) refuse("is not writable");
  plan.kept = plan.exists && entry.is_file() && std::cmp_equal(status->st_size, entry.size) &&
              (status->st_mode & 07777) == installed_mode(entry);
  plan.stamp = stamp_of(*status);
}

// The listing has checked the target's text, but it may pass through a link that exists here.
void DiskStaging::check_link(std::size_t index) const {
  const auto target = (into_ / listing_.path(index)).parent_path() / listing_.entries[index].target;
  std::error_code error;
  const auto real = std::filesystem::weakly_canonical(target.lexically_normal(), error);
  if (!error && *real.lexically_relative(into_).begin() == "..")
    throw FileError(
        fmt::format("'{}' is a link that leads outside the destination", listing_.path(index)));
}

// Creates the directories, and removes what belongs to another version. Returns the bytes kept.
std::uint64_t DiskStaging::adopt_partial_files(std::size_t directory) {
  Names leftovers = partial_->directory(directory).list();
  std::uint64_t bytes = 0;
  for (const std::size_t index : listing_.children(directory)) {
    const Entry& entry = listing_.entries[index];
    Plan& plan = plans_[index];
    if (plan.skipped) continue;
    const auto status = leftovers.erase(entry.name) != 0 ? partial_->find(index) : std::nullopt;
    if (status && entry.is_file() && has_kind(*status, entry) &&
        std::cmp_less_equal(status->st_size, entry.size)) {
      if ((status->st_mode & 0200) == 0)
        OpenFile(partial_->parent(index).fd(), entry.name, O_RDONLY, entry.name).set_mode(0600);
      staged_file(index);
      plan.resumed = true;
      bytes += static_cast<std::uint64_t>(status->st_blocks) * 512;
    } else if (status && !(entry.is_directory() && has_kind(*status, entry))) {
      partial_->parent(index).remove(entry.name);
    }
    if (!entry.is_directory()) continue;
    partial_->parent(index).ensure_directory(entry.name).set_mode(installed_mode(entry));
    bytes += adopt_partial_files(index);
  }
  for (const std::string& name : leftovers) partial_->directory(directory).remove(name);
  return bytes;
}

// A file is created only once, so one that somebody deletes cannot return without its blocks.
const OpenFile& DiskStaging::staged_file(std::size_t index) {
  plans_[index].kept = false;
  if (std::exchange(plans_[index].staged, true)) return partial_->file(index, O_RDWR);
  const OpenFile& file = partial_->file(index, O_RDWR | O_CREAT);
  file.set_mode(installed_mode(listing_.entries[index]) | 0200);
  return file;
}

// The blocks of a kept file count only when all have matched. After a difference, the search
// returns to the file's start, and copies those that match.
bool DiskStaging::check(std::uint64_t& checked, const std::function<void(std::uint64_t)>& found) {
  for (int reads = 0; reads < reads_per_step;) {
    if (checked == manifest_->hashed()) return false;
    const Extent extent = listing_.extent(checked);
    Plan& plan = plans_[extent.entry];
    if (plan.exists || plan.resumed) ++reads;
    if (!plan.kept) {
      if (plan.skipped || recover(checked, extent)) found(checked);
      compared_ = ++checked;
      continue;
    }
    if (compared_ == manifest_->hashed()) return false;
    const Extent next = listing_.extent(compared_);
    plan.kept = manifest_->matches(
        compared_, installed_.file(next.entry, O_RDONLY).read(next.offset, next.size));
    if (plan.kept && ++compared_ == listing_.entries[extent.entry].end_block)
      while (checked < compared_) found(checked++);
  }
  return true;
}

bool DiskStaging::recover(std::uint64_t block, const Extent& extent) {
  const Plan& plan = plans_[extent.entry];
  if (plan.resumed &&
      manifest_->matches(block, staged_file(extent.entry).read(extent.offset, extent.size)))
    return true;
  if (!plan.exists) return false;
  const std::string data = installed_.file(extent.entry, O_RDONLY).read(extent.offset, extent.size);
  if (!manifest_->matches(block, data)) return false;
  write(block, data);
  return true;
}

void DiskStaging::write(std::uint64_t block, std::string_view data) {
  const Extent extent = listing_.extent(block);
  if (plans_[extent.entry].skipped) return;
  const OpenFile& file = staged_file(extent.entry);
  file.write(extent.offset, data);
  if ((unflushed_bytes_ += data.size()) < flush_bytes) return;
  unflushed_bytes_ = 0;
  ::sync_file_range(file.fd(), 0, 0, SYNC_FILE_RANGE_WRITE);
}

void DiskStaging::finish_entry(std::size_t index, bool sync) {
  const Entry& entry = listing_.entries[index];
  const Plan& plan = plans_[index];
  if (entry.is_directory()) {
    if (sync) partial_->directory(index).sync();
  } else if (!entry.is_file()) {
    if (::symlinkat(entry.target.c_str(), partial_->parent(index).fd(), entry.name.c_str()) != 0)
      throw_errno("create", listing_.path(index));
  } else {
    if (!plan.kept && (sync || !plan.staged || (entry.mode & 0200) == 0)) {
      staged_file(index).set_mode(installed_mode(entry));
      if (sync) staged_file(index).sync();
    }
    const auto status = plan.kept ? installed_.find(index) : partial_->find(index);
    if (!status || std::cmp_not_equal(status->st_size, entry.size) ||
        (plan.kept && stamp_of(*status) != plan.stamp))
      throw FileError(
          fmt::format("'{}' was changed on this host during the transfer", listing_.path(index)));
  }
}

// A directory that is new here appears in one step, with all that is in it.
void DiskStaging::move_children(std::size_t directory) {
  bool moved = false;
  for (const std::size_t index : listing_.children(directory)) {
    const Entry& entry = listing_.entries[index];
    if (plans_[index].skipped || plans_[index].kept) continue;
    if (entry.is_directory() && installed_.find(index)) {
      // This may fail in a directory of another user, which then keeps its mode.
      const OpenFile& existing = installed_.directory(index);
      ::fchmod(existing.fd(), (existing.status().st_mode & 07000) | installed_mode(entry));
      move_children(index);
      continue;
    }
    if (::renameat(partial_->parent(index).fd(), entry.name.c_str(), installed_.parent(index).fd(),
                   entry.name.c_str()) != 0)
      throw_errno("install", listing_.path(index));
    moved = true;
  }
  if (moved && syncs_singly()) installed_.directory(directory).sync();
}

bool DiskStaging::syncs_singly() const { return plans_.size() <= single_syncs_max; }

void DiskStaging::write_back() const {
  if (!syncs_singly() && ::syncfs(state_.fd()) != 0) throw_errno("sync", into_.string());
}

void DiskStaging::install(const Receipt& receipt) {
  // With the draft, a receiver that is interrupted from here on can finish without any other host.
  const std::string draft = stem_ + draft_suffix;
  const OpenFile draft_file(state_.fd(), draft, O_WRONLY | O_CREAT | O_TRUNC, into_ / state_folder);
  draft_file.write(0, receipt.SerializeAsString());
  if (syncs_singly() && plans_.size() > 1) draft_file.sync();
  installed_.directory(Entry::top);  // closes directories that may have been moved meanwhile
  // In reverse order, a directory is synced after its entries have been created.
  for (std::size_t i = plans_.size(); i-- > 0;)
    if (!plans_[i].skipped) finish_entry(i, syncs_singly());
  write_back();
  move_children(Entry::top);
  write_back();
  if (::renameat(state_.fd(), draft.c_str(), state_.fd(), (stem_ + receipt_suffix).c_str()) != 0)
    throw_errno("write to", state_folder);
  discard();
}

void DiskStaging::discard() {
  partial_.reset();
  state_.remove(stem_ + ".partial");
  state_.remove(stem_ + draft_suffix);
}

}  // namespace canopy::files
