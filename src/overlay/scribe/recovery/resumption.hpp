// One subscriber's way through a group's Replay, from its cursor to the live messages.
//
// The subscriber gets each stream in order and without repeats. The streams are merged by the ages
// of their messages, because a publisher that has moved to another peer has two of them. Those of
// an ordered group are merged by their positions.
// No I/O. Not thread-safe.
#pragma once

#include <memory>

#include "overlay/scribe/common/config.hpp"
#include "overlay/scribe/recovery/replay.hpp"
#include "overlay/wire/cursor.hpp"

namespace canopy::scribe::recovery {

// A cursor, and its times on this node's clock.
struct Absence {
  wire::Cursor cursor;
  MonoTime subscribed_at;
  MonoTime current_at;
  MonoTime resumed_at;
};

class Resumption {
 public:
  // Whether the root's list of publishers has all that the subscriber may have missed.
  enum class Coverage : std::uint8_t { awaited, complete, incomplete };
  enum class Verdict : std::uint8_t { deliver, drop, hold };
  enum class Order : std::uint8_t {
    of_publishers,
    of_group,        // a message without a position counts as lost
    since_creation,  // the group has become ordered, so such a message comes first
  };

  struct Terms {
    std::shared_ptr<const Absence> absence;
    std::uint64_t survey = 0;  // only the answer to this one or a later one counts
    // Messages up to then were published under another access list, or to a deleted group.
    MonoTime sealed_at = MonoTime::min();
    // Otherwise the group may have been founded during the absence.
    bool has_existed = true;
    Order order = Order::of_publishers;
    // Messages from before then that the cursor lacks have come another way, so they are no loss.
    MonoTime complete_until = MonoTime::min();
  };

  // The subscriber's next messages, or a loss of `count` of them. A count of 0 is unknown.
  struct Step {
    std::optional<wire::Multicast> message;
    std::uint64_t count = 0;
    std::uint64_t stream = 0;  // as in wire::CursorMark
    std::uint64_t index = 0;
  };

  Resumption(const Config& config, Terms terms, MonoTime now)
      : config_(config), terms_(std::move(terms)), began_at_(now) {}

  // Judges a live batch. One that is to be held must be added to the Replay.
  Verdict judge(const wire::Multicast& live);
  void on_survey(const SurveyReply& reply, MonoTime now);
  // Nothing if the subscriber has caught up, or has to wait for a fetch or the survey.
  std::optional<Step> next(Replay& replay, MonoTime now);

  bool is_catching_up() const noexcept { return caught_up_at_ == never; }
  MonoTime caught_up_at() const noexcept { return caught_up_at_; }
  Coverage coverage() const noexcept { return coverage_; }
  // The messages that it has been given or told of.
  std::uint64_t accounted() const noexcept { return accounted_; }
  bool ends_in_loss() const noexcept { return ends_in_loss_; }

 private:
  struct Place {
    std::uint64_t index = 0;  // everything up to it is done with
    bool started = false;     // otherwise the next messages may be older than the subscription
  };
  using PartEntry = std::pair<const std::uint64_t, Replay::Part>;

  Place& place_in(const StreamId& stream);
  const PartEntry* next_part(const Replay::Stream& stream, Place& place) const;
  bool is_lost(const Replay::Part& part) const;
  bool precedes(const Replay::Part& part, const Replay::Part& other) const;
  Step take(const Replay::Stream& stream, Place& place, const PartEntry& entry);
  bool covers_absence(const Publishers& publishers, MonoTime now) const;

  const Config& config_;
  const Terms terms_;
  const MonoTime began_at_;
  std::map<StreamId, Place> places_;
  Coverage coverage_ = Coverage::awaited;
  MonoTime caught_up_at_ = never;
  std::uint64_t accounted_ = 0;
  bool ends_in_loss_ = false;
};

}  // namespace canopy::scribe::recovery
