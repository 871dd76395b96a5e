// A value for monitoring that another thread has to measure. Concurrent callers share one
// measurement, and an expensive one is reused for a while. Used on one io_context's thread.
#pragma once

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>

#include "io/clock.hpp"

namespace canopy::clients {

template <class Value>
class SharedReading : public std::enable_shared_from_this<SharedReading<Value>> {
 public:
  // Gets null if no measurement has finished yet.
  using Handler = std::function<void(const Value*)>;
  // Reports on any thread.
  using Measure = std::function<void(std::function<void(Value)>)>;
  using Lifetime = Duration (*)(const Value&);

  static constexpr Duration wait_max = std::chrono::seconds(2);

  SharedReading(boost::asio::io_context& io, Measure measure, Lifetime lifetime)
      : io_(io), measure_(std::move(measure)), lifetime_(lifetime) {}

  // After wait_max, `done` gets the previous value, and the measurement goes on for later callers.
  void get(Handler done) {
    if (net::mono_now() < expires_) return done(value_.get());
    waiting_.push_back(std::move(done));
    if (waiting_.size() > 1) return;
    const auto weak = this->weak_from_this();
    timer_.expires_after(wait_max);
    timer_.async_wait([weak](boost::system::error_code cancelled) {
      if (const auto self = weak.lock(); self && !cancelled) self->answer();
    });
    if (std::exchange(measuring_, true)) return;
    measure_([&io = io_, weak](Value value) {
      boost::asio::post(io, [weak, measured = std::make_shared<const Value>(std::move(value))] {
        if (const auto self = weak.lock()) self->take(measured);
      });
    });
  }

  // Ends the waiting at once.
  void answer() {
    timer_.cancel();
    for (const Handler& done : std::exchange(waiting_, {})) done(value_.get());
  }

 private:
  void take(const std::shared_ptr<const Value>& value) {
    measuring_ = false;
    value_ = value;
    expires_ = net::mono_now() + lifetime_(*value);
    answer();
  }

  boost::asio::io_context& io_;
  const Measure measure_;
  const Lifetime lifetime_;
  boost::asio::steady_timer timer_{io_};
  std::shared_ptr<const Value> value_;
  MonoTime expires_{};
  bool measuring_ = false;
  std::vector<Handler> waiting_;
};

}  // namespace canopy::clients
