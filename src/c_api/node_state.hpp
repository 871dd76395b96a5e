// What the handles of one node share: the Node, and the thread for its completions. It lives until
// the last handle is freed. Thread-safe; functions throw CallError.
#pragma once

#include <shared_mutex>

#include <boost/asio/post.hpp>

#include <canopy/node.hpp>

#include "base/dialability.hpp"
#include "base/process.hpp"
#include "c_api/operation.hpp"
#include "c_api/publish_failures.hpp"
#include "c_api/publish_window.hpp"
#include "io/event_loop.hpp"

namespace canopy::c_api {

// A subscription, a job or a gateway, which must end before the node does.
class Part {
 public:
  virtual ~Part() = default;
  // Starts to end it, and wakes those who wait for it.
  virtual void interrupt() = 0;
  // Returns when it no longer uses the node.
  virtual void finish(const Deadline& /*deadline*/) {}
};

class NodeState {
 public:
  explicit NodeState(const NodeOptions& options);
  ~NodeState();

  // Throws after close(), and in the child of a fork().
  void require_open() const;
  bool is_open() const noexcept { return !home.is_parent() && !closed_; }
  // Calls `use` with the node, which cannot be destroyed meanwhile.
  template <class Use>
  void with_node(const Use& use) {
    require_open();
    const std::shared_lock lock(node_mutex_);
    require_open();
    use(*node_);
  }

  // Within with_node(). The node does not own it, unless `is_owned`.
  void attach(const std::shared_ptr<Part>& part, bool is_owned = false);
  // Runs a task on the thread of the completions.
  void post(std::function<void()> task) { boost::asio::post(loop_.context(), std::move(task)); }
  boost::asio::io_context& context() noexcept { return loop_.context(); }
  PublishFailures& failures() noexcept { return failures_; }
  // Returns the publishes that have failed.
  FailureCount close(const Deadline& deadline);

  const HomeProcess home;
  const bool is_client;
  // These two are constant once the node has started.
  std::string cluster;
  std::size_t payload_bytes_max;
  PublishWindow window;
  std::shared_ptr<const Dialability> dialability;
  std::mutex gateway_mutex;
  std::weak_ptr<Part> gateway;

 private:
  node::EventLoop loop_{"canopy-calls"};
  PublishFailures failures_;
  std::shared_mutex node_mutex_;
  std::unique_ptr<Node> node_;
  std::atomic<bool> closed_ = false;
  std::mutex closing_;
  std::mutex parts_mutex_;
  std::vector<std::weak_ptr<Part>> parts_;
  std::vector<std::shared_ptr<Part>> owned_parts_;
};

// Deletes a handle, unless the parent process owns what it holds.
template <class Handle>
void free_handle(Handle* handle) noexcept {
  std::unique_ptr<Handle> owned(handle);
  if (owned && owned->node->home.is_parent()) immortal(std::move(owned));
}

// Checks the name.
GroupName group_named(const char* text);

}  // namespace canopy::c_api

struct canopy_node {
  std::shared_ptr<canopy::c_api::NodeState> node;
  canopy::c_api::Publisher publisher = {};
};
