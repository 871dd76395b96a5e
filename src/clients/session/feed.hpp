// One subscription of a session. It takes events only as fast as its sink sends them. It checks the
// client's right to join at the start, and again whenever the access list changes.
#pragma once

#include "clients/session/session.hpp"
#include "clients/session/unconfirmed_work.hpp"
#include "overlay/peer/subscriptions/subscription_reader.hpp"

namespace canopy::clients {

class Feed : public std::enable_shared_from_this<Feed> {
 public:
  Feed(Session& session, std::string id, GroupName group, JoinOptions options,
       std::shared_ptr<Sink> sink);

  const GroupName& group() const noexcept { return group_; }
  const std::string& subscriber() const noexcept { return options_.name; }

  void start();
  // Repeats an access check that failed because the group's root was unavailable.
  void retry();
  void drain();
  // See the functions of Session.
  void confirm(std::uint64_t count, std::span<const std::uint64_t> unfinished,
               std::uint64_t finished);
  void credit(std::size_t bytes);
  void note_read(std::int64_t messages);
  void tell_when_caught_up() const {
    if (subscription_) Reader::of(subscription_).wants_caught_up = true;
  }
  void hand_back(bool may_keep, bool wants_outcome);
  bool recall_work(bool overdue);
  void report_losses();
  bool keeps_jobs() const { return subscription_ && Reader::of(subscription_).keeps_jobs(); }
  std::uint64_t unread() const {
    return subscription_ ? Reader::of(subscription_).backlog().unread : 0;
  }
  // Continues if it was waiting for the client.
  void resume();
  // Ends the feed if the client has lost the right to it.
  void review_rights();
  // Both remove the feed from its session. See Session::unsubscribe() and Session::close().
  bool cancel();
  void disconnect();

  // For FeedMerger: passes on the events up to this one.
  void pass_until(std::uint64_t number);

  // Those that await the client's reply, without their payloads. Dropping one declines it.
  std::map<MessageId, Message> requests;

 private:
  using Reader = detail::SubscriptionReader;

  void join();
  bool checks_after_join() const;
  bool seems_closed() const;
  void refuse_if_deleted(Subscription subscription);
  void joined(error_code error, Subscription subscription);
  void pump();
  bool is_held() const;
  std::size_t window_room() const;
  bool pass_taken(Reader& reader);
  std::function<void()> pump_poster();
  void check_again(std::uint64_t version);
  void deliver(const Reader::Delivery& delivery);
  void end(error_code reason);
  void expect_no_return();
  void close();
  void remove();
  void track_work(Reader& reader, Reader::Delivery&& run);
  void update_unread();
  void await_sent_work();
  void withdraw_work();
  std::vector<Reader::Delivery> take_work();

  // Wraps a callback so that it is skipped once this feed or its connection has ended.
  template <class Function>
  auto while_open(Function function) {
    return [weak = weak_from_this(), function = std::move(function)](auto&&... arguments) {
      if (const auto self = weak.lock(); self && !self->closed_ && self->sink_->is_open())
        function(std::forward<decltype(arguments)>(arguments)...);
    };
  }

  Session& session_;  // not used once closed
  const std::string id_;
  const GroupName group_;
  JoinOptions options_;
  std::uint64_t tag_ = 0;  // in the session's FeedMerger, if it has one
  const std::shared_ptr<Sink> sink_;
  // Shared with the handler of the join, which must not outlive it.
  const std::shared_ptr<boost::asio::cancellation_signal> cancel_ =
      std::make_shared<boost::asio::cancellation_signal>();
  Subscription subscription_;
  std::vector<Reader::Delivery> taken_;
  UnconfirmedWork unconfirmed_;
  std::int64_t sent_ = 0;                    // messages
  std::int64_t read_ = 0;                    // see Session::note_read()
  std::vector<Reader::Delivery> withdrawn_;  // work that the client will not get
  bool awaits_client_ = false;               // for a confirmation or credit
  bool flushing_ = false;        // the daemon is stopping, and waits until the held events are sent
  bool outlives_group_ = false;  // it has ended, but the client still confirms its work
  bool recalled_ = false;
  bool handing_back_ = false;
  MonoTime sends_work_until_ = {};  // a stopping daemon waits for the last worker to get its jobs
  StreamPosition position_;         // after the last event that the sink has
  std::uint64_t checked_version_ = 0;
  bool resumes_pattern_ = false;
  bool joining_ = false;
  bool started_ = false;
  bool draining_ = false;
  bool closed_ = false;
  bool check_failed_ = false;
  bool checking_ = false;
  std::uint64_t due_until_ = 0;  // the latest event that has had its turn in the merger
};

}  // namespace canopy::clients
