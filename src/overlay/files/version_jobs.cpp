#include "overlay/files/version_jobs.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace canopy::files {
namespace {

constexpr Duration lookup_time_max = std::chrono::seconds(10);
constexpr Duration keeper_patience = std::chrono::seconds(3);

// If the latest transfer has reached no host, the version before it is the installed one.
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
  const auto before = std::find_if(std::next(latest), all.end(), [&](const Offer& each) {
    return each.names_hash() == latest->names_hash() && each.stage() == Offer::DELIVERED &&
           !each.content_hash().empty() &&
           (latest->stage() < Offer::DELIVERED || each.content_hash() != latest->content_hash());
  });
  if (before == all.end())
    throw FileError(fmt::format("the group lists no earlier version of '{}'", latest->label()));
  return *before;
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
    if (!version_->result()) return;
    if (*version_->result()) return stop(*version_->result());
    sender_.emplace(env_, Content{.version = version_->manifest()},
                    SendFilesOptions{.paths = {},
                                     .require = options_.require,
                                     .on_progress = options_.on_progress,
                                     .wait_for_commands = options_.wait_for_commands});
  } else if (const auto read = named_->result()) {
    if (*read) return stop(about_group(env_, *read));
    const Problem problem = attempt([this] {
      const Catalog& catalog = named_->catalog;
      version_.emplace(env_, catalog, choose_version(catalog, options_.version), keeper_patience);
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
  if (outcome_ || withdrawn_ || !read) return;
  if (*read) return stop(about_group(env_, *read));
  for (Offer offer : all_versions(named_.catalog)) {
    const bool is_listed = named_.catalog.find(transfer_id(offer)) != nullptr;
    if (transfer_id(offer) != options_.transfer &&
        !(is_listed && offer.label() == options_.transfer))
      continue;
    offer.set_stage(Offer::WITHDRAWN);
    named_.catalog.merge(offer);
    if (!withdrawn_) withdrawn_ = describe(offer);
  }
  if (!withdrawn_)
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
  return {with_outcome(withdrawn_.value_or(FileTransfer()), outcome_)};
}

}  // namespace canopy::files
