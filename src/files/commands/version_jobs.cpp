#include "files/commands/version_jobs.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace canopy::files {
namespace {

constexpr Duration lookup_time_max = std::chrono::seconds(10);
constexpr Duration keeper_patience = std::chrono::seconds(3);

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
    const bool has_installed = installed_->advance();
    if (!version_->advance() || !has_installed) return;
    Content content;
    if (const Problem problem = attempt([&] { content = this->content(); })) return stop(problem);
    version_.reset();
    installed_.reset();
    sender_.emplace(env_, std::move(content),
                    SendFilesOptions{.paths = {},
                                     .require = options_.require,
                                     .on_progress = options_.on_progress,
                                     .wait_for_commands = options_.wait_for_commands,
                                     .discard_changes = options_.discard_changes});
  } else if (const auto read = named_->result()) {
    if (*read) return stop(about_group(env_, *read));
    const Problem problem = attempt([this] { look_up(); });
    named_.reset();
    if (problem) stop(problem);
  }
}

void Activation::look_up() {
  const std::vector<Offer> versions = all_versions(named_->catalog);
  rollback_ = choose_rollback(versions, options_.version);
  next_order_ = versions.front().order() + 1;
  version_.emplace(env_, versions, rollback_.trees, keeper_patience);
  TreeQuery::Orders latest = rollback_.trees;
  for (auto& [tag, order] : latest) order = next_order_;
  installed_.emplace(env_, versions, latest, keeper_patience);
}

Content Activation::content() {
  if (version_->problem()) throw FileError(version_->problem().text);
  const std::string id = transfer_id(rollback_.version);
  if (version_->newest() == nullptr || is_newer(rollback_.version, *version_->newest()))
    throw FileError("no running receiver keeps version " + id + ": see `canopy file status`");
  Trees trees = version_->trees();
  const bool is_fragment =
      version_->unknown_files() >= std::max<std::uint64_t>(2 * trees.files(), 1);
  // If no receiver has the latest version, there is nothing of it to undo.
  left_alone_ = trees.undo(installed_->trees(), next_order_);
  if (is_fragment && trees.has_replacement())
    throw FileError("version " + id +
                    " only added to a larger one, which no running receiver keeps");
  if (rollback_.order == before_first_transfer) trees.clear_directories();
  const auto manifest = trees.manifest(rollback_.version);
  return {nullptr, manifest, manifest->listing().block_bytes, rollback_.order};
}

void Activation::stop(const Problem& reason) {
  sender_ ? sender_->stop(reason) : Job::stop(reason);
}

std::vector<FileTransfer> Activation::transfers() const {
  auto all = sender_ ? sender_->transfers() : std::vector{with_outcome({}, outcome_)};
  if (!left_alone_.empty())
    all.front().warnings.push_back("excluded files such as '" + left_alone_ +
                                   "' are left to each host, and new hosts may lack them");
  return all;
}

Withdrawal::Withdrawal(Env& env, WithdrawFilesOptions options)
    : env_(env), options_(std::move(options)), named_(env, lookup_time_max) {}

void Withdrawal::tick() {
  const auto read = named_.result();
  if (outcome_ || !withdrawn_.empty() || !read) return;
  if (*read) return stop(about_group(env_, *read));
  const std::string tag = tag_of(options_.transfer);
  const Catalog before = named_.catalog;
  for (Offer offer : all_versions(before)) {
    const bool is_listed = before.find(transfer_id(offer)) != nullptr;
    FileTransfer transfer = describe(offer);
    if (transfer.id == options_.transfer ||
        (is_listed && (offer.label() == options_.transfer || joint_tag(offer) == tag))) {
      offer.set_stage(Offer::WITHDRAWN);
    } else if (is_listed && has_tag(offer, tag) && before.decides(offer, tag)) {
      *offer.mutable_withdrawn_tags() += tag;
      transfer.label = options_.transfer + ", of " + transfer.label;
    } else {
      continue;
    }
    named_.catalog.merge(offer);
    transfer.withdrawn = true;
    withdrawn_.push_back(std::move(transfer));
  }
  if (withdrawn_.empty())
    return stop({errc::unavailable, fmt::format("the group lists no transfer with the id or name "
                                                "'{}': see `canopy file status`",
                                                options_.transfer)});
  named_.catalog.trim(env_.here.payload_bytes_max);
  env_.publish(env_.here.group, Buffer::copy_of(named_.catalog.announcement({})),
               lifetime_.guard([this](const Problem& problem) {
                 stop(problem ? about_group(env_, problem) : problem);
               }));
}

std::vector<FileTransfer> Withdrawal::transfers() const {
  std::vector<FileTransfer> all = withdrawn_.empty() ? std::vector<FileTransfer>(1) : withdrawn_;
  for (FileTransfer& each : all) each = with_outcome(std::move(each), outcome_);
  return all;
}

}  // namespace canopy::files
