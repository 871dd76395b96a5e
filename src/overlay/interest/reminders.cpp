#include "overlay/interest/reminders.hpp"

#include <algorithm>

namespace canopy::interest {
namespace {

constexpr std::size_t ended_filters_max = 64;
constexpr unsigned quick_reminders = 4;
// With shared rounds, the ended filters are listed at most once in this many heartbeats. An
// overloaded ring confirms nothing, and the lists of all owners would add to its load.
constexpr int ended_pause = 20;

}  // namespace

void Reminders::note_ended(const wire::GroupName& text, MonoTime now) {
  std::erase_if(ended_, [&](const auto& ended) { return ended.first == text; });
  if (ended_.size() == ended_filters_max) ended_.pop_front();
  ended_.emplace_back(text, now);
}

void Reminders::note_given_up(std::uint64_t version, MonoTime sent_at, MonoTime now,
                              Duration heartbeat) {
  quick_left_ = quick_reminders;
  unconfirmed_ = std::max(unconfirmed_, std::pair(version, sent_at));
  given_up_[version] = std::max(now, sent_at + age_error_max);
  while (given_up_.begin()->second < now - doubt_lifetime * heartbeat)
    given_up_.erase(given_up_.begin());
}

bool Reminders::is_loss(std::uint64_t version, MonoTime published_at) const {
  const auto found = given_up_.find(version);
  return found != given_up_.end() && published_at >= found->second;
}

void Reminders::ask_for_doubts() noexcept {
  asks_doubts_ = true;
  quick_left_ = quick_reminders;
}

MonoTime Reminders::write(pb::Update& reminder, MonoTime now, Duration heartbeat,
                          bool shares_rounds) {
  if (quick_left_ != 0) tells_ended_ = true;
  const MonoTime ended_due =
      shares_rounds && !ended_.empty() ? told_ended_at_ + ended_pause * heartbeat : now;
  if (tells_ended_ && now >= ended_due) {
    tells_ended_ = false;
    told_ended_at_ = now;
    for (const auto& [text, at] : ended_) {
      pb::Filter& entry = *reminder.add_ended();
      write_filter({text}, entry);
      entry.set_age_ms(age_ms(at, now));
    }
  }
  if (quick_left_ != 0) {
    reminder.set_unconfirmed(unconfirmed_.first);
    reminder.set_first_unconfirmed(given_up_.begin()->first);
    reminder.set_unconfirmed_age_ms(age_ms(unconfirmed_.second, now));
    reminder.set_wants_suspicions(shares_rounds && !asks_doubts_);
  }
  return ended_due;
}

void Reminders::note_sent(MonoTime now, MonoTime ended_due, Duration quick_interval) {
  sent_at_ = now;
  due_ = tells_ended_ ? ended_due : never;
  if (quick_left_ != 0) --quick_left_;
  if (quick_left_ != 0) {
    schedule_by(now + quick_interval);
  } else {
    asks_doubts_ = false;
  }
}

}  // namespace canopy::interest
