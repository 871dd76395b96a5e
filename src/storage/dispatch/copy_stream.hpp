// Copies the bulk of a migrating queue with several steps in flight, so that its speed does not
// depend on the round trips to the source and the target.
//
// Steps carry no numbers, so their order is that of the calls, and the dispatcher must not repeat
// any. If the target may have applied a step without an earlier one, the migration fails.
//
// It blocks, on a thread other than the loop's.
#pragma once

#include <deque>

#include "base/transfer_window.hpp"
#include "storage/dispatch/dispatcher.hpp"

namespace canopy::routing {

class CopyStream {
 public:
  struct Route {
    QueueName name;
    PartitionId source;
    PartitionId target;
    std::uint64_t session = 0;
  };
  using Copied = std::function<void(std::uint64_t messages)>;

  CopyStream(Loop& loop, Dispatcher& dispatcher, Route route, Copied copied);

  // Runs until the copy has caught up, or a partition has refused a call for now. Returns the steps
  // that were read and not applied, which the caller must apply in order. Call it once, before the
  // queue is frozen. Throws CommandFailed or Interrupted.
  std::vector<Outcome> run();

 private:
  struct Call {
    std::optional<Outcome> outcome;
  };
  struct Step {
    TransferWindow::Mark mark;
    std::shared_ptr<Call> read;
    std::shared_ptr<Call> write = {};
    std::uint64_t messages = 0;
  };
  struct Answers;

  std::shared_ptr<Call> start(const PartitionId& partition, Request request);
  void await_answer();
  void on_read(Step step);
  void on_written(const Step& step);

  Loop& loop_;
  Dispatcher& dispatcher_;
  const Route route_;
  const Copied copied_;
  const std::shared_ptr<Answers> answers_;
  TransferWindow window_;
  std::deque<Step> reading_;
  std::deque<Step> writing_;
  std::vector<Outcome> unapplied_;
  bool ending_ = false;  // no more steps are read
};

}  // namespace canopy::routing
