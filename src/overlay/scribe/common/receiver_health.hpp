// Judges whether a peer that this node sends to has stopped answering, or has a link that is too
// slow. Channels (overlay/channel/sender.hpp) and direct paths (../direct/sender.hpp) keep one
// ReceiverHealth for each peer, choose its limits, and act on its verdicts.
//
// Time is counted in the sender's ticks, so that a pause of this process is not blamed on the peer.
// A plain value without I/O or a clock. receiver_pace.hpp compares peers with each other instead.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include <canopy/flow.hpp>

#include "base/time.hpp"

namespace canopy::scribe {

class ReceiverHealth {
 public:
  static constexpr int ticks_per_heartbeat = 4;

  // Each stage includes the consequences of those before it. A peer may skip stages.
  enum class Stage : std::uint8_t {
    answering,  // Publishes wait for the peer's receipts.
    overdue,    // Publishes complete without its receipts, and the sender keeps its messages.
    silent,     // The sender works around it. A direct path ignores its window, and a channel gives
                // the jobs that may run twice to other members.
    down,       // The sender keeps nothing for it. A direct path removes the member instead.
  };

  // The number of ticks for which a peer may leave the sender without an answer.
  struct SilenceLimits {
    unsigned usual = 0;
    unsigned on_live_link = 0;  // This is longer, because answers can queue behind data.
  };

  // --- Silence ---

  bool is_overdue() const noexcept { return stage_ >= Stage::overdue; }
  bool is_silent() const noexcept { return stage_ >= Stage::silent; }
  bool is_down() const noexcept { return stage_ == Stage::down; }
  // Suspicion is an early sign of an outage. It is independent of being overdue: a peer may be
  // suspected while nothing is in flight, and overdue long before it is suspected.
  bool is_suspected() const noexcept { return suspected_; }
  unsigned quiet_ticks() const noexcept { return quiet_ticks_; }
  Duration quiet_time(Duration heartbeat) const noexcept {
    return time_of(quiet_ticks_, heartbeat);
  }

  // Whether the peer is to count as silent. `link_is_alive()` says whether any bytes still arrive
  // from it, and is called only if the verdict depends on that.
  bool is_quiet_for_too_long(const SilenceLimits& limits, const auto& link_is_alive) const {
    if (quiet_ticks_ <= limits.usual) return false;
    return quiet_ticks_ > limits.on_live_link || !link_is_alive();
  }

  // The sender calls this in each tick in which it expects an answer.
  void count_quiet_tick() noexcept { ++quiet_ticks_; }
  void suspect() noexcept { suspected_ = true; }
  // Does nothing if the peer is already in this stage or a later one.
  void worsen_to(Stage stage) noexcept { stage_ = std::max(stage_, stage); }

  // Any answer ends the silence. The peer stays overdue until it also makes progress.
  void note_answer() noexcept {
    quiet_ticks_ = 0;
    suspected_ = false;
    stage_ = std::min(stage_, Stage::overdue);
  }
  // The peer has sent a receipt that the sender was waiting for, or owes none. A silent peer must
  // answer first.
  void note_progress() noexcept {
    if (stage_ == Stage::overdue) stage_ = Stage::answering;
  }

  // --- The rate of a congested link ---
  //
  // A link is congested while much data is in flight on it, and only then does its rate show what
  // it can carry. In each tick, the sender either calls end_congestion(), or counts the tick and
  // applies one of the two rules below.

  // Whether the latest verdict was that the link is below FlowOptions' minimum rate.
  bool is_slow() const noexcept { return slow_; }
  unsigned congested_ticks() const noexcept { return congested_ticks_; }
  // The bytes that the next verdict will consider.
  std::uint64_t confirmed_bytes() const noexcept { return confirmed_bytes_; }

  void count_confirmed(std::uint64_t bytes) noexcept { confirmed_bytes_ += bytes; }
  void count_congested_tick() noexcept { ++congested_ticks_; }
  void end_congestion() noexcept {
    congested_ticks_ = 0;
    confirmed_bytes_ = 0;
    slow_ = false;
  }

  // The rule of channels, which drop messages for a slow link. The link is slow once it is a whole
  // period behind the minimum rate, and the count starts again whenever it has caught up. The
  // `largest` message that may be in transit counts as confirmed, because its receipt comes only
  // when all of it has arrived.
  void judge_average_rate(const FlowOptions& flow, Duration heartbeat,
                          std::size_t largest) noexcept {
    const auto periods = static_cast<std::size_t>(time_of(congested_ticks_, heartbeat) /
                                                  std::max<Duration>(flow.period, Duration(1)));
    if (confirmed_bytes_ >= std::max<std::size_t>(periods, 1) * flow.min_bytes) {
      end_congestion();
    } else {
      slow_ = confirmed_bytes_ + largest + flow.min_bytes <= periods * flow.min_bytes;
    }
  }

  // The rule of direct paths, which only return to the tree for a slow link. It judges each period
  // on its own. The first congested tick begins a period, and so does every `period_ticks`th after
  // it.
  bool begins_period(unsigned period_ticks) const noexcept {
    return (congested_ticks_ - 1) % std::max(period_ticks, 1U) == 0;
  }
  // The sender calls this when a period begins, with the bytes that have left for the link since
  // the previous call. A peer that has taken nothing, or has been quiet for more than
  // `quiet_ticks_max`, is not slow but about to be silent.
  void judge_past_period(const FlowOptions& flow, std::uint64_t sent_bytes,
                         unsigned quiet_ticks_max) noexcept {
    const std::uint64_t moved = std::max(confirmed_bytes_, sent_bytes);
    const bool has_whole_period = congested_ticks_ > 1;
    const bool has_stopped = moved == 0 || quiet_ticks_ > quiet_ticks_max;
    slow_ = has_whole_period && !has_stopped && moved < flow.min_bytes;
    confirmed_bytes_ = 0;
  }

 private:
  static Duration time_of(unsigned ticks, Duration heartbeat) noexcept {
    return ticks * heartbeat / ticks_per_heartbeat;
  }

  std::uint64_t confirmed_bytes_ = 0;
  unsigned quiet_ticks_ = 0;
  unsigned congested_ticks_ = 0;
  Stage stage_ = Stage::answering;
  bool suspected_ = false;
  bool slow_ = false;
};

}  // namespace canopy::scribe
