// One subscription of a client. It joins at each daemon that the client connects to, fills the
// subscriber's queue, and reports what the subscriber has taken. For the node's thread.
#pragma once

#include <set>

#include "node/client/abandoned_jobs.hpp"
#include "node/client/connection/resuming_join.hpp"
#include "node/client/connection/work_account.hpp"
#include "node/client/feed_queue.hpp"
#include "node/client/owed_replies.hpp"
#include "node/client/publisher.hpp"
#include "overlay/peer/common/host.hpp"

namespace canopy::client {

class RemoteSubscription;

// Subscriptions rejoin and end in the order in which they were made.
struct ByAge {
  bool operator()(const std::shared_ptr<RemoteSubscription>& a,
                  const std::shared_ptr<RemoteSubscription>& b) const;
};

// What a client's subscriptions share.
struct SubscriptionContext {
  Uplink& uplink;
  Publisher& publisher;
  std::shared_ptr<const peer::HostHandle> host;
  boost::asio::any_io_executor executor;
  std::set<std::shared_ptr<RemoteSubscription>, ByAge> all = {};  // each removes itself
  std::uint64_t created = 0;
};

class RemoteSubscription : public std::enable_shared_from_this<RemoteSubscription> {
 public:
  RemoteSubscription(SubscriptionContext& context, const GroupName& group, JoinOptions options,
                     SubscriberTerms terms, std::shared_ptr<Promise<Subscription>> joined);

  void start();
  // Joins, if it has not and can.
  void subscribe();
  bool has_joined() const noexcept { return queue_ != nullptr; }  // at any daemon so far
  bool is_joining() const noexcept { return request_.is(State::joining); }
  void on_offline() { request_.interrupt(); }
  // These two also serve a daemon that is silent for a while, and keeps the connection.
  void on_unreachable();
  void on_daemon_back();
  // Offers its waiting jobs to other members, and then ends with shutting_down.
  void stop();
  // Ends at once. What is queued stays there.
  void end(error_code reason, const StreamPosition& reached = {});

 private:
  friend struct ByAge;
  using Jobs = std::vector<FeedQueue::Delivery>;
  using State = ResumingJoin::State;

  // Both return a function that calls the member if this object still exists. That of posting() is
  // for any thread.
  template <class Member>
  auto weakly(Member member);
  template <class Member>
  auto posting(Member member);
  // Of the present answer. Only a subscriber that stores its cursor needs the marks.
  wire::CursorMark mark() const {
    return options_.cursor ? request_.point().mark() : wire::CursorMark{};
  }
  void set_timer(Duration time, void (RemoteSubscription::*member)());

  std::optional<control::Join> next_request();
  bool retries(const control::Failure& failure);
  void on_interrupted();
  void on_answer(const control::AnswerEnvelope& answer);
  void on_joined(const control::Answer& answer);
  void on_failure(error_code error);
  void on_messages(const control::AnswerEnvelope& answer);
  void on_notice(const control::Answer& answer);
  void time_out();
  void await_token(error_code refusal);
  void watch_token();

  void on_progress(bool urgent);
  void report();
  bool update_read();
  void confirm_after_publishes();
  void send_confirmation(const control::WorkDone& work, std::uint64_t earlier);
  // Confirms the first `count` jobs, apart from the unfinished ones.
  void confirm_up_to(std::uint64_t count, control::WorkDone& work) const;
  bool confirms_singly() const;

  void drain();
  void leave(bool by_exception);
  Jobs take_unreturnable();
  void pass_on(const Jobs& jobs) const;
  // All jobs but the first `count`.
  void hand_back(std::uint64_t count, bool may_keep);
  void on_recall();
  void answer_recall();
  void hand_back_waiting();
  void on_handed_back();
  void restore_jobs();
  void end_if_due();

  SubscriptionContext& context_;
  const std::uint64_t number_ = ++context_.created;
  Uplink& uplink_;
  const JoinOptions options_;
  const SubscriberTerms terms_;
  control::Join join_;
  std::shared_ptr<Promise<Subscription>> joined_;  // until there is a queue
  std::shared_ptr<FeedQueue> queue_;
  ResumingJoin request_;
  node::TimerQueue::Entry timer_ = node::TimerQueue::none;
  std::uint64_t log_end_ = 0;  // when it first joined, for `until_end`; 0 if unknown
  SyncState sync_state_ = SyncState::caught_up;  // of the latest Sync event
  TokenRenewal token_{terms_.token};
  std::int64_t received_ = 0;   // the messages since the latest Join
  std::int64_t read_ = 0;       // as in control::WorkDone
  bool rechecks_read_ = false;  // A timer will call report().
  WorkAccount work_;
  std::set<std::uint64_t> unfinished_;  // as of the latest report
  Jobs set_aside_;                      // until the outcome of a hand-back is known
  std::uint64_t set_aside_from_ = 0;    // the number of jobs before them
  std::shared_ptr<OwedReplies> replies_;
  std::optional<errc> ending_;  // it takes nothing new, and will end for this reason
  // What the subscriber has left behind, until the node's thread passes it on.
  const std::shared_ptr<AbandonedJobs> abandoned_ = std::make_shared<AbandonedJobs>(terms_.jobs);
  std::uint64_t confirmed_ = 0;  // work_.done as of the latest confirmation
  bool confirming_ = false;      // which waits for earlier publishes
};

}  // namespace canopy::client
