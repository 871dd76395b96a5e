// One HTTP connection of an AWS client: passes each request to the service and writes the outcome.
//
// It keeps reading while a call is in progress, so that a receive ends when its client disconnects.
// Messages that do not reach the client return to their queue. Used on its loop's thread only.
#pragma once

#include <boost/asio/executor_work_guard.hpp>

#include "gateway/aws/front.hpp"
#include "gateway/aws/pending_call.hpp"
#include "io/http/http_protocol.hpp"

namespace canopy::gateway {

// What the sessions of one thread share.
struct SessionLoop {
  SessionLoop(Shared& common, std::uint64_t seed) : shared(common), front(common, seed) {}

  Shared& shared;
  const std::shared_ptr<boost::asio::io_context> io = std::make_shared<boost::asio::io_context>(1);
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work{io->get_executor()};
  Front front;
  const std::shared_ptr<Mailbag> mailbag = std::make_shared<Mailbag>(io, shared.service);
  std::atomic<std::uint64_t> hung_up = 0;  // clients that left while the service had their call
};

class AwsSession final : public net::HttpProtocol, private PendingCall::Owner {
 public:
  AwsSession(SessionLoop& loop, std::shared_ptr<net::Connection> connection,
             const net::HttpProtocolOptions& options)
      : HttpProtocol(std::move(connection), options), loop_(loop) {}

 private:
  void on_request() override;
  void on_refusal(unsigned status, const std::string& reason) override;
  void on_outcome(queue::Outcome outcome) override;
  void on_sent() override;
  bool on_end_of_input() override;
  bool on_shutdown() override;
  void on_handshake_failed(const std::string& reason) override;
  void on_closed() override;
  void answer(const Answer& answer);

  SessionLoop& loop_;
  Reply reply_;
  std::shared_ptr<PendingCall> call_;
  bool calling_ = false;
  bool receives_ = false;
  std::optional<queue::Outcome> received_;  // until it has been sent
};

}  // namespace canopy::gateway
