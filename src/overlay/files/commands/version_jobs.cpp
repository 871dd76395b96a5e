#include "overlay/files/commands/version_jobs.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/codec/bytes.hpp"
#include "overlay/files/exclusion.hpp"

namespace canopy::files {
namespace {

constexpr Duration lookup_time_max = std::chrono::seconds(10);
constexpr Duration keeper_patience = std::chrono::seconds(3);

// The newest delivered version of these names, or the newest with other contents before `after`.
std::optional<Offer> find_delivered(const std::vector<Offer>& all, const std::string& names_hash,
                                    const Offer* after) {
  for (const Offer& each : all) {
    if (each.names_hash() != names_hash || each.stage() < Offer::DELIVERED) continue;
    if (after == nullptr) return each;
    if (is_newer(*after, each) && each.stage() == Offer::DELIVERED &&
        !each.content_hash().empty() && each.content_hash() != after->content_hash())
      return each;
  }
  return std::nullopt;
}

Offer choose_version(const Catalog& catalog, const std::string& wanted) {
  const std::vector<Offer> all = all_versions(catalog);
  if (const auto named = std::ranges::find(all, wanted, transfer_id); named != all.end()) {
    if (named->content_hash().empty() || named->stage() < Offer::DELIVERED)
      throw FileError(fmt::format(
          "transfer {} has reached no host, or was sent with an earlier release", wanted));
    return *named;
  }
  const auto latest = wanted.empty() ? all.begin() : std::ranges::find(all, wanted, &Offer::label);
  if (latest == all.end())
    throw FileError(wanted.empty() ? "the group lists no transfer"
                                   : fmt::format("the group lists no transfer with the id or name "
                                                 "'{}': see `canopy file status`",
                                                 wanted));
  const auto installed = find_delivered(all, latest->names_hash(), {});
  const auto before =
      installed ? find_delivered(all, latest->names_hash(), &*installed) : std::nullopt;
  // After a failed transfer, one user wants the installed version and another the one before it.
  const bool repeats_activation = before && before->content_hash() == latest->content_hash();
  if (installed && latest->stage() < Offer::DELIVERED && !repeats_activation)
    throw FileError(fmt::format(
        "the latest transfer of '{}' has not been delivered, so give a version: {} was the last "
        "to be installed{}",
        latest->label(), transfer_id(*installed),
        before ? fmt::format(", and {} came before it", transfer_id(*before)) : ""));
  if (!before)
    throw FileError(fmt::format("the group lists no earlier version of '{}'", latest->label()));
  return *before;
}

// Going back must remove what the installed version has replaced things with, and must leave alone
// what that version excludes. Returns the version with those options added.
std::shared_ptr<const Manifest> with_options_of(const TreeOptions& installed,
                                                std::shared_ptr<const Manifest> version) {
  const Listing& listing = version->listing();
  TreeOptions options = listing.options;
  options.replace |= installed.replace;
  for (const std::string& pattern : installed.excluded)
    if (std::ranges::count(options.excluded, pattern) == 0) options.excluded.push_back(pattern);
  std::string encoded = Listing::encode(options);
  if (encoded == Listing::encode(listing.options)) return version;
  std::string hashes;
  Offer offer = version->offer();
  queue::ByteReader in(version->bytes().substr(Listing::encode(listing.options).size()));
  for (std::size_t i = 0, skipped_end = 0; i < listing.entries.size(); ++i) {
    const Entry& entry = listing.entries[i];
    const auto listed = parse_as<ListedEntry>(in.text());
    if (i >= skipped_end && entry.parent != Entry::top &&
        is_excluded(installed.excluded, listing.path(i), entry.is_directory()))
      skipped_end = entry.end;
    if (i < skipped_end || !listed) {
      offer.set_bytes(offer.bytes() - entry.size);
      continue;
    }
    Listing::append(encoded, *listed);
    for (std::uint64_t block = entry.first_block; block < entry.end_block; ++block)
      hashes += view_of(version->hash(block));
  }
  offer.set_listing_bytes(encoded.size());
  offer.set_blocks(hashes.size() / sizeof(Sha256));
  return std::make_shared<Manifest>(std::move(offer), encoded + hashes);
}

Problem about_group(const Env& env, const Problem& problem) {
  return {problem.code, env.here.group + ": " + problem.text};
}

FileTransfer with_outcome(FileTransfer transfer, const std::optional<Problem>& outcome) {
  if (outcome) transfer.state = *outcome ? TransferState::failed : TransferState::complete;
  if (outcome) transfer.problem = outcome->text;
  return transfer;
}

}  // namespace

Activation::Activation(Env& env, ActivateFilesOptions options)
    : env_(env), options_(std::move(options)), named_(std::in_place, env, lookup_time_max) {}

void Activation::tick() {
  if (outcome_) return;
  if (sender_) {
    sender_->tick();
    outcome_ = sender_->outcome();
  } else if (version_) {
    version_->tick();
    if (installed_) installed_->tick();
    if (!version_->result() || (installed_ && !installed_->result())) return;
    if (*version_->result()) return stop(*version_->result());
    // If no receiver has the latest version, there is nothing of it to undo.
    const bool is_known = installed_ && !*installed_->result();
    Content content;
    if (const Problem problem = attempt([&] {
          content.version =
              with_options_of(is_known ? installed_->manifest()->listing().options : TreeOptions(),
                              version_->manifest());
        }))
      return stop(problem);
    sender_.emplace(env_, std::move(content),
                    SendFilesOptions{.paths = {},
                                     .require = options_.require,
                                     .on_progress = options_.on_progress,
                                     .wait_for_commands = options_.wait_for_commands});
  } else if (const auto read = named_->result()) {
    if (*read) return stop(about_group(env_, *read));
    const Problem problem = attempt([this] {
      const Catalog& catalog = named_->catalog;
      const Offer wanted = choose_version(catalog, options_.version);
      version_.emplace(env_, catalog, wanted, keeper_patience);
      const auto installed = find_delivered(all_versions(catalog), wanted.names_hash(), nullptr);
      if (installed && !installed->content_hash().empty())
        installed_.emplace(env_, catalog, *installed, keeper_patience);
    });
    named_.reset();
    if (problem) stop(problem);
  }
}

void Activation::stop(const Problem& reason) {
  sender_ ? sender_->stop(reason) : Job::stop(reason);
}

std::vector<FileTransfer> Activation::transfers() const {
  return sender_ ? sender_->transfers() : std::vector{with_outcome({}, outcome_)};
}

Withdrawal::Withdrawal(Env& env, WithdrawFilesOptions options)
    : env_(env), options_(std::move(options)), named_(env, lookup_time_max) {}

void Withdrawal::tick() {
  const auto read = named_.result();
  if (outcome_ || !withdrawn_.empty() || !read) return;
  if (*read) return stop(about_group(env_, *read));
  for (Offer offer : all_versions(named_.catalog)) {
    const bool is_listed = named_.catalog.find(transfer_id(offer)) != nullptr;
    if (transfer_id(offer) != options_.transfer &&
        !(is_listed && offer.label() == options_.transfer))
      continue;
    offer.set_stage(Offer::WITHDRAWN);
    named_.catalog.merge(offer);
    withdrawn_.push_back(describe(offer));
  }
  if (withdrawn_.empty())
    return stop({errc::unavailable, fmt::format("the group lists no transfer with the id or name "
                                                "'{}': see `canopy file status`",
                                                options_.transfer)});
  env_.publish(env_.here.group,
               Buffer::copy_of(named_.catalog.announcement({}, env_.here.payload_bytes_max)), false,
               lifetime_.guard([this](const Problem& problem, std::uint64_t) {
                 stop(problem ? about_group(env_, problem) : problem);
               }));
}

std::vector<FileTransfer> Withdrawal::transfers() const {
  std::vector<FileTransfer> all = withdrawn_.empty() ? std::vector<FileTransfer>(1) : withdrawn_;
  for (FileTransfer& each : all) each = with_outcome(std::move(each), outcome_);
  return all;
}

}  // namespace canopy::files
