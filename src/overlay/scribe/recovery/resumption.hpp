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

// A subscriber's cursor, with its times converted to this node's clock.
struct Absence {
  wire::Cursor cursor;
  MonoTime subscribed_at;  // The subscriber is owed nothing from before this time.
  MonoTime current_at;     // When it last lacked nothing, as far as its peer knew.
};

class Resumption {
 public:
  // Whether the root's ledger lists every stream of which the subscriber may have missed messages.
  // It leaves `awaited` once, with the first final reply or after an outage's time without one.
  enum class Coverage : std::uint8_t { awaited, complete, incomplete };
  enum class Verdict : std::uint8_t { deliver, drop, hold };
  // How the streams are merged.
  enum class Order : std::uint8_t {
    of_publishers,   // Only each publisher's order counts.
    since_creation,  // The group has become ordered, so a message without a position comes first.
  };

  struct Terms {
    std::shared_ptr<const Absence> absence;
    // Only the reply to this survey or a later one settles the coverage.
    std::uint64_t survey = 0;
    // Messages up to then were published under another access list, or to a deleted group.
    MonoTime sealed_at = MonoTime::min();
    Order order = Order::of_publishers;
  };

  // The subscriber's next messages, or a loss of `count` of them. A count of 0 is unknown.
  struct Step {
    std::optional<wire::Multicast> message;
    std::uint64_t count = 0;
    // These two advance the subscriber's cursor, as in wire::CursorMark.
    std::uint64_t stream = 0;
    std::uint64_t index = 0;
  };

  Resumption(const Config& config, Terms terms, MonoTime now)
      : config_(config), terms_(std::move(terms)), began_at_(now) {}

  // Judges a live batch. One that is to be held must be added to the Replay.
  Verdict judge(const wire::Multicast& live);
  // If this node `is_cut_off`, a root with a better list may be on the other side.
  void on_survey(const SurveyReply& reply, MonoTime now, bool is_cut_off);
  // This node's member reports the losses from now on, so only repeats are left to be dropped.
  void leave_holes_to_member() noexcept { holes_ = Holes::left_to_member; }
  // Returns nothing if the subscriber has caught up, or has to wait for a fetch or the survey.
  std::optional<Step> next(Replay& replay, MonoTime now);

  bool is_catching_up() const noexcept { return caught_up_at_ == never; }
  MonoTime caught_up_at() const noexcept { return caught_up_at_; }
  Coverage coverage() const noexcept { return coverage_; }
  // Counts the messages that next() has returned or reported as lost.
  std::uint64_t accounted() const noexcept { return accounted_; }
  bool ends_in_loss() const noexcept { return ends_in_loss_; }

 private:
  enum class Holes : std::uint8_t { fetched, left_to_member };
  // How far the subscriber has got in one stream.
  struct Place {
    std::uint64_t index = 0;  // Every message up to this one is done with. It never decreases.
    // Every message after `index` is owed. Until then, the next ones may be older than the
    // subscription.
    bool started = false;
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
  Holes holes_ = Holes::fetched;
  MonoTime caught_up_at_ = never;
  std::uint64_t accounted_ = 0;
  bool ends_in_loss_ = false;
};

}  // namespace canopy::scribe::recovery
