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
#include "node/client/connection/connection.hpp"

namespace canopy::tools {

using client::DaemonAddress;

// As a base class, it outlives the connection.
struct ClientLoop {
  boost::asio::io_context loop;
};

class Client : private ClientLoop, public client::Connection {
 public:
  using Deadline = std::optional<std::chrono::steady_clock::time_point>;

  // Connects to the first daemon that answers. Throws Failure that says how to get one.
  explicit Client(std::vector<DaemonAddress> daemons);
  explicit Client(DaemonAddress address) : Client(std::vector{std::move(address)}) {}

  // The present one comes first.
  std::vector<DaemonAddress> addresses() const;

  boost::asio::io_context& io() noexcept { return loop; }

  // Closes the connection and forgets its requests, then tries to open a new one, to the next
  // daemon if there are several. Returns the problem if that fails. Not from within a handler.
  std::optional<Failure> connect();

  // Asks the daemon once per connection.
  const control::Version& version(Deadline deadline);
  // Throws unless the daemon has publish ids, subjects and filters. An older one would ignore them.
  void require_log_labels(std::string_view option, Deadline deadline);

  // Handles events until done() says true; false when the deadline comes first.
  // Throws Failure when the daemon hangs up, and whatever a handler throws.
  bool run(const std::function<bool()>& done, Deadline deadline);

  // Waits for an answer of type T and merges its parts, whose bodies it appends to `body`. Throws
  // Failure if the daemon refuses.
  template <class T>
  T ask(control::RequestEnvelope request, Deadline deadline, std::string* body = nullptr);

  // From now on, run() does not throw when the daemon hangs up.
  void expect_hangup() noexcept { hangup_expected_ = true; }

 private:
  std::optional<Failure> open_present();

  std::deque<DaemonAddress> others_;  // in the order in which they are tried
  bool hangup_expected_ = false;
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
  forget(id);
  if (!in_time)
    throw Failure("timed out: try a longer --timeout", static_cast<unsigned>(errc::timed_out));
  if (failure) throw Failure(*failure);
  if (!whole)
    throw Failure(
        "unexpected response from the daemon: check that canopy and canopyd have the same version");
  return std::move(*whole);
}

}  // namespace canopy::tools
