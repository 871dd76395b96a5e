// Keeps the failures of a node's publishes until the program takes them. Thread-safe.
#pragma once

#include <map>
#include <mutex>

#include "c_api/call.hpp"

namespace canopy::c_api {

struct FailureCount {
  void add(const FailureCount& more);
  CallError error() const;
  // Stores the count unless `place` is null, and throws the error if there is one.
  void report(std::uint64_t* place) const;

  std::uint64_t count = 0;
  // Of the first failure.
  int code = CANOPY_OK;
  std::string text = {};
};

// The handle through which a message was published.
struct Publisher {
  enum class Kind : std::uint8_t {
    node,
    task,   // of canopy_publisher_open(); the node inherits its failures when it is freed
    batch,  // its failures are only logged once it is freed
  };

  Kind kind = Kind::node;
  std::uint64_t id = 0;
};

class PublishFailures {
 public:
  Publisher open(Publisher::Kind kind);
  void release(const Publisher& publisher);

  void add(const Publisher& publisher, const CallError& error);
  FailureCount take(const Publisher& publisher);
  // The node's failures stay, so that no caller's flush hides them from another.
  FailureCount for_flush(const Publisher& publisher);
  // All that are untaken, except those of batches.
  FailureCount of_plain_publishes();
  FailureCount take_all();

 private:
  using Accounts = std::map<std::uint64_t, FailureCount>;  // by the id of an open handle

  Accounts& accounts_of(const Publisher& publisher) {
    return publisher.kind == Publisher::Kind::batch ? batches_ : plain_;
  }

  std::mutex mutex_;
  Accounts plain_{{0, {}}};
  Accounts batches_;
  std::uint64_t last_id_ = 0;
};

}  // namespace canopy::c_api
