#include "files/commands/loss_query.hpp"

#include "files/cipher.hpp"
#include "files/losses.hpp"
#include "files/path_set.hpp"

namespace canopy::files {
namespace {

constexpr Duration loss_search_time_max = std::chrono::minutes(10);
constexpr Duration loss_poll_interval = std::chrono::milliseconds(100);
// A receiver may have missed a part, or not yet have had the secret.
constexpr int question_rounds_max = 3;
constexpr Duration question_round_pause = std::chrono::milliseconds(500);
// For the longest pattern, the other fields and the encryption.
constexpr std::size_t question_reserve_bytes = 1536;

}  // namespace

LossQuery::LossQuery(Env& env, const CatalogQuery& named, const Manifest& manifest)
    : env_(env), ends_at_(env.now() + loss_search_time_max) {
  if (const Problem problem = named.result().value_or(Problem())) {
    end(problem);
    return;
  }
  inquiry_.set_nonce(env_.random_bytes(8));
  make_parts(manifest);
  if (named.catalog.offers().empty()) {
    announce_secret(named.catalog);
    return;
  }
  const Offer& newest = named.catalog.offers().front();
  inquiry_.set_secret_of(transfer_id(newest));
  secret_ = loss_secret(newest.secret());
  ask();
}

void LossQuery::make_parts(const Manifest& manifest) {
  const Listing& listing = manifest.listing();
  PathSet paths;
  paths.add_tree(listing, {}, [&](PathSet& set, std::size_t file, PathHash hash) {
    const Entry& entry = listing.entries[file];
    hash = extend_hash(hash, entry.size, entry.mode,
                       listing.options.times ? &entry.modified : nullptr);
    set.add(hash, PathSet::Fact::detail);
    for (std::uint64_t block = entry.first_block; block < entry.end_block; ++block)
      hash = extend_hash(hash, view_of(manifest.hash(block)));
    set.add(hash, PathSet::Fact::detail);
  });
  const std::size_t room =
      std::min(env_.here.payload_bytes_max, block_bytes_max) - question_reserve_bytes;
  std::size_t used = room;
  const auto part_for = [&](std::size_t bytes) -> LossQuestion& {
    if (used >= room) {
      parts_.emplace_back().set_id(inquiry_.nonce());
      parts_.back().set_part(parts_.size() - 1);
      used = 0;
    }
    used += bytes;
    return parts_.back();
  };
  for (const std::string& name : listing.names()) part_for(name.size() + 3).add_names(name);
  for (const std::string& pattern : listing.options.excluded)
    part_for(pattern.size() + 3).add_patterns(pattern);
  for (const std::uint64_t fact : paths.values()) part_for(sizeof fact).add_facts(fact);
  // The last part is repeated until all have answered, so it is small.
  used = room;
  LossQuestion& last = part_for(0);
  last.set_is_last(true);
  last.set_merges(!listing.options.replace);
  last.set_times(listing.options.times);
  last.set_block_bytes(listing.block_bytes);
}

void LossQuery::announce_secret(const Catalog& catalog) {
  Announcement addition;
  addition.set_question_secret(env_.random_bytes(secret_bytes));
  secret_ = loss_secret(addition.question_secret());
  // Concatenated messages merge.
  const std::string message = catalog.announcement({}) + addition.SerializeAsString();
  env_.publish(env_.here.group, Buffer::copy_of(message), false,
               lifetime_.guard([this](const Problem& problem, std::uint64_t) {
                 problem ? end(problem) : ask();
               }));
}

void LossQuery::tick() {
  if (env_.now() >= ask_at_) ask();
}

void LossQuery::ask() {
  ask_at_ = never;
  inquiry_.set_encrypted_question(
      encrypt_text(env_, secret_, parts_[next_part_].SerializeAsString()));
  env_.request(status_group(env_.here), Buffer::copy_of(inquiry_.SerializeAsString()), true,
               lifetime_.guard(std::bind_front(&LossQuery::on_replies, this)));
}

void LossQuery::on_replies(const Problem& problem, const std::vector<Buffer>& replies) {
  receivers_.clear();
  bool is_searching = false;
  bool lacks_answer = false;
  for (const Buffer& bytes : replies) {
    const Inventory reply = parse_as<Inventory>(bytes.view()).value_or(Inventory());
    ReceiverStatus status{reply.host(), TransferState::waiting, 0, {}, reply.machine()};
    if (const auto losses =
            decrypt_as<Losses>(secret_, Buffer::copy_of(reply.encrypted_losses()))) {
      put_losses(status, *losses);
      status.problem = losses->problem();
    } else {
      (reply.checking() ? is_searching : lacks_answer) = true;
      status.problem = reply.checking()
                           ? "it has not finished searching its files"
                           : "it has not understood the question, and may need an upgrade";
    }
    receivers_.push_back(std::move(status));
  }
  std::ranges::stable_sort(receivers_, {}, &ReceiverStatus::host);
  if (replies.empty() || env_.now() >= ends_at_) return end(problem);
  if (next_part_ + 1 < parts_.size()) {
    ++next_part_;
    ask();
  } else if (is_searching) {
    ask_at_ = env_.now() + loss_poll_interval;
  } else if (lacks_answer && rounds_ < question_rounds_max) {
    ++rounds_;
    next_part_ = 0;
    ask_at_ = env_.now() + question_round_pause;
  } else {
    end(problem);
  }
}

void LossQuery::end(const Problem& problem) {
  has_ended_ = true;
  if (problem.code != errc::no_member && problem.code != errc::no_such_group) problem_ = problem;
}

void LossQuery::describe(FileTransfer& transfer) const {
  transfer.receivers = receivers_;
  if (problem_)
    transfer.warnings.push_back("not all hosts have said what they would lose: " +
                                (problem_.text.empty() ? "an answer is missing" : problem_.text));
}

}  // namespace canopy::files
