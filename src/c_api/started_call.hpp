// Runs the body of a canopy_start_ function. Without a place for the call, it also waits for the
// result, which is how the blocking functions work.
#pragma once

#include "c_api/node_state.hpp"

struct canopy_call {
  std::shared_ptr<canopy::c_api::NodeState> node;
  std::shared_ptr<canopy::c_api::Operation> operation;
  std::function<void()> finish;  // stores the result or throws, on the thread that waits
  std::atomic<bool> is_finished = false;
};

namespace canopy::c_api {

// Like guarded(). The call is null unless it has started.
template <class Body>
int guarded_start(canopy_call** place, const Body& body) noexcept {
  if (place != nullptr) *place = nullptr;
  return guarded(body);
}

// Hands the operation over as a call, or else waits for it. `conclude` follows its end.
void return_or_await(const std::shared_ptr<NodeState>& state,
                     const std::shared_ptr<Operation>& operation, const Deadline& deadline,
                     canopy_call** place, std::function<void()> conclude);

// Calls start(node, handler), and later finish(error, results...).
template <class... Results, class Start, class Finish>
void start_call(const std::shared_ptr<NodeState>& state, const Deadline& deadline,
                canopy_call** place, const Start& start, Finish finish,
                Operation::OnCancel on_cancel = Operation::OnCancel::abandon) {
  const auto operation =
      std::make_shared<OperationWith<Results...>>(state->context(), deadline, on_cancel);
  state->with_node([&](Node& node) { start(node, operation->handler()); });
  auto conclude = [&state = *state, &outcome = operation->outcome, finish = std::move(finish)] {
    if (auto& error = std::get<0>(outcome); error == errc::timed_out)
      error = state.dialability->explain(error);
    std::apply(finish, outcome);
  };
  return_or_await(state, operation, deadline, place, std::move(conclude));
}

// For work that blocks, and that a node does only once. As a started call, it gets a thread and
// cannot be cancelled. The optional `text` gets what it returns.
void start_blocking_call(const std::shared_ptr<NodeState>& state, canopy_call** place, char** text,
                         std::function<std::string()> work);

}  // namespace canopy::c_api
