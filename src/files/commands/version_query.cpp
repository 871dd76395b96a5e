#include "files/commands/version_query.hpp"

#include <algorithm>

#include "files/parcels.hpp"

namespace canopy::files {
namespace {

constexpr std::size_t asked_versions_max = 8;
constexpr Duration version_retry = std::chrono::milliseconds(100);
// A request without a reply is repeated after this time, and then ever more rarely.
constexpr Duration version_repeat = std::chrono::seconds(1);
constexpr int version_requests_max = 6;

}  // namespace

VersionQuery::VersionQuery(Env& env, std::span<const Offer> versions, Offer wanted,
                           Duration patience)
    : env_(env),
      wanted_(std::move(wanted)),
      patience_(patience),
      gives_up_at_(env.now() + patience) {
  const std::vector<std::string> tags = tags_of(wanted_);
  for (const Offer& offer : versions)
    if (held_.size() < asked_versions_max && stands(offer) && is_newer(offer, wanted_) &&
        std::ranges::any_of(tags, [&](const std::string& tag) { return has_tag(offer, tag); }))
      held_.push_back(offer);
  held_.push_back(wanted_);
}

void VersionQuery::tick() {
  if (env_.now() >= ask_at_) ask();
}

void VersionQuery::ask() {
  if (requests_ == version_requests_max) return on_piece(std::nullopt);
  ask_at_ = env_.now() + ++requests_ * version_repeat;
  VersionFetch fetch;
  fetch.set_content_hash(wanted_.content_hash());
  fetch.set_offset(bytes_.size());
  const Offer& held = held_[failures_ % held_.size()];
  const std::string secret = version_secret(held);
  if (requests_ > 1) hung_.suspect();
  hung_.occupy(held);
  env_.request(repair_group(env_.here, held), encrypt(env_, secret, fetch), false,
               lifetime_.guard([this, secret, step = step_](const Problem& problem,
                                                            const std::vector<Buffer>& replies) {
                 if (step != step_ || problem.code == errc::timed_out) return;
                 on_piece(replies.empty() ? std::nullopt : decrypt_as<Piece>(secret, replies[0]));
               }));
}

void VersionQuery::on_piece(const std::optional<Piece>& piece) {
  ++step_;
  requests_ = 0;
  ask_at_ = never;
  if (!piece || piece->data().empty()) {
    if (++failures_ >= held_.size() && env_.now() >= gives_up_at_)
      result_ = {errc::unavailable, "no running receiver keeps version " + transfer_id(wanted_) +
                                        ": see `canopy file status`, and --keep of `receive`"};
    else
      ask_at_ = env_.now() + (failures_ % held_.size() == 0 ? version_retry : Duration());
    return;
  }
  gives_up_at_ = env_.now() + patience_;
  bytes_ += piece->data();
  if (bytes_.size() < wanted_.listing_bytes() + wanted_.blocks() * sizeof(Sha256)) return ask();
  result_ = attempt([this] {
    if (view_of(sha256(bytes_)) != wanted_.content_hash())
      throw FileError("a receiver has sent a damaged list of version " + transfer_id(wanted_));
    manifest_ = std::make_shared<Manifest>(wanted_, std::exchange(bytes_, {}));
  });
}

}  // namespace canopy::files
