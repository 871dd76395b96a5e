// What the handles of one node share: the Node, the thread for its completions, and the means to
// wait for them. It lives until the last handle is freed. Thread-safe; functions throw CallError.
#pragma once

#include <shared_mutex>

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/post.hpp>

#include <canopy/node.hpp>

#include "base/dialability.hpp"
#include "base/process.hpp"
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

  template <class... Results>
  struct Outcome {
    boost::system::error_code error;
    std::tuple<Results...> values;
  };
  // Calls start(node, handler), and waits for the handler. The deadline cancels the operation.
  template <class... Results, class Start>
  Outcome<Results...> await(const Deadline& deadline, const Start& start) {
    const auto call = std::make_shared<Waiting<Results...>>();
    with_node([&](Node& node) { start(node, handler_for(call)); });
    return wait_for(call, deadline);
  }

  // Within with_node(). The node does not own it, unless `is_owned`.
  void attach(const std::shared_ptr<Part>& part, bool is_owned = false);
  // Runs a task on the thread of the completions.
  void post(std::function<void()> task) { boost::asio::post(loop_.context(), std::move(task)); }
  // Returns the code for canopy_close().
  int close(const Deadline& deadline);

  const HomeProcess home;
  const std::string cluster;
  std::size_t payload_bytes_max;  // constant once the node has joined
  PublishWindow window;
  std::shared_ptr<const Dialability> dialability;
  std::mutex gateway_mutex;
  std::weak_ptr<Part> gateway;

 private:
  template <class... Results>
  struct Waiting {
    boost::asio::cancellation_signal signal;
    std::mutex mutex;
    std::condition_variable changed;
    std::optional<Outcome<Results...>> outcome;
  };

  template <class... Results>
  static auto handler_for(const std::shared_ptr<Waiting<Results...>>& call) {
    return boost::asio::bind_cancellation_slot(
        call->signal.slot(), [call](boost::system::error_code error, Results... values) {
          const std::lock_guard lock(call->mutex);
          call->outcome = Outcome<Results...>{error, {std::move(values)...}};
          call->changed.notify_all();
        });
  }

  template <class... Results>
  Outcome<Results...> wait_for(const std::shared_ptr<Waiting<Results...>>& call,
                               const Deadline& deadline) {
    std::unique_lock lock(call->mutex);
    if (deadline.wait(call->changed, lock, [&] { return call->outcome.has_value(); }))
      return std::move(*call->outcome);
    post([call] { call->signal.emit(boost::asio::cancellation_type::terminal); });
    return {dialability->explain(errc::timed_out), {}};
  }

  node::EventLoop loop_{"canopy-calls"};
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
};
