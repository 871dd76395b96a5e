#include "files/host/workspace.hpp"

#include <algorithm>
#include <random>
#include <sstream>
#include <sys/file.h>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "base/codec/bytes.hpp"
#include "io/descriptors.hpp"

namespace canopy::files {
namespace {

constexpr const char* owner_file = "owner";
constexpr const char* differing_file = "differing";
constexpr const char* mounts_suffix = ".mounts";
constexpr std::size_t warned_keys_max = 10'000;

// Separated by null bytes.
std::vector<std::string> recorded_mounts(const OpenFile& state, const std::string& stem) {
  std::vector<std::string> paths;
  if (!state.find(stem + mounts_suffix)) return paths;
  std::istringstream text(state.read_file(stem + mounts_suffix));
  for (std::string path; std::getline(text, path, '\0');) paths.push_back(path);
  return paths;
}

}  // namespace

std::int64_t unix_time_ns() {
  return std::chrono::nanoseconds(std::chrono::system_clock::now().time_since_epoch()).count();
}

std::string random_token() {
  std::random_device device;
  return fmt::format("{:08x}{:08x}", device(), device());
}

Workspace::Workspace(std::filesystem::path directory, std::string group_folder,
                     const ReceiveFilesOptions& options)
    : into(std::move(directory)),
      folder(std::move(group_folder)),
      sets_modes(options.permissions),
      keep(options.keep),
      state_(open_root().ensure_directory(state_folder).ensure_directory(folder)),
      token_(random_token()) {
  if (::flock(net::keep_from_children(state_.fd()), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    throw FileError(fmt::format("another receiver of this group is using '{}'", into.string()));
  // A receiver must be able to start on a full disk.
  if (attempt([this] { state_.open(owner_file, O_WRONLY | O_CREAT).write(0, token_); }))
    token_.clear();
  const std::string paths = state_.find(differing_file) ? state_.read_file(differing_file) : "";
  for (queue::ByteReader in(paths); in.rest().size() >= sizeof(PathHash);)
    differing_.insert(in.u64());
}

OpenFile Workspace::open_root() const { return {AT_FDCWD, into, O_DIRECTORY, into}; }

bool Workspace::is_in_place() const {
  struct stat found {};
  struct stat own {};
  return ::stat((into / state_folder / folder).c_str(), &found) == 0 &&
         ::fstat(state_.fd(), &own) == 0 && found.st_ino == own.st_ino;
}

void Workspace::confirm_sole_use() const {
  std::string owner;
  attempt([&] { owner = state_.read_file(owner_file); });
  if (!token_.empty() && owner.size() == token_.size() && owner != token_)
    throw FileError(fmt::format(
        "another receiver of this group has started to use '{}': a shared directory needs only one",
        into.string()));
}

Names Workspace::stems_with(std::string_view suffix) const {
  Names stems;
  for (const std::string& name : state_.list())
    if (name.ends_with(suffix)) stems.insert(name.substr(0, name.size() - suffix.size()));
  return stems;
}

std::shared_ptr<Workspace::Claim> Workspace::claim(const std::string& stem) {
  if (const auto earlier = claims_[stem].lock()) {
    earlier->revoked = true;
    const std::lock_guard no_writers(earlier->writers);
  }
  std::erase_if(claims_, [](const auto& each) { return each.second.expired(); });
  auto fresh = std::make_shared<Claim>();
  claims_[stem] = fresh;
  return fresh;
}

std::string Workspace::graft_name(const std::string& stem) const {
  return fmt::format("{}-{}{}", folder, stem, partial_suffix);
}

OpenFile Workspace::open_graft(const std::string& stem, const OpenFile& mount,
                               const std::string& path) {
  if (std::ranges::count(recorded_mounts(state_, stem), path) == 0) {
    const OpenFile record = state_.open(stem + mounts_suffix, O_WRONLY | O_CREAT);
    record.write(record.status().st_size, path + '\0');
  }
  return mount.ensure_directory(state_folder);
}

void Workspace::remove_partial(const std::string& stem) {
  for (const std::string& path : recorded_mounts(state_, stem)) {
    attempt([&] {
      const auto mount = open_root().open_below(path);
      if (!mount) return;
      mount->open(state_folder, O_DIRECTORY).remove(graft_name(stem));
      ::unlinkat(mount->fd(), state_folder, AT_REMOVEDIR);
    });
  }
  for (const char* suffix : {draft_suffix, repair_suffix, mounts_suffix, partial_suffix})
    state_.remove(stem + suffix);
}

void Workspace::remove_unclaimed(const Names& stems) {
  for (const std::string& stem : stems)
    if (!claims_.contains(stem) || claims_.at(stem).expired()) remove_partial(stem);
}

bool Workspace::may_differ(const Listing& listing, std::size_t index) const {
  const std::lock_guard lock(differing_mutex_);
  return !differing_.empty() && differing_.contains(hash_of_entry(listing, index));
}

void Workspace::set_differing(const std::vector<PathHash>& paths, bool differ) noexcept {
  const std::lock_guard lock(differing_mutex_);
  const std::size_t before = differing_.size();
  for (const PathHash path : paths)
    differ ? void(differing_.insert(path)) : void(differing_.erase(path));
  if (differing_.size() == before) return;
  if (differing_.size() > entries_max) differing_ = {paths.begin(), paths.end()};
  queue::ByteWriter out;
  for (const PathHash path : differing_) out.u64(path);
  attempt([&] { state_.replace_file(differing_file, out.view(), true); });
}

void Workspace::warn_once(const std::string& key, std::string text) {
  if (warned_.size() == warned_keys_max) warned_.clear();
  if (warned_.insert(key).second) warn(std::move(text));
}

}  // namespace canopy::files
