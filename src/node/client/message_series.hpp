// Publishes a long input to one group in its order, as fast as the group takes it.
//
// The messages are numbered from 1, and form a chain, so those after a refused one are refused too.
// If the refusal may pass, they are all sent again as a new chain once all have been answered. The
// client's Publisher resends what an outage has left unanswered. For the client's thread.
#pragma once

#include "node/client/client.hpp"
#include "node/client/series_window.hpp"

namespace canopy::client {

class MessageSeries : public std::enable_shared_from_this<MessageSeries> {
 public:
  struct Terms {
    Publication publication;  // `options.id` names the series, and a log stores each message once
    // Messages that are too much for the root are retried until it has taken none for this long.
    Duration refusal_time_max = {};
    // How long messages wait for subscribers that have gone. Unset: they fail at once.
    std::optional<Duration> subscriber_wait = {};
    bool is_feed = false;  // see outlives_subscribers()
    // An earlier series may have had the same id. Batches are then sent one at a time until a
    // message is new, so that nothing is stored behind one that the log refuses as different.
    bool may_repeat = false;
    TokenSource token = {};
  };

  enum class Verdict : std::uint8_t { go_on, stop };

  class Events {
   public:
    // The final outcome of `outcome.count` messages from `number` on.
    // After Verdict::stop, nothing more is sent, but further outcomes follow.
    virtual Verdict on_outcome(std::uint64_t number, const node::BatchOutcome& outcome) = 0;
    // These messages may have been delivered, whatever their outcome will be.
    virtual void on_unconfirmed(std::uint64_t number, std::uint32_t count) = 0;
    virtual void on_room() = 0;

   protected:
    ~Events() = default;
  };

  MessageSeries(Client& client, Terms terms, Events& events);

  // Whether to add more, if the caller already has `gathered` messages for its next batch.
  bool has_room(std::size_t gathered) const;
  void add(const wire::Batch& batch);

  bool is_settled() const noexcept { return is_idle() && (stopped_ || !backlog_.has_waiting()); }
  // Stops, and calls `unsent` with each run of messages that has been waiting to be sent again.
  void abandon(const std::function<void(std::uint64_t number, std::uint32_t count)>& unsent);

  // Whether it is a running feed, which should go on without its subscribers. An import into a log
  // stops at its first missing message instead, so that it can be repeated.
  bool outlives_subscribers() const noexcept {
    return terms_.is_feed && had_recipient_ && !has_stored_;
  }
  bool has_stored() const noexcept { return has_stored_; }

 private:
  struct Flight;

  // Whether the client has none of its messages.
  bool is_idle() const noexcept { return backlog_.batches_in_flight() == 0; }
  bool awaits_comparison() const noexcept { return terms_.may_repeat && !is_idle(); }
  bool may_send(std::size_t gathered = 0) const;
  void send(std::uint64_t number, const wire::Batch& batch);
  void on_outcome(Flight& flight, node::BatchOutcome& outcome);
  void settle(const Flight& flight, std::uint64_t number, node::BatchOutcome& outcome);
  bool plan_retry(error_code error);
  bool awaits_subscribers(error_code error);
  void note_progress();
  void resume();
  void go_on();

  Client& client_;
  Terms terms_;
  TokenRenewal token_{terms_.token};
  Events& events_;
  SeriesWindow window_;
  PublishBacklog backlog_;
  std::uint64_t added_ = 0;
  std::uint64_t connection_;             // that the deadlines belong to
  MonoTime refusals_end_at_ = {};        // a refusal is final from then on
  MonoTime subscribers_due_ = never;     // until then, messages that find no subscriber are retried
  std::optional<Duration> retry_delay_;  // nothing is sent until this pause is over
  node::TimerQueue::Entry pause_ = node::TimerQueue::none;
  error_code no_member_;    // until a message has a subscriber again
  bool throttled_ = false;  // waiting messages are sent singly
  bool had_recipient_ = false;
  bool has_stored_ = false;
  bool resuming_ = false;  // go_on() has been posted
  bool stopped_ = false;
};

}  // namespace canopy::client
