// Waits for publishes, and gives tasks and batches handles of their own.
#include <cstdio>
#include <cstdlib>

#include <fmt/format.h>
#include <unistd.h>

#include "c_api/started_call.hpp"

namespace canopy::c_api {
namespace {

int open_publisher(canopy_node* node, canopy_node** handle, bool is_batch) {
  return guarded([&] {
    canopy_node*& result = result_place(handle, is_batch ? "batch" : "publisher");
    NodeState& state = *required(node, "node")->node;
    state.require_open();
    std::shared_ptr<Publisher> publisher = state.failures().new_publisher();
    publisher->state = Publisher::State::flushes;
    publisher->is_batch = is_batch;
    result = new canopy_node{node->node, std::make_unique<PublisherOwner>(std::move(publisher))};
  });
}

// Returns the `flusher` of PublishWindow::flush().
const Publisher* begin_flush(const canopy_node& handle) {
  handle.node->require_open();
  Publisher& flusher = *handle.publisher();
  flusher.state = Publisher::State::flushes;
  // On a peer, a flush waits for every thread.
  return flusher.is_batch || (handle.node->is_client && flusher.has_published) ? &flusher : nullptr;
}

std::string unacknowledged_text(std::size_t count) {
  return fmt::format("{} {} not yet acknowledged", count,
                     count == 1 ? "message is" : "messages are");
}

std::atomic<int> failure_status = 0;

void replace_success(int status, void* /*context*/) {
  if (status != 0) return;
  static_cast<void>(std::fflush(nullptr));
  ::_exit(failure_status);
}

}  // namespace
}  // namespace canopy::c_api

int canopy_publisher_open(canopy_node* node, canopy_node** publisher) {
  return canopy::c_api::open_publisher(node, publisher, false);
}

int canopy_batch_open(canopy_node* node, canopy_node** batch) {
  return canopy::c_api::open_publisher(node, batch, true);
}

int canopy_flush(canopy_node* node, uint64_t* mark, int timeout_ms, uint64_t* failures) {
  using namespace canopy::c_api;
  return guarded([&]() -> int {
    if (failures != nullptr) *failures = 0;
    const Publisher* const only = begin_flush(*required(node, "node"));
    // While the flush goes on, its failures stay for the next attempt.
    if (const std::size_t open = node->node->window.flush(Deadline(timeout_ms), mark, only))
      return fail(CANOPY_TIMED_OUT, unacknowledged_text(open));
    node->node->failures().collect(*node->publisher()).report(failures);
    return CANOPY_OK;
  });
}

int canopy_start_flush(canopy_node* node, int timeout_ms, uint64_t* failures, canopy_call** call) {
  using namespace canopy::c_api;
  return guarded_start(call, [&] {
    if (failures != nullptr) *failures = 0;
    const Publisher* const only = begin_flush(*required(node, "node"));
    NodeState& state = *node->node;
    const Deadline deadline(timeout_ms);
    const auto flushed = std::make_shared<OperationWith<>>(state.context(), deadline);
    state.window.flush(flushed, only);
    const auto conclude = [&state, &outcome = flushed->outcome, flusher = node->publisher(),
                           failures] {
      if (std::get<0>(outcome))
        throw CallError(CANOPY_TIMED_OUT, unacknowledged_text(state.window.size()));
      state.failures().collect(*flusher).report(failures);
    };
    return_or_await(node->node, flushed, deadline, call, conclude);
  });
}

int canopy_start_await_room(canopy_node* node, int timeout_ms, canopy_call** call) {
  using namespace canopy::c_api;
  return guarded_start(call, [&] {
    NodeState& state = *required(node, "node")->node;
    state.require_open();
    const Deadline deadline(timeout_ms);
    const auto waited = std::make_shared<OperationWith<>>(state.context(), deadline);
    state.window.await_room(waited);
    return_or_await(node->node, waited, deadline, call, [] {});
  });
}

int canopy_take_repeated_failures(canopy_node* publisher, uint64_t* failures) {
  using namespace canopy::c_api;
  return guarded([&] {
    if (failures != nullptr) *failures = 0;
    NodeState& state = *required(publisher, "publisher")->node;
    state.require_open();
    if (!publisher->own_publisher || publisher->publisher()->is_batch)
      throw CallError(CANOPY_INVALID, "pass a handle of canopy_publisher_open()");
    state.failures().collect_repeated(*publisher->publisher()).report(failures);
  });
}

int canopy_fail_at_exit(int status) {
  using namespace canopy::c_api;
  if (status < 1 || status > 255) return fail(CANOPY_INVALID, "the status must be from 1 to 255");
  if (failure_status.exchange(status) == 0 && ::on_exit(replace_success, nullptr) != 0)
    return fail(CANOPY_LIMIT, "there is no room for another exit handler");
  return CANOPY_OK;
}
