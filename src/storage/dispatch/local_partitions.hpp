// The partitions that this gateway serves. It passes calls to them in batches, and lets an answer
// out only while the partition's lease holds: many answers need no commit, so the database's
// fencing alone would not stop a deposed owner from giving them.
#pragma once

#include <map>

#include "storage/dispatch/loop.hpp"
#include "storage/dispatch/request.hpp"

namespace canopy::routing {

class LocalPartitions {
 public:
  using HasLease = std::function<bool()>;  // thread-safe
  using Handler = std::function<Outcome(const queue::ExtensionCall& call)>;

  explicit LocalPartitions(Loop& loop) : loop_(loop) {}

  void attach(const PartitionId& id, gateway::Service& service, HasLease has_lease);
  // The service is not used after this call.
  void detach(const PartitionId& id);
  bool serves(const PartitionId& id) const;
  bool was_attached_after(const PartitionId& id, MonoTime time) const;
  // Of the first partition that has one.
  std::string problem() const;

  // Answers the calls of an extension on the loop, in place of the partition.
  void intercept(const std::string& extension, Handler handler) {
    handlers_[extension] = std::move(handler);
  }

  // Never replies within the call, and may never reply after cancel(), which takes the result.
  std::shared_ptr<gateway::Call> submit(const PartitionId& id, queue::Caller caller,
                                        queue::Action action, std::shared_ptr<gateway::Call> client,
                                        Reply reply);
  void cancel(const PartitionId& id, const std::shared_ptr<gateway::Call>& call);
  void give_back(const PartitionId& id, const QueueName& queue, std::vector<std::string> handles);

 private:
  class LeasedCall;
  struct Served {
    gateway::Service* service = nullptr;
    std::shared_ptr<const HasLease> has_lease;
    std::vector<gateway::Ask> asks;
    MonoTime attached;
  };

  void flush();

  Loop& loop_;
  std::map<PartitionId, Served> served_;
  std::map<std::string, Handler> handlers_;
  bool flush_due_ = false;
};

}  // namespace canopy::routing
