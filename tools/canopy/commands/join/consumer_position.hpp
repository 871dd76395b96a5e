// Commits how far `canopy join --consumer` has got in one group. A position is committed only after
// its message has been taken from the output, or processed by --exec. However the program ends,
// messages may be repeated but are never skipped.
#pragma once

#include <deque>

#include "canopy/commands/join/subscriber_output.hpp"
#include "canopy/daemon/client.hpp"
#include "node/client/consumer_commits.hpp"

namespace canopy::tools {

class ConsumerPosition {
 public:
  ConsumerPosition(Client& client, const SubscriberOutput& output, detail::CommitQuery consumer,
                   client::TokenSource token)
      : client_(client),
        output_(output),
        commits_(std::make_shared<client::ConsumerCommits>(client.io(), client.library(),
                                                           std::move(consumer), std::move(token))),
        timer_(client.io()) {}

  // Everything up to this position has been appended to the output.
  void printed(const StreamPosition& position);
  // Where the message ends that is at this offset of the output, or UINT64_MAX.
  std::uint64_t message_end(std::uint64_t offset) const;

  // Everything up to this position has been processed. Returns when that is stored, and waits for
  // the storage until `deadline`. Not from within the client's loop. Throws Failure.
  void processed(const StreamPosition& position, Client::Deadline deadline);

  // Commits what the reader has taken. Throws Failure.
  void finish();

 private:
  struct Mark {
    std::uint64_t output_end = 0;
    StreamPosition position;
  };

  void commit_later();
  void pass_consumed();
  // Returns once the position is stored or `gives_up` is true. Throws Failure.
  void store(const Client::Stop& gives_up);

  Client& client_;
  const SubscriberOutput& output_;
  const std::shared_ptr<client::ConsumerCommits> commits_;
  boost::asio::steady_timer timer_;
  std::deque<Mark> marks_;  // of the output that the reader has not taken
  bool timer_set_ = false;
  bool finishing_ = false;
};

}  // namespace canopy::tools
