// Keeps the node's own publishes within the lifetime of its bridges, whichever client they come
// from. They wait until the bridges listen, and are refused once the bridges end. Thread-safe.
//
// A client needs neither: its bridges resume at their stored positions, or count a loss.
#pragma once

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <set>

#include <canopy/message.hpp>

#include "base/time.hpp"

namespace canopy::detail {

class NodeCore;

// Publishes wait while it exists, but for 5 s at most.
class PublishPause {
 public:
  explicit PublishPause(const std::shared_ptr<NodeCore>& node);
  ~PublishPause();
  PublishPause(const PublishPause&) = delete;
  PublishPause& operator=(const PublishPause&) = delete;

  // Whether the node has published before the pause, or after its time had run out.
  bool has_leaked() const { return *has_leaked_; }

 private:
  std::function<void()> resume_;
  const std::shared_ptr<std::atomic<bool>> has_leaked_ = std::make_shared<std::atomic<bool>>();
};

// The future is ready once the earlier publishes have completed and have reached the node's own
// subscriptions, or the node is gone. It does not wait for the subscriptions beyond `deadline`.
std::future<void> refuse_publishes(NodeCore& node, std::set<GroupName> groups, MonoTime deadline);
void admit_publishes(NodeCore& node);

}  // namespace canopy::detail
