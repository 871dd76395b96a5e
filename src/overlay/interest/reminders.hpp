// Decides when an owner sends a reminder, and what that says. A reminder is an update without
// changes, which shows that the owner is alive and which version it has.
//
// When the owner gives up waiting for a confirmation, it sends a few *quick* reminders that name
// the change, so that publishers can tell whether they have missed it. These also list the filters
// that the owner has removed. It sends nothing itself, and is not thread-safe.
#pragma once

#include <deque>
#include <map>

#include "overlay/interest/table.hpp"

namespace canopy::interest {

class Reminders {
 public:
  // The owner has removed an active filter with this text.
  void note_ended(const wire::GroupName& text, MonoTime now);
  // Makes a coming reminder list those filters.
  void include_ended() noexcept { tells_ended_ = true; }

  // The owner has stopped waiting for the change with this version. This starts quick reminders.
  void note_given_up(std::uint64_t version, MonoTime sent_at, MonoTime now, Duration heartbeat);
  bool has_given_up_since(MonoTime time) const {
    return !given_up_.empty() && given_up_.rbegin()->second >= time;
  }
  // Whether the owner had stopped waiting for this version when a peer published without it.
  bool is_loss(std::uint64_t version, MonoTime published_at) const;
  // is_loss() has been true for a suspicion. This starts quick reminders again, which now ask each
  // publisher to send its doubts to the owner.
  void ask_for_doubts() noexcept;

  MonoTime due() const noexcept { return due_; }
  void schedule_by(MonoTime time) noexcept { due_ = std::min(due_, time); }
  // Schedules a reminder now, or a heartbeat after the last one if that is later.
  void schedule_soon(MonoTime now, Duration heartbeat) noexcept {
    schedule_by(std::max(now, sent_at_ + heartbeat));
  }

  // Fills in a reminder. With `shares_rounds`, which is for a large ring, the ended filters are
  // listed only rarely, and publishers are first asked for suspicions. Returns the time from which
  // the ended filters may be listed, for note_sent().
  MonoTime write(pb::Update& reminder, MonoTime now, Duration heartbeat, bool shares_rounds);
  // Schedules the next reminder, if one is needed.
  void note_sent(MonoTime now, MonoTime ended_due, Duration quick_interval);

 private:
  MonoTime due_ = never;
  MonoTime sent_at_ = {};
  // The latest texts that the owner has removed, with the time of each removal.
  std::deque<std::pair<wire::GroupName, MonoTime>> ended_;
  MonoTime told_ended_at_ = {};
  bool tells_ended_ = false;
  bool asks_doubts_ = false;
  unsigned quick_left_ = 0;  // While this is not 0, `given_up_` is not empty.
  // The latest version that not all peers have confirmed, and when it was sent.
  std::pair<std::uint64_t, MonoTime> unconfirmed_;
  // The recent such versions, and when the wait for each ended.
  std::map<std::uint64_t, MonoTime> given_up_;
};

}  // namespace canopy::interest
