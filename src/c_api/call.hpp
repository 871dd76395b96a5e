// The boundary of the C library: failures become a code and this thread's message, and results
// become C texts.
#pragma once

#include <chrono>
#include <optional>
#include <stdexcept>
#include <string>

#include <boost/json/fwd.hpp>
#include <boost/system/error_code.hpp>

#include <canopy/canopy.h>

namespace canopy::c_api {

class CallError : public std::runtime_error {
 public:
  CallError(int number, const std::string& text) : std::runtime_error(text), code(number) {}
  // `subject` is what the call was about, such as a group.
  explicit CallError(const boost::system::error_code& error, const std::string& subject = {})
      : CallError(error.value(), (subject.empty() ? "" : subject + ": ") + error.message()) {}

  int code;
};

// Stores the message, and returns the code.
int fail(int code, std::string_view text) noexcept;
int fail_with_current_exception() noexcept;

// Runs the body of a function, which may return a code.
template <class Body>
int guarded(const Body& body) noexcept {
  try {
    if constexpr (std::is_void_v<decltype(body())>) {
      body();
      return CANOPY_OK;
    } else {
      return body();
    }
  } catch (...) {
    return fail_with_current_exception();
  }
}

template <class T>
T* required(T* argument, const char* name) {
  if (argument == nullptr) throw CallError(CANOPY_INVALID, std::string(name) + " must not be null");
  return argument;
}

// A result is null unless the call succeeds.
template <class T>
T*& result_place(T** argument, const char* name) {
  return *required(argument, name) = nullptr;
}

std::string_view bytes_at(const void* data, std::size_t size);
// For canopy_free().
char* c_text(std::string_view text);
char* c_text(const boost::json::object& object);
// Replaces what is not printable UTF-8.
std::string printable(std::string_view text);

class Deadline {
 public:
  using Clock = std::chrono::steady_clock;

  // A negative timeout sets no limit.
  explicit Deadline(int timeout_ms)
      : at_(timeout_ms < 0 ? std::nullopt
                           : std::optional(Clock::now() + std::chrono::milliseconds(timeout_ms))) {}

  // Rounded up, and -1 without a limit.
  int left_ms() const {
    if (!at_) return -1;
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(*at_ - Clock::now());
    return static_cast<int>(std::max<std::int64_t>(left.count(), 0));
  }

  bool is_before(const Deadline& other) const { return at_ && (!other.at_ || *at_ < *other.at_); }

  // Returns whether the condition holds.
  template <class Variable, class Lock, class Condition>
  bool wait(Variable& changed, Lock& lock, const Condition& condition) const {
    if (at_) return changed.wait_until(lock, *at_, condition);
    changed.wait(lock, condition);
    return true;
  }

 private:
  std::optional<Clock::time_point> at_;
};

}  // namespace canopy::c_api
