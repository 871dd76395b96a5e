// A client of a daemon's control socket for tests: sends requests, collects
// answers, and keeps what its memberships receive. Driven by an io_context that
// the test runs; not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <boost/asio/io_context.hpp>

#include "node/links/local_socket.hpp"
#include "overlay/wire/control_codec.hpp"
#include "support/control_requests.hpp"
#include "support/verb_requests.hpp"

namespace canopy::system_test {

class Client {
 public:
  using OnAnswer = std::function<void(const control::AnswerEnvelope&)>;

  Client(boost::asio::io_context& io, std::string path) : io_(io), path_(std::move(path)) {}
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // Also sends the Hello. False while nobody answers at the socket.
  bool connect();
  void close();
  bool connected() const noexcept { return channel_ != nullptr; }

  // Every part of the answer, and for a Join every event, is passed on. The messages of a
  // MessageBatch are passed on one by one.
  std::uint64_t send(control::RequestEnvelope request, OnAnswer on_answer);
  void forget(std::uint64_t id) { waiting_.erase(id); }

  // Gives a request up: ends a membership.
  void cancel(std::uint64_t id);

  // Sends and runs the io_context until the answer is whole. Throws if it is
  // another one than an A, or none comes in time.
  template <class A>
  std::vector<A> ask(control::RequestEnvelope request);

  // Like ask(), for a verb. Returns its result.
  boost::json::value call(control::RequestEnvelope request);

 private:
  void pass_on(const control::AnswerEnvelope& answer);
  std::vector<control::AnswerEnvelope> ask_any(control::RequestEnvelope request);

  boost::asio::io_context& io_;
  std::string path_;
  std::shared_ptr<net::FrameChannel> channel_;
  std::map<std::uint64_t, OnAnswer> waiting_;
  std::uint64_t last_id_ = 0;
};

[[noreturn]] void wrong_answer(const control::AnswerEnvelope& answer);

template <class A>
std::vector<A> Client::ask(control::RequestEnvelope request) {
  std::vector<A> parts;
  for (control::AnswerEnvelope& answer : ask_any(std::move(request))) {
    auto* part = control::get_if<A>(answer);
    if (!part) wrong_answer(answer);
    parts.push_back(*part);
  }
  return parts;
}

}  // namespace canopy::system_test
