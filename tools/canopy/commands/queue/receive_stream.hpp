// Reads the backlog of a distant standard queue, with many receives and deletions in flight. A
// message is deleted only after it has been printed. One thread.
#pragma once

#include <deque>
#include <memory>

#include <boost/json/array.hpp>

#include "base/transfer_window.hpp"
#include "canopy/daemon/queue_client.hpp"

namespace canopy::tools {

// The parameters of a DeleteMessageBatch for received messages.
boost::json::object deletion_of(const QueueClient& queues, const boost::json::array& messages);
// Throws Failure unless the answer says that all were deleted.
void require_deleted(QueueClient& queues, const boost::json::object& answer);

class ReceiveStream {
 public:
  using Print = std::function<void(const boost::json::object& message)>;

  // With a shorter visibility timeout, a message could be received again before it is deleted.
  static constexpr std::chrono::seconds visibility_min{10};

  // `parameters` are those of a ReceiveMessage that does not wait.
  ReceiveStream(QueueClient& queues, boost::json::object parameters, bool removes, Print print);

  // Ends early if a receive finds nothing or fails, or if the output is slow. The caller's next
  // receive then waits, or reports the failure. Call it once. Throws Failure.
  void run(std::uint64_t messages_max);

 private:
  using Reply = std::shared_ptr<std::optional<QueueReply>>;
  struct Receive {
    TransferWindow::Mark mark;
    std::uint64_t count = 0;
    Reply reply;
  };
  struct Deletion {
    boost::json::object parameters;
    Reply reply;
  };

  const QueueReply& await(const Reply& reply);
  void fill_window();
  void print_oldest();
  void confirm_oldest_deletion();
  void confirm_deletions();

  QueueClient& queues_;
  boost::json::object parameters_;
  const bool removes_;
  const Print print_;
  TransferWindow window_;
  std::deque<Receive> receives_;
  std::deque<Deletion> deletions_;
  std::uint64_t unasked_ = 0;  // messages
  bool ending_ = false;
};

}  // namespace canopy::tools
