// Sends a client's batches to its daemon in their order, and again after a reconnection, until each
// message has an outcome. A message whose publish was cancelled is not sent.
//
// One group gets a third of the window at most. If it stalls there, other groups overtake it,
// except within a chain or a sender. For the node's thread.
#pragma once

#include <set>

#include "base/fifo.hpp"
#include "node/client/answers.hpp"
#include "node/client/connection/publish_pipeline.hpp"
#include "node/client/connection/uplink.hpp"
#include "overlay/peer/common/batch_outcome.hpp"

namespace canopy::client {

// What the messages of a batch share.
struct Publication {
  GroupName group;
  PublishOptions options;
  bool to_one = false;
  bool wait_for_member = false;
  node::BatchObserverRef done = {};
  std::vector<std::string> ids = {};  // empty, or one for each message
  bool named = false;                 // it is a named batch, and `group` has only the creator
  // Not 0: the number of its first message in a series (message_series.hpp), which `options.id`
  // names. A series limits its own window.
  std::uint64_t first_number = 0;
};

// The key that a message was published with, or nothing.
std::string_view key_in(const Headers& headers);

class Publisher {
 public:
  // While `bytes_max` lack an outcome, further batches fail with queue_full.
  Publisher(Uplink& uplink, std::size_t bytes_max);

  void publish(Publication terms, const wire::Batch& batch);
  // What is published to this chain from now on fails.
  void break_chain(std::uint64_t chain) { break_chain(chain, next_number_); }

  // Calls `done`, possibly at once, when all batches so far have their outcomes.
  void when_settled(std::function<void()> done);

  // Nothing is sent between on_offline() and resume(). Also call resume() after each answer.
  // After an outage, it first gives the subscribers of other clients time to reconnect.
  void on_offline();
  void resume();
  // Frees the waiting batches that nobody wants any more.
  void drop_cancelled();
  // Only while it is offline.
  void fail_all(error_code error);
  // Later batches fail with shutting_down.
  void close() noexcept { closed_ = true; }
  bool is_settled() const noexcept { return open_.empty(); }
  bool awaits_answer() const noexcept { return pipeline_.batches_in_flight() != 0; }

 private:
  // The batches of one group that are in flight. Named batches share the lane without a name.
  struct Lane {
    RequestWindow window;
    MonoTime answered_at;
    PublishBacklog overtaken = {};
  };

  struct Open : Publication {
    std::uint32_t count = 0;
    std::uint32_t unsettled = 0;
    std::size_t bytes = 0;
    MonoTime deadline = never;  // for sending an anycast
    node::TimerQueue::Entry timer = node::TimerQueue::none;
  };

  struct Sent {
    PublishPipeline::Flight flight;
    std::map<std::string, Lane>::iterator lane;
    RequestWindow::Ticket of_lane;
  };

  auto find(std::uint64_t number) { return std::prev(open_.upper_bound(number)); }
  void make_room();
  void flush();
  bool goes_singly(const Open& open);
  bool has_stalled(const Lane& lane);
  void restore_overtaken(Lane& lane);
  bool is_broken(std::uint64_t number, const Open& open) const;
  void send_wanted(std::uint64_t number, const wire::Batch& batch);
  void send(std::uint64_t number, const wire::Batch& batch);
  control::RequestEnvelope request_for(std::uint64_t number, const wire::Batch& batch);
  void on_answer(const Sent& sent, const control::AnswerEnvelope& answer, bool more);
  void note_unconfirmed(std::uint64_t number, std::uint32_t count);
  void on_outcome(const PublishOutcome& outcome);
  void settle(std::uint64_t number, std::uint32_t count, error_code error,
              PublishResult first = {});
  void expire(std::uint64_t number);
  void withdraw(std::uint64_t number, error_code error);
  void break_chain(std::uint64_t chain, std::uint64_t number);

  Uplink& uplink_;
  const std::size_t bytes_max_;
  std::map<std::uint64_t, Open> open_;  // by the number of the first message
  PublishPipeline pipeline_;
  std::map<std::string, Lane> lanes_;
  // The number from which each is broken. The next daemon would not know.
  std::map<std::uint64_t, std::uint64_t> broken_chains_;
  Fifo<std::uint64_t> broken_order_;
  Fifo<std::pair<std::uint64_t, std::function<void()>>> barriers_;  // and the number after each
  std::uint64_t next_number_ = 1;
  std::size_t bytes_ = 0;
  std::set<const Lane*> overtaken_;  // those with batches that are set aside
  MonoTime offline_since_ = never;
  MonoTime resumes_at_ = {};
  MonoTime next_search_at_ = {};  // for cancelled batches
  bool paused_ = true;
  bool closed_ = false;
  bool watches_stall_ = false;
};

}  // namespace canopy::client
