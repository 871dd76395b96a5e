// Keeps the stored position of one consumer up to date. A commit that fails for a temporary reason
// is repeated until it succeeds. For the client's thread.
#pragma once

#include "node/client/client.hpp"
#include "node/client/connection/commit_tracker.hpp"

namespace canopy::client {

class ConsumerCommits : public std::enable_shared_from_this<ConsumerCommits> {
 public:
  ConsumerCommits(boost::asio::io_context& io, Client& client, detail::CommitQuery consumer,
                  TokenSource token = {})
      : io_(io), client_(client), query_(std::move(consumer)), token_(std::move(token)) {
    token_.on_accepted();  // by the join
  }

  void move_to(const StreamPosition& position) { tracker_.move_to(position); }
  // Commits the latest position, at once or after the commit that is in flight.
  void store();

  bool is_stored() const noexcept { return tracker_.is_stored(); }
  // Of the latest attempt since store().
  error_code error() const noexcept { return error_; }
  bool will_retry() const;

 private:
  void send();
  void on_answer(error_code error);

  boost::asio::io_context& io_;
  Client& client_;
  detail::CommitQuery query_;
  TokenRenewal token_;
  CommitTracker tracker_;
  error_code error_;
  bool is_wanted_ = false;  // store() was called while a commit was in flight
  node::TimerQueue::Entry retry_ = node::TimerQueue::none;
};

}  // namespace canopy::client
