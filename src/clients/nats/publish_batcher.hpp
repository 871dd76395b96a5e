// Publishes what one client has sent in batches: one for each group, and one named batch for all
// that goes to routes, patterns, queue groups and inboxes.
//
// Compared with Node::async_publish, that saves a handler for each message. It also saves waking
// this thread for an acknowledgement that nobody waits for, which matters to a lone request. Used
// on the node's executor only.
#pragma once

#include <atomic>

#include <boost/unordered/unordered_flat_map.hpp>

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
    virtual void on_completed(std::size_t cost, std::uint64_t period) = 0;
  };

  enum class Route : std::uint8_t {
    named,       // the subject has no access list
    wanted,      // the client's right must be checked, and its order among subjects kept
    group,       // only the right must be checked
    open_group,  // a message for it has been added since the last flush
    none,        // use Node::async_publish
  };

  // The token must outlive it.
  PublishBatcher(Hub& hub, const std::string& token, std::uint64_t sender)
      : hub_(hub), token_(token), sender_(sender) {}
  void set_owner(std::weak_ptr<Owner> owner) { owner_ = std::move(owner); }

  Route route_of(const GroupName& subject) const;
  // Returns false, and adds nothing, if the message is not for a batch.
  bool add(Route route, const std::string& subject, const Headers& headers,
           std::string_view payload, std::string_view id, std::size_t cost, bool is_request);
  void flush();
  std::size_t open_groups() const noexcept { return groups_.size(); }

  // Returns the cost of the messages that have completed without a call of on_completed(). That
  // happens only while the owner is not `waiting`.
  std::size_t collect(bool waiting);
  // Flushes, and gives later messages this period. Returns what collect() would.
  std::size_t begin_period(std::uint64_t period);

 private:
  struct Unreported {
    std::atomic<std::size_t> cost = 0;
    std::atomic<bool> awaited = false;
    std::uint64_t period = 0;
  };
  struct OpenBatch {
    std::string group = {};  // empty for the named batch
    wire::BatchWriter writer = {};
    std::size_t bytes = 0;
    std::size_t cost = 0;
    bool has_requests = false;
    std::shared_ptr<wire::LogLabels> labels = nullptr;
  };
  struct Flight;

  void send(OpenBatch& batch);

  Hub& hub_;
  const std::string& token_;
  const std::uint64_t sender_;
  std::weak_ptr<Owner> owner_;
  std::shared_ptr<Unreported> unreported_ = std::make_shared<Unreported>();
  unsigned unawaited_batches_ = 0;  // since the owner last waited
  OpenBatch named_;
  std::vector<OpenBatch> groups_;  // in the order of their first messages
  boost::unordered_flat_map<std::string, std::size_t> group_places_;
};

}  // namespace canopy::clients::nats
