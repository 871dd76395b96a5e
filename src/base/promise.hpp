// The result that an operation owes to its caller. Whoever claims it first delivers it: the work,
// or a cancellation. A subclass decides where the caller's handler runs (io/operation.hpp).
// Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <utility>

#include <boost/system/error_code.hpp>

namespace canopy {

template <class... Results>
class Promise {
 public:
  using Error = boost::system::error_code;

  virtual ~Promise() = default;

  // True for the one caller that has to finish() it.
  bool claim() noexcept {
    return stage_.exchange(Stage::claimed, std::memory_order_acq_rel) != Stage::claimed;
  }
  bool claimed() const noexcept { return stage_.load(std::memory_order_acquire) == Stage::claimed; }

  // Call before the first side effect: total cancellation is ignored from then on. Returns false
  // if the operation was cancelled first.
  bool commit() noexcept { return leave_start(Stage::committed); }

  // Only after claim(). It must not run the handler within this call.
  virtual void finish(Error error, Results... results) = 0;

  // Unless somebody else has claimed it.
  void complete(Error error, Results... results) {
    if (claim()) finish(error, std::move(results)...);
  }
  void fail(Error error) { complete(error, Results{}...); }

 protected:
  enum class Stage : std::uint8_t { started, committed, claimed };

  bool leave_start(Stage next) noexcept {
    Stage expected = Stage::started;
    return stage_.compare_exchange_strong(expected, next, std::memory_order_acq_rel);
  }

 private:
  std::atomic<Stage> stage_ = Stage::started;
};

}  // namespace canopy
