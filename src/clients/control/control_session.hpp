// One client of the control socket: see control_server.hpp.
//
// It decodes the client's requests for a clients::Session, and encodes the answers.
// ControlSubscriptions does that for subscriptions. A local client has the daemon's own rights.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>

#include "clients/control/control_outbox.hpp"
#include "clients/control/control_server.hpp"
#include "clients/control/control_subscriptions.hpp"
#include "node/publish_handlers.hpp"
#include "overlay/wire/control_codec.hpp"

namespace canopy::node {

class ControlSession : public std::enable_shared_from_this<ControlSession> {
 public:
  ControlSession(std::shared_ptr<ControlHost> host, std::shared_ptr<net::Channel> channel,
                 std::uint64_t number, const clients::Client& client);

  // `ended` is the last call, when the client has gone or was sent away.
  void start(std::function<void(std::string_view reason)> ended);

  // Gives up everything; lets the client read what is queued.
  void finish();
  // Like finish(), but says why first.
  void dismiss(errc error, std::string text);
  void tick() { session_.tick(); }

  std::uint64_t number() const noexcept { return number_; }
  bool is_open() const noexcept { return open_; }
  bool is_local() const noexcept { return session_.client().is_local; }
  // Whether a message for a group or queue awaits its acknowledgement.
  bool is_sending() const noexcept;
  bool wants_minority_notices() const noexcept { return open_ && wants_minority_notices_; }
  // Does nothing if the client has not asked for them, or is behind with reading.
  void send_minority_notice();

 private:
  using Signal = boost::asio::cancellation_signal;

  // A request under way. Its handlers share the signal that
  // cancels them, which they must not outlive.
  struct Operation {
    std::shared_ptr<Signal> cancel = std::make_shared<Signal>();
    clients::Queues::CallId queue_call = 0;
    bool sends = false;                      // see is_sending()
    std::uint32_t unanswered = 0;            // messages of a PublishBatch
    std::optional<std::size_t> write_bytes;  // set if ControlLimits::writes_max applies
  };
  using RequestId = std::uint64_t;

  void on_frame(const wire::Frame& frame);
  void on_closed(std::string_view reason);
  void give_up();
  // Ends the connection of a client that has another protocol version.
  void refuse_version(std::uint32_t version);

  // Dispatches a request if the client may make it.
  void authorize(RequestId id, const control::RequestEnvelope& request);
  // Dispatches a request, and notes what its operation holds.
  void execute(RequestId id, const control::RequestEnvelope& request);
  // Calls the handler of the request's verb.
  void dispatch(RequestId id, const control::RequestEnvelope& request);
  void on_hello(RequestId id);
  void on_call(RequestId id, const control::Call& request);
  void on_cancel(RequestId id);
  void on_progress(const control::Progress& progress);
  void on_publish(RequestId id, const control::Publish& request, clients::Content content);
  void on_publish_batch(RequestId id, const control::Publish& request, const Buffer& body);
  void on_ask(RequestId id, const control::Ask& request, clients::Content content);
  void on_reply(RequestId id, const control::Reply& request, clients::Content content);
  void on_queue_call(RequestId id, const control::QueueCall& request, const Buffer& body);
  void on_backup(RequestId id, const control::Backup& request);

  // Whether there are queues; else it has said so.
  bool has_queues(RequestId id);

  PublishOptions options_of(const control::Publish& request) const;
  void published(RequestId id, const BatchOutcome& outcome,
                 std::span<const std::uint32_t> indices = {});

  // Adds the request's operation, and returns its handler. That is called with the session in
  // front, and only while the request is in progress.
  template <class Handler>
  auto bound(RequestId id, Handler handler) {
    return
        [weak = weak_from_this(), id, signal = operations_[id].cancel, handler](auto&&... results) {
          const auto self = weak.lock();
          if (!self) return;
          // Another request may have the same id by now: not the same signal.
          const auto found = self->operations_.find(id);
          if (found == self->operations_.end() || found->second.cancel != signal) return;
          handler(*self, results...);
          self->update_reading();
        };
  }
  boost::asio::cancellation_slot slot(RequestId id) { return operations_[id].cancel->slot(); }
  // A completion handler that ends the request with an error, or else with `encode(results...)`.
  template <class Encode>
  auto answers(RequestId id, Encode encode) {
    return boost::asio::bind_cancellation_slot(
        slot(id), bound(id, [id, encode](ControlSession& self, boost::system::error_code error,
                                         const auto&... results) {
          self.end(id);
          error ? self.fail(id, error) : self.send(id, encode(results...));
        }));
  }

  void end(RequestId id);

  void send(RequestId id, control::AnswerEnvelope answer, bool more = false);
  template <class T>
  void send(RequestId id, T answer, bool more = false) {
    send(id, control::make_answer(std::move(answer)), more);
  }
  void send(RequestId id, std::vector<control::AnswerEnvelope> parts);
  void send_json(RequestId id, unsigned status, std::string_view json);
  void fail(RequestId id, const boost::system::error_code& error);
  void update_reading();

  std::shared_ptr<ControlHost> host_;
  std::shared_ptr<net::Channel> channel_;
  std::uint64_t number_;
  std::function<void(std::string_view)> ended_;
  std::map<RequestId, Operation> operations_;
  std::size_t writes_ = 0;  // among the operations
  std::size_t write_bytes_ = 0;
  ControlOutbox outbox_;
  clients::Session session_;
  ControlSubscriptions subscriptions_;
  bool open_ = true;
  bool has_greeted_ = false;  // the client has sent a Hello of this protocol version
  bool wants_minority_notices_ = false;
};

}  // namespace canopy::node
