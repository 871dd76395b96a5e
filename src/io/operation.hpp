// One asynchronous operation of the public interface, from its start to its one
// completion.
//
// Whoever claims it first completes it: its work, its cancellation slot, or its
// end of life (an operation that everybody forgot completes with
// errc::shutting_down, so that no handler is ever lost). The handler runs on
// its associated executor, by way of the node's, never within the call that
// claimed. Until then the operation counts as work of both. Thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>

#include <boost/asio/any_completion_executor.hpp>
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/associated_executor.hpp>
#include <boost/asio/cancellation_type.hpp>
#include <boost/asio/execution/outstanding_work.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/prefer.hpp>
#include <boost/system/error_code.hpp>

#include <canopy/detail/initiate.hpp>
#include <canopy/error.hpp>

#include "base/dialability.hpp"
#include "base/prefetch.hpp"
#include "base/promise.hpp"
#include "io/completion_scope.hpp"

namespace canopy::node {

template <class... Results>
class Operation final : public Promise<Results...>,
                        public std::enable_shared_from_this<Operation<Results...>> {
 public:
  using Handler = detail::Completion<Results...>;
  using Error = boost::system::error_code;

  // `cancelled` is called, on whatever thread, when a cancellation has completed it.
  static std::shared_ptr<Operation> start(const boost::asio::any_io_executor& executor,
                                          Handler handler,
                                          std::function<void()> cancelled = nullptr) {
    auto operation = std::make_shared<Operation>(executor, std::move(handler));
    operation->listen_for_cancellation(std::move(cancelled));
    return operation;
  }

  Operation(const boost::asio::any_io_executor& executor, Handler handler)
      : executor_(boost::asio::require(tracked(executor), boost::asio::execution::blocking.never)),
        handler_(std::move(handler)) {
    // Converting the node's executor allocates, so that is done only for a handler that has its
    // own.
    using Own = boost::asio::any_completion_executor;
    const auto own = boost::asio::get_associated_executor(handler_, Own());
    if (own && own != Own(executor)) handler_executor_ = tracked(own);
  }
  Operation(const Operation&) = delete;
  Operation& operator=(const Operation&) = delete;
  ~Operation() override {
    if (this->claim()) Operation::finish(errc::shutting_down, Results{}...);
  }

  // Set before the operation is handed to another thread.
  void explain_with(std::shared_ptr<const Dialability> node) { dialability_ = std::move(node); }

  // Only after claim().
  void finish(Error error, Results... results) override {
    finish_with(error, [values = std::tuple<Results...>(std::move(results)...)]() mutable {
      return std::move(values);
    });
  }
  // The same, but `make` returns the results as a tuple, on the handler's executor.
  template <class Make>
  void finish_with(Error error, Make&& make) {
    if (error && dialability_) error = dialability_->explain(error);
    Call<Make> call{std::move(handler_), error, std::forward<Make>(make)};
    if (handler_executor_) {
      auto pass_on = [executor = std::move(*handler_executor_), call = std::move(call)]() mutable {
        executor.execute(std::move(call));
      };
      CompletionScope::post(std::move(*executor_), std::move(pass_on), false);
    } else {
      CompletionScope::post(std::move(*executor_), std::move(call), true);
    }
    executor_.reset();
    handler_executor_.reset();
  }

 private:
  using Stage = typename Promise<Results...>::Stage;

  template <class Make>
  struct Call {
    Handler handler;
    Error error;
    Make make;

    void operator()() {
      boost::asio::get_associated_cancellation_slot(handler).clear();
      std::apply([&](auto&&... value) { std::move(handler)(error, std::move(value)...); }, make());
    }
    void prefetch() const noexcept {
      prefetch_target(handler);
      if constexpr (Prefetches<Make>) make.prefetch();
    }
  };

  template <class Executor>
  static Executor tracked(const Executor& executor) {
    return boost::asio::prefer(executor, boost::asio::execution::outstanding_work.tracked);
  }

  void listen_for_cancellation(std::function<void()> cancelled) {
    auto slot = boost::asio::get_associated_cancellation_slot(handler_);
    if (!slot.is_connected()) return;
    slot.assign([weak = this->weak_from_this(),
                 cancelled = std::move(cancelled)](boost::asio::cancellation_type type) {
      if (type == boost::asio::cancellation_type::none) return;
      const auto operation = weak.lock();
      const bool total = type == boost::asio::cancellation_type::total;
      if (!operation || !(total ? operation->leave_start(Stage::claimed) : operation->claim()))
        return;
      if (cancelled) cancelled();
      operation->finish(errc::cancelled, Results{}...);
    });
  }

  std::optional<boost::asio::any_io_executor> executor_;
  std::optional<boost::asio::any_completion_executor> handler_executor_;  // if it is another
  Handler handler_;
  std::shared_ptr<const Dialability> dialability_;
};

// Fails an operation that cannot start. In the child of a fork(), no thread may be running the
// executor, and waking it would wake the parent's. The handler then runs within this call.
template <class... Results>
void refuse(const boost::asio::any_io_executor& executor, detail::Completion<Results...> done,
            boost::system::error_code error) {
  if (error_cause(error) == ErrorCause::forked) return std::move(done)(error, Results{}...);
  Operation<Results...>::start(executor, std::move(done))->fail(error);
}

}  // namespace canopy::node
