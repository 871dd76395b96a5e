// A connection to a daemon, local or remote, for a program that does one thing
// at a time: requests are started, and run() turns the event loop until
// something has happened. One thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <boost/asio/io_context.hpp>

#include <canopy/error.hpp>

#include "canopy/failure.hpp"
#include "canopy/remote/tunnel.hpp"
#include "overlay/links/frame_channel.hpp"
#include "overlay/wire/control_codec.hpp"
#include "overlay/wire/control_requests.hpp"

namespace canopy::tools {

struct DaemonAddress {
  std::string name;  // the socket's path, or the server's URL
  std::optional<ServerAddress> server = {};
  Duration connect_time_max = std::chrono::seconds(5);
};

class Client {
 public:
  using Deadline = std::optional<std::chrono::steady_clock::time_point>;
  using Handler = std::function<void(const control::AnswerEnvelope& answer, bool more)>;

  // Connects. Throws Failure that says how to get a daemon.
  explicit Client(DaemonAddress address);
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  boost::asio::io_context& io() noexcept { return io_; }
  const DaemonAddress& address() const noexcept { return address_; }

  // Closes the connection and forgets its requests, then tries to open a new one. Returns the
  // problem if that fails. Not from within a handler.
  std::optional<Failure> connect();
  // Only closes it, as if the daemon had hung up.
  void disconnect();

  // Asks the daemon once per connection.
  const control::Version& version(Deadline deadline);
  // Throws unless the daemon has publish ids, subjects and filters. An older one would ignore them.
  void require_log_labels(std::string_view option, Deadline deadline);

  // Starts a request; the handler gets each of its answers. It may throw, which
  // comes out of run(). The request's id.
  std::uint64_t start(control::RequestEnvelope request, Handler handler);

  // Ends a request, if it is under way. Its handler is not called again. Not from within a handler.
  void cancel(std::uint64_t id);

  // Sends a request that has no answer. Returns false, and sends nothing, if the daemon is behind.
  bool notify(control::RequestEnvelope request);
  // The same, but the request is queued if the daemon is behind.
  void send(control::RequestEnvelope request);

  // While it does not read, the daemon holds back its answers.
  void set_reading(bool reading) {
    reading ? channel_->resume_reading() : channel_->pause_reading();
  }

  // Handles events until done() says true; false when the deadline comes first.
  // Throws Failure when the daemon hangs up.
  bool run(const std::function<bool()>& done, Deadline deadline);

  // Waits for an answer of type T and merges its parts, whose bodies it appends to `body`. Throws
  // Failure if the daemon refuses.
  template <class T>
  T ask(control::RequestEnvelope request, Deadline deadline, std::string* body = nullptr);

  // Whether the daemon has hung up; run() does not throw for it any more.
  void expect_hangup() noexcept { hangup_expected_ = true; }
  bool hung_up() const noexcept { return hung_up_; }
  // What run() throws then.
  Failure hangup() const;

 private:
  std::optional<Failure> open_socket();
  std::optional<Failure> open_tunnel();
  void on_frame(const wire::Frame& frame);
  void flush();

  boost::asio::io_context io_;
  DaemonAddress address_;
  std::optional<Tunnel> tunnel_;
  std::shared_ptr<net::FrameChannel> channel_;
  std::map<std::uint64_t, Handler> handlers_;
  std::deque<wire::EncodedFrame> outbox_;
  std::uint64_t next_id_ = 1;
  bool hung_up_ = false;
  bool hangup_expected_ = false;
  std::string hangup_reason_;
  bool answered_ = false;           // on any connection so far
  std::optional<Failure> refusal_;  // of the connection
  std::optional<control::Version> version_;
};

// Encodes a content as the body of a request. Throws Failure for invalid headers.
Buffer content_body(const wire::Headers& headers, std::string_view payload);

// Throws Failure if the answer is one.
void throw_if_failure(const control::AnswerEnvelope& answer);

template <class T>
T Client::ask(control::RequestEnvelope request, Deadline deadline, std::string* body) {
  std::optional<T> whole;
  std::optional<Failure> failure;  // not thrown from within: the channel would read no more
  bool done = false;
  const std::uint64_t id =
      start(std::move(request), [&](const control::AnswerEnvelope& answer, bool more) {
        done = !more;
        if (const T* part = control::get_if<T>(answer)) {
          if (body != nullptr) *body += answer.body.view();
          if (whole)
            whole->MergeFrom(*part);
          else
            whole = *part;
        } else if (const auto* refusal = control::get_if<control::Failure>(answer)) {
          failure.emplace(refusal->text(), refusal->error(), refusal->cause());
        }
      });
  const bool in_time = run([&] { return done; }, deadline);
  handlers_.erase(id);
  if (!in_time)
    throw Failure("timed out: try a longer --timeout", static_cast<unsigned>(errc::timed_out));
  if (failure) throw Failure(*failure);
  if (!whole)
    throw Failure(
        "unexpected response from the daemon: check that canopy and canopyd have the same version");
  return std::move(*whole);
}

}  // namespace canopy::tools
