#include "files/catalog_watch.hpp"

namespace canopy::files {
namespace {

constexpr std::size_t held_announcements_max = 64;
constexpr Duration restriction_retry = std::chrono::seconds(1);
// How soon an idle member of an open group learns of a new list.
constexpr Duration restriction_interval = std::chrono::seconds(15);

}  // namespace

CatalogWatch::CatalogWatch(Env& env, Handlers handlers, bool restricted, bool needs_majority)
    : env_(env), handlers_(std::move(handlers)), restricted_(restricted) {
  const auto on_message = [this](const Buffer& payload, const Respond&) {
    admit(payload);
    return false;
  };
  named_.emplace(env_, Interest{env_.here.group, on_message, 0, true, needs_majority},
                 handlers_.on_state);
}

void CatalogWatch::tick() {
  if (named_) named_->tick();
  if (joined() && env_.now() >= ask_at_) ask();
}

void CatalogWatch::admit(const Buffer& payload) {
  if (restricted_) held_.push_back(payload);
  if (held_.size() > held_announcements_max) held_.pop_front();
  ask();
  if (!restricted_) handlers_.accept(payload.view());
}

// An answer covers only the announcements that came before the question.
void CatalogWatch::ask() {
  if (std::exchange(asking_, true)) return;
  env_.ask_restriction(lifetime_.guard(
      [this, held = std::exchange(held_, {})](const Problem& problem, const Restriction& answer) {
        asking_ = false;
        if (named_) on_answer(problem, answer, held);
        if (named_ && !held_.empty()) ask();
      }));
}

void CatalogWatch::on_answer(const Problem& problem, const Restriction& answer,
                             const std::deque<Buffer>& held) {
  if (!problem && answer.created) {
    if (std::exchange(restricted_, answer.restricted) != answer.restricted && handlers_.remember)
      handlers_.remember(restricted_);
    ask_at_ = restricted_ ? never : env_.now() + restriction_interval;
    if (std::exchange(has_skipped_, false)) {
      held_.clear();
      return named_->rejoin();
    }
    for (const Buffer& payload : held) handlers_.accept(payload.view());
    return;
  }
  has_skipped_ = restricted_;
  ask_at_ = env_.now() + (restricted_ ? restriction_retry : restriction_interval);
  const bool is_gone = !problem || problem.code == errc::no_such_group;
  if (!restricted_ || !handlers_.refuse || !(is_gone || problem.is_final())) return;
  for (const Buffer& payload : held.empty() ? std::deque{Buffer()} : held)
    handlers_.refuse(payload.view(),
                     is_gone ? "the group has lost its access list, so anyone could have sent "
                               "this: run `canopy create` again, with --allow-publish"
                             : "the group's access list cannot be checked: " + problem.text);
}

}  // namespace canopy::files
