// The state machine of `canopy join`: which groups are still read, when the command stops,
// and with what result. Groups are numbered from 0. No I/O, and no clock.
#pragma once

#include <algorithm>
#include <bitset>
#include <cstdint>
#include <vector>

namespace canopy::tools {

class JoinState {
 public:
  enum class Group : std::uint8_t {
    active,    // it is subscribed, or will be again
    complete,  // it has passed the end of its replay
    failed,    // the reason has been reported
  };
  // Why the command stops early. Several can apply.
  enum class Stop : std::uint8_t { signal, timeout, loss, output_closed, closing };
  enum class Result : std::uint8_t {
    success,
    failure,     // which needs no further message
    not_joined,  // the timeout came before a group's first answer
    unfinished,  // the timeout came before the count, or the end of a replay
  };

  // A `count` of 0 is unlimited. With `has_end`, each group's replay has an end.
  JoinState(std::size_t groups, std::uint64_t count, bool has_end)
      : groups_(groups), joined_(groups), active_(groups), count_(count), has_end_(has_end) {}

  // Only the first call for a group has an effect.
  void end(std::size_t group, Group outcome) {
    if (!is_active(group)) return;
    groups_[group] = outcome;
    --active_;
  }
  void on_joined(std::size_t group) { joined_[group] = true; }
  void on_message() { ++received_; }
  // The command goes on, but does not end with success.
  void on_loss() { has_lost_ = true; }
  // A stop has left some of the received messages out of the output.
  void on_output_cut() { is_output_cut_ = true; }
  void stop(Stop reason) { stops_.set(static_cast<std::size_t>(reason)); }

  bool is(std::size_t group, Group state) const { return groups_[group] == state; }
  bool is_active(std::size_t group) const { return is(group, Group::active); }
  bool has_joined(std::size_t group) const { return joined_[group]; }
  bool is_joining(std::size_t group) const { return !joined_[group] && !is(group, Group::failed); }
  bool has_active() const { return active_ != 0; }
  bool has(Stop reason) const { return stops_.test(static_cast<std::size_t>(reason)); }
  std::uint64_t received() const { return received_; }
  bool has_enough() const { return count_ != 0 && received_ >= count_; }

  // Nobody can take over the jobs of an earlier connection, so a loss lets them finish.
  bool is_finished(bool has_earlier_jobs) const {
    return has(Stop::signal) || has(Stop::timeout) || has(Stop::output_closed) || has_enough() ||
           (has(Stop::loss) && !has_earlier_jobs);
  }
  // A reader that has gone away by itself may have failed, so nothing more is committed.
  bool may_commit() const { return !has(Stop::output_closed) || has(Stop::signal) || is_done(); }

  Result result() const {
    if (has(Stop::loss) || has_lost_) return Result::failure;
    bool joining = false;
    for (std::size_t group = 0; group < groups_.size(); ++group) joining |= is_joining(group);
    const bool endless = count_ == 0 && !has_end_;
    const bool is_whole =
        std::ranges::count(groups_, Group::failed) == 0 && (endless || !is_output_cut_);
    if (is_done() || (endless && !joining)) return is_whole ? Result::success : Result::failure;
    if (has(Stop::signal) || !has(Stop::timeout)) return Result::failure;
    if (joining) return Result::not_joined;
    return endless ? Result::failure : Result::unfinished;
  }

 private:
  bool is_done() const {
    return has_enough() || std::ranges::count(groups_, Group::complete) == std::ssize(groups_);
  }

  std::vector<Group> groups_;
  std::vector<bool> joined_;  // at least once
  std::size_t active_;
  std::uint64_t count_;
  bool has_end_;
  std::uint64_t received_ = 0;
  bool has_lost_ = false;
  bool is_output_cut_ = false;
  std::bitset<static_cast<std::size_t>(Stop::closing) + 1> stops_;
};

}  // namespace canopy::tools
