// Why a client of a daemon cannot go on: what() says what is wrong and what to do.
#pragma once

#include <stdexcept>
#include <string>
#include <utility>

#include <canopy/error.hpp>

namespace canopy::client {

class Failure : public std::runtime_error {
 public:
  // `code`: the daemon's number of the error (canopy/error.hpp), or 0.
  // `cause`: its number of the ErrorCause.
  explicit Failure(const std::string& text, unsigned code = 0, unsigned cause = 0)
      : std::runtime_error(text), code_(code), cause_(cause) {}
  // `queue_code`: AWS's name of the error, as QueueDoesNotExist.
  Failure(const std::string& text, std::string queue_code)
      : std::runtime_error(text), queue_code_(std::move(queue_code)) {}
  // Another one's, in other words.
  Failure(const std::string& text, const Failure& cause)
      : std::runtime_error(text),
        code_(cause.code_),
        cause_(cause.cause_),
        queue_code_(cause.queue_code_),
        disconnected_(cause.disconnected_) {}

  // A connection to the daemon that had worked is gone.
  bool disconnected() const noexcept { return disconnected_; }
  void set_disconnected(bool disconnected) noexcept { disconnected_ = disconnected; }

  // It is a mistake in the options, although it may not have been thrown as a UsageError.
  bool is_usage() const noexcept { return is_usage_; }
  void set_usage(bool is_usage) noexcept { is_usage_ = is_usage; }

  bool is(errc error) const noexcept { return code_ == static_cast<unsigned>(error); }
  unsigned code() const noexcept { return code_; }
  unsigned cause() const noexcept { return cause_; }
  const std::string& queue_code() const noexcept { return queue_code_; }

 private:
  unsigned code_ = 0;
  unsigned cause_ = 0;
  std::string queue_code_;
  bool disconnected_ = false;
  bool is_usage_ = false;
};

// A mistake in the options.
class UsageError : public Failure {
 public:
  using Failure::Failure;
};

}  // namespace canopy::client
