#include "overlay/scribe/flow/admission.hpp"

#include <algorithm>

#include "base/find.hpp"
#include "base/lazy.hpp"
#include "overlay/scribe/common/time_left.hpp"
#include "overlay/scribe/flow/flow_control.hpp"

namespace canopy::scribe {
namespace {

constexpr std::size_t refusals_max = 65'536;

}  // namespace

std::vector<Id> Admission::groups() const { return {waiting_.begin(), waiting_.end()}; }

std::uint32_t Admission::publisher_window() const noexcept {
  const std::size_t share = config_.held_bytes_max / 2 / (sources_ + 1);
  return static_cast<std::uint32_t>(std::clamp<std::size_t>(share, 1, config_.window_max));
}

const Admission::Source* Admission::find(const Id& group, PeerRef publisher) const {
  const auto turns = groups_.find(group);
  if (turns == groups_.end()) return nullptr;
  return find_mapped(turns->second.sources, publisher);
}

bool Admission::would_overtake(const wire::Publish& publish) const {
  return publish.after < publish.id.sequence && refused_ &&
         refused_->contains({publish.id.publisher, publish.id.incarnation, publish.after});
}

bool Admission::follows_refusal(const wire::Publish& publish) const {
  return refused_ && (refused_->contains(publish.id) || would_overtake(publish));
}

bool Admission::hold(const wire::Publish& publish, MonoTime now) {
  if (now >= refused_at_ + config_.request_timeout) refused_.reset();
  const Source* known = find(publish.group, publish.origin);
  const bool repeated = known && known->held.contains(publish.id.sequence);
  // A single publish is held even if it exceeds the limit.
  const bool full = !empty() && bytes_ + credit_cost(publish) > config_.held_bytes_max;
  if (!repeated && (full || would_overtake(publish))) {
    if (known) groups_.at(publish.group).sources.at(publish.origin).overflow = true;
    if (full) refused_at_ = now;
    std::set<wire::MessageId>& refused = get_or_make(refused_);
    if (refused.size() < refusals_max) refused.insert(publish.id);
    return false;
  }
  if (refused_) refused_->erase(publish.id);
  Turns& turns = groups_[publish.group];
  if (turns.sources.empty()) turns.place = waiting_.insert(waiting_.end(), publish.group);
  Source& source = turns.sources[publish.origin];
  if (!known) {
    ++sources_;
    source.due = turns.clock + credit_cost(publish);
  }
  const auto [entry, added] = source.held.try_emplace(publish.id.sequence, Held{publish, now});
  if (added) {
    bytes_ += credit_cost(publish);
  } else if (publish.count == entry->second.publish.count) {
    // The retry is more recent. For example, its predecessor may have failed in the meantime.
    entry->second.publish.after = publish.after;
    entry->second.publish.acked = publish.acked;
  }
  return true;
}

const wire::Publish& Admission::peek(const Id& group) const {
  const auto next = std::ranges::min_element(groups_.at(group).sources, {},
                                             [](const auto& source) { return source.second.due; });
  return next->second.held.begin()->second.publish;
}

wire::Publish Admission::take(const Id& group, MonoTime now) {
  return take(group, peek(group).origin, now);
}

wire::Publish Admission::take(const Id& group, PeerRef publisher, MonoTime now) {
  Turns& turns = groups_.at(group);
  Source& source = turns.sources.at(publisher);
  Held held = std::move(source.held.extract(source.held.begin()).mapped());
  wire::Publish& publish = held.publish;
  // After a long wait, the log gateway may drop the body before it is needed.
  if (now - held.since > KeptBodies::wait_max) publish.holder = 0;
  publish.reply_within_ms = left_after(publish.reply_within_ms, now - held.since);
  // The latest notice has restarted the publisher's timeout. The result must not be 0, which would
  // mean that there is none.
  if (publish.within_ms != 0) {
    publish.within_ms =
        std::max(1U, left_after(publish.within_ms, now - std::max(held.since, source.notified)));
  }
  bytes_ -= credit_cost(publish);
  turns.clock = source.due;
  waiting_.splice(waiting_.end(), waiting_, turns.place);
  if (source.held.empty()) {
    --sources_;
    turns.sources.erase(publisher);
    if (turns.sources.empty()) {
      waiting_.pop_back();
      groups_.erase(publish.group);
    }
  } else {
    source.due += credit_cost(source.held.begin()->second.publish);
  }
  return std::move(publish);
}

std::vector<wire::Publish> Admission::take_all(const Id& group, PeerRef publisher, MonoTime now) {
  std::vector<wire::Publish> all;
  while (find(group, publisher)) all.push_back(take(group, publisher, now));
  return all;
}

std::vector<Admission::Notice> Admission::notices(MonoTime now) {
  std::vector<Notice> all;
  for (auto& [group, turns] : groups_) {
    for (auto& [publisher, source] : turns.sources) {
      const std::uint64_t first = source.held.begin()->first;
      source.notified = now;
      all.push_back({publisher, {group, first, source.overflow}});
    }
  }
  return all;
}

void Admission::clear() {
  groups_.clear();
  waiting_.clear();
  sources_ = 0;
  bytes_ = 0;
}

}  // namespace canopy::scribe
