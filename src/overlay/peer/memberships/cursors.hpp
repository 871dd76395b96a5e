// Serves the subscribers that reconnect. It marks their events, so that they can keep a cursor, and
// replays from the publishers' memory what they have missed since that cursor
// (../../scribe/recovery/README.md). On the overlay's thread.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <span>

#include "overlay/peer/memberships/last_finder.hpp"
#include "overlay/peer/memberships/subscriber_flow.hpp"

namespace canopy::node {

class Cursors {
 public:
  // A subscriber's cursor is at most this much older than its last contact with its peer.
  static constexpr Duration idle_mark_interval = std::chrono::seconds(20);
  // The subscriber has caught up in a group that has become durable, and goes on in its log.
  using ReadLog = std::function<void(const JoinedGroup&, Follower&)>;

  Cursors(JoinedGroups& groups, scribe::Scribe& scribe, delivery::Parts& interest, peer::Host& host,
          MessageDecoder& decoder, SubscriberFlow& flow, LastFinder& last, ReadLog read_log)
      : groups_(groups),
        scribe_(scribe),
        interest_(interest),
        host_(host),
        decoder_(decoder),
        flow_(flow),
        last_(last),
        read_log_(std::move(read_log)) {}

  // Sets a new subscription's first mark. Returns whether it continues from a cursor, in which case
  // Follower::resuming is set.
  bool begin(const Id& id, Follower& follower, bool can_resume);
  // A subscription has ended. Returns whether its subscriber is expected to return.
  bool note_end(const Follower& follower);
  // This node has left the group.
  void forget(const Id& id) { resumers_.erase(id); }

  // --- Live messages ---
  wire::CursorMark mark_now(bool is_current) const;
  wire::CursorMark mark_of(const wire::Multicast& multicast) const;
  bool admits(Follower& follower, const wire::Multicast& multicast);
  // Gives a pattern's subscriptions a live batch, unless they have had it or must get others first.
  void pass_to_pattern(std::span<Follower> followers, const delivery::Recipient& recipient,
                       const wire::Multicast& multicast);
  std::uint64_t size_of_loss(Follower& follower, std::uint64_t count);

  // Moves the cursors past messages whose loss has been reported, so that a resume does not report
  // them again.
  void pass_over(const Id& id, const scribe::recovery::Mark& end);

  // --- Catching up ---
  void surveyed(const Id& id, const scribe::recovery::SurveyReply& reply);
  void fetched(const Id& id, const scribe::recovery::Page& page, MonoTime made_at);
  void review(const Id& id);

  // Whether some subscriber has lately kept a cursor.
  bool are_in_use() const noexcept { return sends_idle_marks_; }
  // When one last ended that may fetch this peer's messages from another peer.
  MonoTime interrupted_at() const noexcept { return interrupted_at_; }

 private:
  using State = Follower::State;
  // What the resuming subscribers of one group share.
  struct Resumers {
    explicit Resumers(std::size_t& bytes) : replay(bytes) {}

    scribe::recovery::Replay replay;
    MonoTime review_at = never;
    MonoTime survey_at = MonoTime::min();
    std::optional<std::pair<wire::MessageId, std::uint64_t>> held;  // The latest live batch.
  };

  void send_idle_marks();
  bool has_own_replay(const Id& id, const Follower& follower) const;
  void review_by(const Id& id, Resumers& resumers, MonoTime time);
  MonoTime replay_to(const Id& id, JoinedGroup& group, Follower& follower);
  void give_replayed(JoinedGroup& group, Follower& follower,
                     scribe::recovery::Resumption::Step step);
  void give_to_pattern(Follower& follower, const Run& run, std::optional<std::uint64_t> lost,
                       const wire::CursorMark& mark);
  void warn_if_uncountable(Follower& follower);
  void finish_replay(const Id& id, Follower& follower);

  JoinedGroups& groups_;
  scribe::Scribe& scribe_;
  delivery::Parts& interest_;
  peer::Host& host_;
  MessageDecoder& decoder_;
  SubscriberFlow& flow_;
  LastFinder& last_;
  ReadLog read_log_;

  std::size_t replay_bytes_ = 0;  // The sum over `resumers_`.
  std::map<Id, Resumers> resumers_;
  std::uint64_t surveys_ = 0;
  MonoTime interrupted_at_ = MonoTime::min();
  bool sends_idle_marks_ = false;
  bool is_cut_off_ = false;  // From most of the cluster, at the latest idle marks.
};

}  // namespace canopy::node
