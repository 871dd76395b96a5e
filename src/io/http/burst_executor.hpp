// An Asio executor that runs a chain of posted functions within one turn of the event loop.
//
// Beast posts once for each message that it reads. On the loop's own executor, a publisher's
// buffered messages would each be delivered alone, with one write per subscriber. Here they are
// read together and form a batch. Every chain must end by itself. Not thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/post.hpp>

#include "base/fifo.hpp"

namespace canopy::net {

class BurstExecutor {
 public:
  // A constructor with this parameter would make Asio's executor traits recursive.
  static BurstExecutor on(boost::asio::any_io_executor loop) {
    BurstExecutor executor;
    executor.state_ = std::make_shared<State>(State{std::move(loop), {}, false});
    return executor;
  }

  template <class Function>
  void execute(Function function) const {
    state_->ready.push(std::move(function));
    if (std::exchange(state_->scheduled, true)) return;
    schedule();
  }

  boost::asio::execution_context& query(boost::asio::execution::context_t property) const noexcept {
    return boost::asio::query(state_->loop, property);
  }
  static constexpr boost::asio::execution::blocking_t query(
      boost::asio::execution::blocking_t) noexcept {
    return boost::asio::execution::blocking.never;
  }
  BurstExecutor require(boost::asio::execution::blocking_t::never_t) const { return *this; }
  bool operator==(const BurstExecutor&) const noexcept = default;

 private:
  struct State {
    boost::asio::any_io_executor loop;
    Fifo<std::move_only_function<void()>> ready;
    bool scheduled;
  };

  void schedule() const {
    boost::asio::post(state_->loop, [state = state_] {
      while (!state->ready.empty()) state->ready.pop()();
      state->scheduled = false;
    });
  }

  std::shared_ptr<State> state_;
};

}  // namespace canopy::net
