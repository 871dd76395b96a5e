// Commits how far `canopy join --consumer` has got in one group. A position is committed only after
// its message has left the output, so a crash can repeat messages but never skips one.
#pragma once

#include <deque>

#include "canopy/client.hpp"
#include "canopy/subscriber_output.hpp"

namespace canopy::tools {

class ConsumerPosition {
 public:
  // `request` is a Commit without a position.
  ConsumerPosition(Client& client, const SubscriberOutput& output, control::RequestEnvelope request)
      : client_(client), output_(output), request_(std::move(request)), timer_(client.io()) {}

  // Everything up to this position has been appended to the output.
  void printed(std::uint64_t epoch, std::uint64_t sequence);
  // The client has forgotten its requests.
  void reconnected() { committing_ = false; }
  // Call after draining the output. Throws Failure.
  void finish();

 private:
  struct Mark {
    std::uint64_t output_end = 0;
    control::StreamPosition position;
  };

  void commit_later();
  void commit_consumed();
  void advance(std::uint64_t output_end);

  Client& client_;
  const SubscriberOutput& output_;
  control::RequestEnvelope request_;
  boost::asio::steady_timer timer_;
  std::deque<Mark> marks_;
  bool uncommitted_ = false;
  bool committing_ = false;
  bool timer_set_ = false;
};

}  // namespace canopy::tools
