// Commits how far `canopy join --consumer` has got in one group. A position is committed only after
// its message has been taken from the output, or processed by --exec. However the program ends,
// messages may be repeated but are never skipped.
#pragma once

#include <deque>

#include "canopy/commands/join/subscriber_output.hpp"
#include "canopy/daemon/client.hpp"
#include "node/client/connection/commit_tracker.hpp"

namespace canopy::tools {

class ConsumerPosition {
 public:
  // `request` is a Commit without a position.
  ConsumerPosition(Client& client, const SubscriberOutput& output, control::RequestEnvelope request)
      : client_(client), output_(output), request_(std::move(request)), timer_(client.io()) {}

  // Everything up to this position has been appended to the output.
  void printed(std::uint64_t epoch, std::uint64_t sequence);
  // Where the message ends that is at this offset of the output, or UINT64_MAX.
  std::uint64_t message_end(std::uint64_t offset) const;

  // Everything up to this position has been processed. Returns when that is stored, and waits for
  // the storage until `deadline`. Not from within the client's loop. Throws Failure.
  void processed(std::uint64_t epoch, std::uint64_t sequence, Client::Deadline deadline);

  // The client has forgotten its requests.
  void on_offline() { commits_.failed(); }
  // Commits what the reader has taken. Throws Failure.
  void finish();

 private:
  struct Mark {
    std::uint64_t output_end = 0;
    StreamPosition position;
  };

  void commit_later();
  void pass_consumed();
  void send();
  void await_answer();
  void store();

  Client& client_;
  const SubscriberOutput& output_;
  control::RequestEnvelope request_;
  boost::asio::steady_timer timer_;
  std::deque<Mark> marks_;  // of the output that the reader has not taken
  client::CommitTracker commits_;
  std::optional<Failure> refusal_;  // of the latest commit
  bool timer_set_ = false;
  bool finishing_ = false;
};

}  // namespace canopy::tools
