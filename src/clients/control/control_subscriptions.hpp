// The subscriptions of one client of the control socket, by the id of their Join request.
//
// Their events are passed on while the client's outbox is empty. Otherwise they stay in the
// subscriptions' queues, where flow control sees them. One thread, the one of the host's loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include <boost/asio/cancellation_signal.hpp>

#include "clients/control/control_outbox.hpp"
#include "clients/control/control_server.hpp"
#include "overlay/node/subscriptions/subscription_state.hpp"

namespace canopy::node {

class ControlSubscriptions {
 public:
  using JoinId = std::uint64_t;
  // Requests that await the client's reply, without their payloads. Dropping one declines it.
  using OpenRequests = std::map<MessageId, Message>;

  ControlSubscriptions(ControlHost& host, ControlOutbox& outbox, std::uint64_t client);

  bool contains(JoinId id) const { return joins_.contains(id); }
  void join(JoinId id, const control::Join& request);
  void cancel(JoinId id);
  void cancel_all();  // without answering

  void on_progress(const control::Progress& report);
  void on_outbox_empty();

  // Expires when the subscription ends.
  std::weak_ptr<OpenRequests> open_requests(JoinId id) const;

 private:
  struct Join : std::enable_shared_from_this<Join> {
    JoinId id = 0;
    // Shared with the handler of async_join, which must not outlive it.
    std::shared_ptr<boost::asio::cancellation_signal> cancel;
    Subscription subscription;  // empty until the join has completed
    OpenRequests requests;
    bool batches = false;  // the client accepts MessageBatch
    bool pattern = false;
    bool pull_pending = false;
  };

  JoinOptions options_of(const control::Join& request) const;
  void track_progress(const control::Join& request);
  void joined(Join& join, Subscription subscription);
  void schedule_pull(Join& join);
  std::function<void()> pull_poster(Join& join);
  void pull(Join& join);
  void deliver(Join& join, detail::SubscriptionState::Delivery& delivery);
  control::AnswerEnvelope translate(Join& join, const Event& event);
  void send_event(const Join& join, control::AnswerEnvelope event, const StreamPosition& position,
                  const Event* source = nullptr);

  ControlHost& host_;
  ControlOutbox& outbox_;
  std::uint64_t client_;
  // Handlers hold a Join weakly, and may use this object for as long as the Join exists.
  std::map<JoinId, std::shared_ptr<Join>> joins_;
  std::shared_ptr<QueueRoom> room_;
  std::shared_ptr<detail::ClientProgress> progress_;
  JoinId pulled_last_ = 0;
};

}  // namespace canopy::node
