// An operation of a node that a thread or an event loop waits for. Thread-safe.
#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>

#include <canopy/error.hpp>

#include "c_api/call.hpp"

namespace canopy::c_api {

class Operation : public std::enable_shared_from_this<Operation> {
 public:
  enum class OnCancel : std::uint8_t {
    abandon,   // the call ends at once, and the node drops the work
    withdraw,  // work without any effect so far ends with errc::cancelled; other work goes on
  };

  // `completions` runs its handler. The deadline cancels it.
  Operation(boost::asio::io_context& completions, const Deadline& deadline,
            OnCancel on_cancel = OnCancel::abandon)
      : completions_(completions), deadline_(deadline), on_cancel_(on_cancel) {}

  // Returns whether it has ended.
  bool wait(const Deadline& limit);
  // Calls `on_end` once it has ended, on any thread.
  void watch(std::function<void()> on_end);
  // Ends it without a result, unless it has ended.
  void cancel();
  // Only the first call stores its result, and returns true.
  bool end(const std::function<void()>& store);

 protected:
  void release_timer();

  // These belong to the thread of the completions.
  boost::asio::cancellation_signal signal_;
  std::optional<boost::asio::steady_timer> timer_;

 private:
  void withdraw();

  boost::asio::io_context& completions_;
  const Deadline deadline_;
  const OnCancel on_cancel_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::function<void()> on_end_;
  std::atomic<bool> has_ended_ = false;
};

template <class... Results>
class OperationWith final : public Operation {
 public:
  using Operation::Operation;

  auto handler() {
    return boost::asio::bind_cancellation_slot(
        signal_.slot(),
        [this, self = shared_from_this()](boost::system::error_code error, Results... values) {
          timer_.reset();
          end([&] { outcome = {error, std::move(values)...}; });
        });
  }

  // Instead of the handler, on any thread.
  void succeed() {
    if (end([this] { std::get<0>(outcome) = {}; })) release_timer();
  }

  // Read it only after the end.
  std::tuple<boost::system::error_code, Results...> outcome{errc::timed_out, Results()...};
};

}  // namespace canopy::c_api
