// What file distribution needs from its surroundings: time, other threads, and groups. A Node,
// a connection to a daemon and the tests' simulation implement it.
//
// Everything runs on one thread, and no handler runs within the call that it was passed to.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <canopy/error.hpp>
#include <canopy/file_transfer.hpp>

#include "base/buffer.hpp"
#include "base/id.hpp"
#include "base/time.hpp"

namespace canopy::files {

// A fault of a file, a disk or a manifest, which ends its transfer.
class FileError : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

// Offloaded work reports it as errc::limit.
class NoSpace : public FileError {
 public:
  using FileError::FileError;
};

struct Problem {
  errc code = {};
  std::string text = {};

  explicit operator bool() const noexcept { return code != errc{}; }
  // Whether trying again cannot help.
  bool is_final() const noexcept {
    return code == errc::denied || code == errc::bad_name || code == errc::too_large ||
           code == errc::name_conflict;
  }
};

struct Locality {
  std::string group;    // the named group
  std::string creator;  // of it and all companion groups; not empty
  std::string host;
  Id peer;
  std::size_t payload_bytes_max = 0;
  std::string machine = {};  // this process's own host name
};

// What a group's root knows of who may publish.
struct Restriction {
  bool created = false;
  bool restricted = false;
};

// Answers a request, or declines it with nothing. It is empty for a message that is no request.
using Respond = std::function<void(const std::optional<Buffer>&)>;

struct Interest {
  // Returns whether it has called `respond`, or will. Otherwise a request is declined.
  using OnMessage = std::function<bool(const Buffer& payload, const Respond& respond)>;

  std::string group;
  OnMessage on_message;
  std::uint32_t requests = 0;  // as in JoinOptions
  // Starts with the last message, or an empty one if there is none. A loss of messages then counts
  // as a failure of the membership, so that joining again brings the last one.
  bool last = false;
  // The last message comes only once the peer has a majority of its neighbours.
  bool needs_majority = false;
};

class Env {
 public:
  using Task = std::function<void()>;
  using Done = std::function<void(const Problem&)>;
  using OnReplies = std::function<void(const Problem&, const std::vector<Buffer>&)>;
  using OnRestriction = std::function<void(const Problem&, const Restriction&)>;

  // The limit for the replies to a request to all.
  static constexpr std::chrono::milliseconds members_time{3000};

  explicit Env(Locality locality) : here(std::move(locality)) {}
  virtual ~Env() = default;

  virtual MonoTime now() const = 0;
  virtual WallTime wall_time() const = 0;
  virtual std::string random_bytes(std::size_t count) = 0;
  virtual void post(Task task) = 0;
  // Runs slow disk work on another thread, in order. `done` gets what the work has thrown.
  virtual void offload(Task work, Done done) = 0;
  // Runs work on a pool of threads, in any order. It blocks while the pool is far behind, which
  // bounds the memory and slows the sender.
  virtual void parallel(Task work, Done done) = 0;
  virtual std::size_t threads() const = 0;

  // `on_state` is called without a problem once joined, and with one when the membership fails.
  // The result leaves the group.
  virtual Task join(const Interest& interest, Done on_state) = 0;
  virtual void publish(const std::string& group, Buffer payload, Done done) = 0;
  virtual void request(const std::string& group, Buffer payload, bool to_all, OnReplies done) = 0;
  virtual void create(const std::string& group, Done done) = 0;
  virtual void remove(const std::string& group, Done done) = 0;
  // Of the named group.
  virtual void ask_restriction(OnRestriction done) = 0;

  const Locality here;
};

// Returns what the work has thrown.
inline Problem attempt(const Env::Task& work) {
  try {
    work();
    return {};
  } catch (const NoSpace& error) {
    return {errc::limit, error.what()};
  } catch (const std::exception& error) {
    return {errc::unavailable, error.what()};
  }
}

// Makes handlers that do nothing once this object is gone.
class Lifetime {
 public:
  template <class Handler>
  auto guard(Handler handler) const {
    return [alive = std::weak_ptr(token_), handler = std::move(handler)](const auto&... values) {
      using Result = decltype(handler(values...));
      return alive.expired() ? Result() : handler(values...);
    };
  }

 private:
  std::shared_ptr<char> token_ = std::make_shared<char>();
};

// A send, a receive, or another command. Its owner calls tick() until it has an outcome.
class Job {
 public:
  static constexpr std::chrono::milliseconds tick_interval{50};

  virtual ~Job() = default;
  virtual void tick() = 0;
  virtual void stop(const Problem& reason) { outcome_ = reason; }
  virtual std::vector<FileTransfer> transfers() const = 0;
  const std::optional<Problem>& outcome() const noexcept { return outcome_; }

 protected:
  std::optional<Problem> outcome_;
};

}  // namespace canopy::files
