// Waits for publishes, and gives tasks and batches handles of their own.
#include <cstdio>
#include <cstdlib>

#include <fmt/format.h>
#include <unistd.h>

#include "c_api/started_call.hpp"

namespace canopy::c_api {
namespace {

NodeState& open_state(canopy_node* node) {
  NodeState& state = *required(node, "node")->node;
  state.require_open();
  return state;
}

int open_publisher(canopy_node* node, canopy_node** handle, Publisher::Kind kind) {
  return guarded([&] {
    canopy_node*& result = result_place(handle, "handle");
    NodeState& state = open_state(node);
    result = new canopy_node{node->node, state.failures().open(kind)};
  });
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
  return canopy::c_api::open_publisher(node, publisher, canopy::c_api::Publisher::Kind::task);
}

int canopy_batch_open(canopy_node* node, canopy_node** batch) {
  return canopy::c_api::open_publisher(node, batch, canopy::c_api::Publisher::Kind::batch);
}

int canopy_flush(canopy_node* node, uint64_t* mark, int timeout_ms, uint64_t* failures) {
  using namespace canopy::c_api;
  return guarded([&]() -> int {
    if (failures != nullptr) *failures = 0;
    NodeState& state = open_state(node);
    if (const std::size_t open = state.window.flush(Deadline(timeout_ms), mark, node->publisher))
      return fail(CANOPY_TIMED_OUT, unacknowledged_text(open));
    state.failures().for_flush(node->publisher).report(failures);
    return CANOPY_OK;
  });
}

int canopy_start_flush(canopy_node* node, int timeout_ms, uint64_t* failures, canopy_call** call) {
  using namespace canopy::c_api;
  return guarded_start(call, [&] {
    if (failures != nullptr) *failures = 0;
    NodeState& state = open_state(node);
    const Deadline deadline(timeout_ms);
    const auto flushed = std::make_shared<OperationWith<>>(state.context(), deadline);
    state.window.after_earlier(node->publisher, flushed, [&ended = *flushed] { ended.succeed(); });
    const auto conclude = [&state, &outcome = flushed->outcome, flusher = node->publisher,
                           failures] {
      if (std::get<0>(outcome))
        throw CallError(CANOPY_TIMED_OUT, unacknowledged_text(state.window.size()));
      state.failures().for_flush(flusher).report(failures);
    };
    return_or_await(node->node, flushed, deadline, call, conclude);
  });
}

int canopy_start_await_room(canopy_node* node, int timeout_ms, canopy_call** call) {
  using namespace canopy::c_api;
  return guarded_start(call, [&] {
    NodeState& state = open_state(node);
    const Deadline deadline(timeout_ms);
    const auto waited = std::make_shared<OperationWith<>>(state.context(), deadline);
    state.window.after_room(waited, [&ended = *waited] { ended.succeed(); });
    return_or_await(node->node, waited, deadline, call, [] {});
  });
}

int canopy_take_failures(canopy_node* node, uint64_t* failures) {
  using namespace canopy::c_api;
  return guarded([&] {
    if (failures != nullptr) *failures = 0;
    open_state(node).failures().take(node->publisher).report(failures);
  });
}

int canopy_fail_at_exit(int status) {
  using namespace canopy::c_api;
  if (status < 1 || status > 255) return fail(CANOPY_INVALID, "the status must be from 1 to 255");
  if (failure_status.exchange(status) == 0 && ::on_exit(replace_success, nullptr) != 0)
    return fail(CANOPY_LIMIT, "there is no room for another exit handler");
  return CANOPY_OK;
}
