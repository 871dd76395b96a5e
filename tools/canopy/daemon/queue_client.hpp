// Actions of the daemon's queues, in AWS JSON, over its control socket. One
// thread.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <boost/json/object.hpp>

#include "canopy/daemon/context.hpp"

namespace canopy::tools {

// The limits of one request, by AWS's rules.
inline constexpr std::uint64_t batch_entries_max = 10;
inline constexpr std::chrono::seconds receive_wait_max{20};

// What --account and --region say. Empty means the daemon's.
struct QueueScope {
  std::string account;
  std::string region;
};

struct QueueReply {
  std::string json;                // the action's answer
  std::optional<Failure> failure;  // in its place
  bool not_started = false;        // a daemon that is shutting down has refused it

  // Throws the failure.
  boost::json::object object() const;
};

class QueueClient {
 public:
  // `queue`: as the user called it; may be empty. The scope must outlive it.
  QueueClient(Context& context, const QueueScope& scope, std::string queue);

  Context& context() noexcept { return context_; }
  const std::string& queue() const noexcept { return queue_; }
  // The same for another queue.
  QueueClient of(std::string queue) const { return {context_, scope_, std::move(queue)}; }

  // Parameters with the queue's URL among them.
  boost::json::object parameters() const;

  // Starts an action; `done` comes from the context's client's run(), and need not
  // find this object any more. Throws Failure for what is too large.
  void start(std::string_view action, std::string json, std::function<void(QueueReply)> done);
  void start(std::string_view action, const boost::json::object& parameters,
             std::function<void(QueueReply)> done);

  // The result is filled when the answer arrives.
  std::shared_ptr<std::optional<QueueReply>> start(std::string_view action,
                                                   const boost::json::object& parameters);
  // Waits for the answer: --timeout, and `wait` on top of it. Throws Failure.
  boost::json::object ask(std::string_view action, const boost::json::object& parameters,
                          Duration wait = {});
  QueueReply ask(std::string_view action, std::string json, Duration wait = {});
  // A numeric attribute of the queue, or nothing if the daemon refuses to tell.
  std::optional<std::uint64_t> number(std::string_view attribute);
  // Listings leave out the stores that are away. Warns that `listed` may be missing if one is.
  bool reaches_all_storage(std::string_view listed);

 private:
  Context& context_;
  const QueueScope& scope_;
  std::string queue_;
};

// Throws UsageError unless the text is UTF-8, which the control protocol requires of names.
void require_utf8(std::string_view what, std::string_view text);

// The last step of a queue's URL.
std::string name_of(std::string_view queue);

// Whether a URL from the daemon ends in /ACCOUNT_REGION/NAME or /queue/REGION/ACCOUNT/NAME.
bool names_region(std::string_view url);

// HOST:PORT of a queue's URL; empty if it names none.
std::string_view host_of(std::string_view queue);
// A URL's path alone says which queue is meant, one of the daemon's in any case: says so if the
// host is not where the daemon's gateway listens, as one of its queues' URLs tells.
void tell_of_another_host(std::string_view queue, std::string_view own_url);
// The same for the client's queue, after asking the daemon for its URL.
void look_at_host(QueueClient& queues);

// A member that is text; empty if it is not there.
std::string text_of(const boost::json::object& object, std::string_view member);

// Adds what is wrong with the JSON attributes among the parameters of a refused action.
Failure explained(const Failure& failure, const boost::json::object& parameters);

// What the failed part of a batch's answer says first, if it has one.
std::optional<Failure> failure_in_batch(const QueueClient& queues,
                                        const boost::json::object& answer);

}  // namespace canopy::tools
