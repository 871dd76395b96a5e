// The gateway of this daemon, as its clients reach it: as the owner of its queues and topics,
// without signatures. A daemon that is built without a gateway needs only this header. Used on the
// hub's executor.
#pragma once

#include <functional>
#include <future>
#include <string>
#include <vector>

#include <boost/json/object.hpp>

#include <canopy/bridge.hpp>
#include <canopy/detail/initiate.hpp>
#include <canopy/inspect.hpp>

#include "base/time.hpp"
#include "clients/session/result.hpp"

namespace canopy::clients {

class Queues {
 public:
  using CallId = std::uint64_t;
  struct Call {
    std::string_view action;      // of SQS, or "SNS.ACTION", or "Storage.COMMAND"
    std::string_view parameters;  // in AWS's JSON form, like the answer
    std::string account = {};     // empty selects the gateway's default, as for the region
    std::string region = {};
    Duration timeout = {};  // none if zero
    // For a client that may use only some queues. It is given the queue that the parameters name,
    // and may throw out of call(). Such a call never creates its queue.
    std::function<void(std::string_view name, bool is_in_default_place)> check_queue = {};
  };
  using Answered = std::function<void(unsigned status, std::string body)>;

  virtual ~Queues() = default;

  // Returns 0 if it has answered within the call.
  virtual CallId call(const Call& call, Answered done) = 0;
  // There will be no answer. Messages that were on their way return to their queue.
  virtual void cancel(CallId id) = 0;

  virtual void add_bridge(BridgeSpec spec, detail::Completion<BridgeInfo> done) = 0;
  virtual void remove_bridge(BridgeSpec spec, UnstoredMessages unstored,
                             detail::Completion<> done) = 0;
  virtual void list_bridges(detail::Completion<std::vector<BridgeInfo>> done) = 0;

  // The result of the verb of this name.
  virtual void rates(ResultHandler done) = 0;

  // Writes a consistent copy of the embedded store.
  virtual std::future<void> checkpoint(const std::string& directory) = 0;
  // What that copy lacks, for people; empty if it has all queues.
  virtual std::string checkpoint_omission() const = 0;
  virtual std::vector<Counter> counters() const = 0;
  virtual std::string problem() const = 0;
  // The gateway's URL, and its default account and region.
  virtual boost::json::object describe() const = 0;
};

}  // namespace canopy::clients
