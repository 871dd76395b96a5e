// A bridge from a queue into a group. It handles one batch at a time:
//
//   receive -> confirm that the bridge still exists -> publish -> delete -> receive ...
//
// A message is deleted only after a log has stored it, or a subscriber's daemon has confirmed it.
// The queue has all of the state, so a crash only repeats the batch that was under way. A batch is
// one chain of publishes, and only its acknowledged beginning is deleted, which keeps its order.
//
// Thread-safe. Handlers run on the host's executor, and keep the feeder alive until stop().
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include <boost/asio/steady_timer.hpp>
#include <boost/system/error_code.hpp>

#include <canopy/bridge.hpp>
#include <canopy/publish.hpp>

#include "base/backoff.hpp"
#include "base/time.hpp"
#include "gateway/bridges/bridge_host.hpp"
#include "gateway/bridges/loop_check.hpp"
#include "storage/dispatch/request.hpp"

namespace canopy::detail {

class GroupFeeder : public std::enable_shared_from_this<GroupFeeder> {
 public:
  GroupFeeder(std::shared_ptr<BridgeHost> host, queue::BridgeName name);

  void start();
  // Takes no further messages, but finishes the batch that is being published.
  void stop();
  // It has stopped, or has found that its bridge is gone.
  bool is_over() const;

  // Updates the backlog that describe() shows, and holds `listing` until then.
  void measure_backlog(const std::shared_ptr<void>& listing);
  // Sets the state, the problem and the backlog.
  void describe(BridgeInfo& info) const;
  // Since its start. The queue has the totals.
  BridgeCounts counted() const;

 private:
  enum class Stage : std::uint8_t { receiving, confirming, publishing, deleting, pausing, over };
  struct Batch {
    std::vector<queue::Message> messages;
    std::size_t unanswered = 0;
    std::size_t acknowledged = 0;       // the messages before the first that was not
    boost::system::error_code refusal;  // of that message; none if it only reached nobody
    std::uint64_t duplicates = 0;       // that the log already had
  };

  template <class Step, class... Bound>
  auto locked(Step step, Bound... bound);
  template <class Step>
  void ask(queue::Action action, Step step);

  // --- With the lock. ---
  void receive();
  void received(queue::Outcome outcome);
  void confirmed(const queue::Outcome& outcome);
  void publish();
  void published(std::size_t index, boost::system::error_code error, const PublishResult& result);
  void keep_invisible();
  void renew_visibility(boost::system::error_code cancelled);
  void settle();
  void deleted(const queue::Outcome& outcome);
  void reject(const queue::Message& message);
  void give_back(std::size_t first);
  void count(const BridgeCounts& more);
  void queue_failed(const queue::Error& error);
  void pause(std::string problem);
  void resume(boost::system::error_code cancelled);
  void check_loop_if_due();
  void loop_checked(const LoopVerdict& verdict);
  void ignore(const queue::Outcome& /*outcome*/) {}

  const std::shared_ptr<BridgeHost> host_;
  const queue::BridgeName name_;
  const std::shared_ptr<routing::Cancellation> stop_ = std::make_shared<routing::Cancellation>();

  mutable std::mutex mutex_;
  Stage stage_ = Stage::pausing;
  Batch batch_;
  std::weak_ptr<gateway::Call> poll_;
  boost::asio::steady_timer timer_;  // for a pause, or the batch's visibility
  store::Backoff backoff_{std::chrono::milliseconds(100), std::chrono::seconds(2)};
  // It is 1 until the group has acknowledged a message, and again after a failure. Otherwise a new
  // subscriber could get the end of a batch before the repeat of its beginning.
  std::int64_t batch_size_ = 1;
  // A log's own acknowledgement suffices. Any other root may die with what it has acknowledged.
  Ack ack_ = Ack::members;
  MonoTime next_loop_check_;
  std::string loop_;       // Nothing is published while it is set.
  std::string problem_;    // that holds up all messages
  std::string rejection_;  // of a single message, which is shown until `rejection_end_`
  MonoTime rejection_end_;
  std::uint64_t backlog_ = 0;
  BridgeCounts counted_;
};

}  // namespace canopy::detail
