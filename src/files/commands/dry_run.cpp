#include "files/commands/dry_run.hpp"

#include <algorithm>

#include "files/commands/sender.hpp"
#include "files/exclusion.hpp"

namespace canopy::files {
namespace {

constexpr Duration dry_run_catalog_time = std::chrono::seconds(10);

FileChange change_of(FileChange::Kind kind, const Listing& listing, std::size_t index) {
  const Entry& entry = listing.entries[index];
  return {kind, listing.path(index) + (entry.is_directory() ? "/" : ""), entry.size};
}

bool is_same(const Manifest& sent, std::size_t index, const Manifest& old, std::size_t old_index) {
  const Entry& entry = sent.listing().entries[index];
  const Entry& before = old.listing().entries[old_index];
  const auto time_of = [](const Entry& each) {
    return std::pair(each.modified.tv_sec, each.modified.tv_nsec);
  };
  return entry.kind == before.kind && entry.mode == before.mode &&
         sent.listing().target(index) == old.listing().target(old_index) &&
         sent.file_hash(index) == old.file_hash(old_index) &&
         (!sent.listing().options.times || !entry.is_file() ||
          (old.listing().options.times && time_of(entry) == time_of(before)));
}

// An excluded entry stays, with its contents and the directories above it.
void spare_excluded(const Listing& old, const std::vector<std::string>& patterns,
                    std::map<std::string, std::size_t>& deleted) {
  for (std::size_t i = 0, excluded_end = 0; i < old.entries.size(); ++i) {
    const Entry& entry = old.entries[i];
    if (i >= excluded_end && entry.parent != Entry::top &&
        is_excluded(patterns, old.path(i), entry.is_directory()))
      excluded_end = entry.end;
    if (i >= excluded_end) continue;
    for (std::size_t kept = i; kept != Entry::top && deleted.erase(old.path(kept)) != 0;)
      kept = old.entries[kept].parent;
  }
}

std::vector<FileChange> find_changes(const Manifest& sent, const Manifest* old) {
  const Listing& listing = sent.listing();
  std::map<std::string, std::size_t> unmatched;  // the old entries, by path
  for (std::size_t i = 0; old != nullptr && i < old->listing().entries.size(); ++i)
    unmatched.emplace(old->listing().path(i), i);
  std::vector<FileChange> changes;
  for (std::size_t i = 0; i < listing.entries.size(); ++i) {
    const auto before = unmatched.extract(listing.path(i));
    if (!before)
      changes.push_back(change_of(FileChange::Kind::added, listing, i));
    else if (!is_same(sent, i, *old, before.mapped()))
      changes.push_back(change_of(FileChange::Kind::changed, listing, i));
  }
  if (old != nullptr && listing.options.replace) {
    spare_excluded(old->listing(), listing.options.excluded, unmatched);
    for (const auto& [path, index] : unmatched)
      changes.push_back(change_of(FileChange::Kind::deleted, old->listing(), index));
  }
  std::ranges::stable_sort(changes, {}, &FileChange::path);
  return changes;
}

}  // namespace

DryRun::DryRun(Env& env, std::shared_ptr<Source> source, SendFilesOptions options)
    : env_(env), options_(std::move(options)), named_(env, dry_run_catalog_time) {
  if (const Problem problem = check_locality(env_.here)) {
    outcome_ = problem;
    return;
  }
  preparation_.emplace(env_, Content{std::move(source)}, options_,
                       [this](const Problem& problem) { problem ? stop(problem) : advance(); });
}

void DryRun::tick() {
  advance();
  if (options_.on_progress && !outcome_) options_.on_progress(transfers().front());
}

void DryRun::advance() {
  if (outcome_ || !preparation_->manifest()) return;
  const Manifest& manifest = *preparation_->manifest();
  preparation_->hash_some();
  if (!named_.result()) return;
  if (options_.replace || !named_.catalog.offers().empty()) {
    if (!manifest.complete()) return;
    if (!hosts_) hosts_.emplace(env_);
    hosts_->tick();
    if (!hosts_->outcome()) return;
  }
  if (!installed_) {
    TreeQuery::Orders latest;
    for (const std::string& tag : tags_of(manifest.offer())) latest[tag] = UINT64_MAX;
    installed_.emplace(env_, all_versions(named_.catalog), latest, Duration::zero());
  }
  if (!installed_->advance() || !manifest.complete()) return;
  std::shared_ptr<const Manifest> old;
  if (const Offer* newest = installed_->newest())
    attempt([&] { old = installed_->trees().manifest(*newest); });
  if (old) version_ = transfer_id(old->offer());
  changes_ = find_changes(manifest, old.get());
  stop({});
}

std::vector<FileTransfer> DryRun::transfers() const {
  FileTransfer transfer = preparation_ ? describe(preparation_->offer()) : FileTransfer();
  transfer.id.clear();
  if (const Manifest* manifest = preparation_ ? preparation_->manifest().get() : nullptr) {
    transfer.state = TransferState::running;
    transfer.done_bytes =
        std::min(transfer.bytes, manifest->hashed() * manifest->listing().block_bytes);
  }
  if (outcome_) transfer.state = *outcome_ ? TransferState::failed : TransferState::complete;
  if (outcome_) transfer.problem = outcome_->text;
  transfer.version = version_;
  transfer.changes = changes_;
  if (!hosts_) return {transfer};
  const char* risk =
      options_.discard_changes ? "a dry run does not list what --discard-changes removes" : "";
  for (const Inventory& each : hosts_->inventories())
    transfer.receivers.push_back({each.host(), TransferState::waiting, 0, risk, each.machine()});
  return {transfer};
}

std::unique_ptr<Job> make_send_job(Env& env, std::shared_ptr<Source> source,
                                   const SendFilesOptions& options) {
  if (options.dry_run) return std::make_unique<DryRun>(env, std::move(source), options);
  return std::make_unique<Sender>(env, Content{std::move(source)}, options);
}

}  // namespace canopy::files
