// One client of the control socket: see control_server.hpp.
//
// The session handles the client's requests. ControlSubscriptions delivers its subscriptions.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include <boost/asio/cancellation_signal.hpp>

#include "clients/control/control_outbox.hpp"
#include "clients/control/control_queues.hpp"
#include "clients/control/control_server.hpp"
#include "clients/control/control_subscriptions.hpp"
#include "io/http/http_request.hpp"
#include "overlay/links/frame_channel.hpp"
#include "overlay/node/publish_handlers.hpp"
#include "overlay/wire/control_codec.hpp"

namespace canopy::node {

class ControlSession : public std::enable_shared_from_this<ControlSession> {
 public:
  ControlSession(std::shared_ptr<ControlHost> host, std::shared_ptr<net::FrameChannel> channel,
                 std::uint64_t number);

  // `ended` is the last call, when the client has gone or was sent away.
  void start(std::function<void(std::string_view reason)> ended);

  // Ends all that is under way at the queues.
  void close_queues();

  // Gives up everything; lets the client read what is queued.
  void finish();

  std::uint64_t number() const noexcept { return number_; }
  bool is_open() const noexcept { return open_; }
  // Whether a message for a group or queue awaits its acknowledgement.
  bool is_sending() const noexcept;

 private:
  using Signal = boost::asio::cancellation_signal;

  // A request under way. Its handlers share the signal that
  // cancels them, which they must not outlive.
  struct Operation {
    std::shared_ptr<Signal> cancel = std::make_shared<Signal>();
    std::unique_ptr<QueueRequest> queue_request;  // of a QueueCall
    bool sends = false;                           // see is_sending()
    std::uint32_t unanswered = 0;                 // messages of a PublishBatch
  };
  using RequestId = std::uint64_t;

  void on_frame(const wire::Frame& frame);
  void on_writable();
  void on_closed(std::string_view reason);
  void give_up();

  // Calls the handler of the request's verb.
  void dispatch(RequestId id, const control::RequestEnvelope& request);
  void on_unknown(RequestId id);
  void on_version(RequestId id);
  void on_status(RequestId id);
  void on_diagnose(RequestId id);
  void on_ring(RequestId id);
  void on_groups(RequestId id);
  void on_route(RequestId id, const std::string& key);
  void on_tree(RequestId id, const control::GetTree& request);
  void on_members(RequestId id, const control::GetMembers& request);
  void on_create(RequestId id, const control::Create& request);
  void on_cancel(RequestId id);
  void on_publish(RequestId id, const control::Publish& request, const Message& content);
  void on_publish_batch(RequestId id, const control::Publish& request, const Buffer& body);
  void on_anycast(RequestId id, const control::Anycast& request, const Message& content);
  void on_ask(RequestId id, const control::Ask& request, const Message& content);
  void on_reply(RequestId id, const control::Reply& request, const Message& content);
  void on_shutdown(RequestId id);
  void on_queue_call(RequestId id, const control::QueueCall& request, const Buffer& body);
  void on_add_bridge(RequestId id, const control::BridgeName& request);
  void on_remove_bridge(RequestId id, const control::BridgeName& request);
  void on_bridges(RequestId id);
  void on_backup(RequestId id, const control::Backup& request);
  void on_commit(RequestId id, const control::Commit& request);
  void on_history(RequestId id, const control::GetMembers& request);
  void on_access(RequestId id, const control::GroupName& name);
  void on_set_access(RequestId id, const control::SetAccess& request);
  void on_delete_group(RequestId id, const control::DeleteGroup& request);

  // Whether there are queues; else it has said so.
  bool has_queues(RequestId id);

  PublishOptions options_of(const control::Publish& request) const;
  void published(RequestId id, const BatchOutcome& outcome);

  // A handler of this request's operation: it is called with the session in
  // front, and only while the request is under way.
  template <class Handler>
  auto bound(RequestId id, Handler handler);
  // One that ends the request, and calls answer(session, results...) if it
  // succeeded.
  template <class Answer>
  auto ends(RequestId id, Answer answer);

  Operation& add(RequestId id);
  void end(RequestId id);

  void send(RequestId id, control::AnswerEnvelope answer, bool more = false);
  template <class T>
  void send(RequestId id, T answer, bool more = false) {
    send(id, control::make_answer(std::move(answer)), more);
  }
  void send_all(RequestId id, std::vector<control::AnswerEnvelope> answers);
  void send(RequestId id, const gateway::Answer& answer);
  void fail(RequestId id, const boost::system::error_code& error);
  void update_reading();

  std::shared_ptr<ControlHost> host_;
  std::shared_ptr<net::FrameChannel> channel_;
  std::uint64_t number_;
  std::function<void(std::string_view)> ended_;
  std::map<RequestId, Operation> operations_;
  ControlOutbox outbox_;
  ControlSubscriptions subscriptions_;
  bool open_ = true;
};

}  // namespace canopy::node
