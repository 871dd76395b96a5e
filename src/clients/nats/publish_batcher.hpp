// Publishes what one client has sent to patterns, queue groups and inboxes in one named batch.
//
// Compared with Node::async_publish, that saves a handler for each message. It also saves waking
// this thread for an acknowledgement that nobody waits for, which matters to a lone request. Used
// on the node's executor only.
#pragma once

#include <atomic>

#include "clients/session/session.hpp"

namespace canopy::clients::nats {

class PublishBatcher {
 public:
  class Owner {
   public:
    virtual ~Owner() = default;
    // For a message that failed, or for a request that found nobody or went to a group.
    virtual void on_outcome(std::string_view subject, Content content, error_code error,
                            const PublishResult& result) = 0;
    // Messages of this total cost have completed. It follows their outcomes.
    virtual void on_completed(std::size_t cost) = 0;
  };

  explicit PublishBatcher(Hub& hub) : hub_(hub) {}

  // Whether add() takes messages with this name. Such a name has no access list.
  bool serves(const GroupName& subject) const;
  // Returns false, and adds nothing, if the message does not fit into the open batch.
  bool add(std::string_view subject, const Headers& headers, std::string_view payload,
           std::size_t cost, bool is_request);
  bool empty() const noexcept { return writer_.count() == 0; }
  void flush(const std::weak_ptr<Owner>& owner, const std::string& token);

  // Returns the cost of the messages that have completed without a call of on_completed(). That
  // happens only while the owner is not `waiting`.
  std::size_t collect(bool waiting);

 private:
  struct Unreported {
    std::atomic<std::size_t> cost = 0;
    std::atomic<bool> awaited = false;
  };
  struct Flight;

  Hub& hub_;
  const std::shared_ptr<Unreported> unreported_ = std::make_shared<Unreported>();
  wire::BatchWriter writer_;
  std::size_t bytes_ = 0;
  std::size_t cost_ = 0;
  bool has_requests_ = false;
};

}  // namespace canopy::clients::nats
