// The public operations that subscribe to groups and send messages, requests and replies.
// It runs on the overlay's thread, and the constructor's arguments must outlive it.
#pragma once

#include <canopy/publish.hpp>
#include <canopy/request.hpp>

#include "overlay/peer/common/batch_outcome.hpp"
#include "overlay/peer/common/peer_info_cache.hpp"
#include "overlay/peer/memberships/pattern_subscriptions.hpp"
#include "overlay/peer/memberships/queue_members.hpp"
#include "overlay/peer/offline_hold.hpp"
#include "overlay/peer/publish_gate.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::node {

class Messaging {
 public:
  Messaging(const OperationContext& node, Memberships& memberships, PatternSubscriptions& patterns,
            QueueMembers& queue_members, delivery::Parts& interest, OfflineHold& offline)
      : node_(node),
        memberships_(memberships),
        patterns_(patterns),
        queue_members_(queue_members),
        interest_(interest),
        offline_(offline) {}

  void join(const GroupName& group, JoinOptions options,
            std::shared_ptr<Promise<Subscription>> done);
  // `offset` is added to the offsets of the outcomes. The entries of a `named` batch must have
  // valid names, and the group's name must then be empty.
  void publish(const GroupName& group, wire::Batch batch, std::uint32_t offset,
               const PublishOptions& options, const BatchObserverRef& done, bool named,
               wire::LabelsRef labels);
  void prefetch_publishes(std::span<const std::string_view, 4> names) {
    node_.scribe().prefetch_publishes(names);
  }
  PublishGate& gate() noexcept { return gate_; }
  // Calls `done` once this node's members of these groups have got what the node has published to
  // them, or at the deadline. A root's acknowledgement can overtake the message in the tree.
  void when_own_messages_arrived(const std::set<GroupName>& groups, MonoTime deadline,
                                 const std::function<void()>& done);
  OfflineHold& hold() noexcept { return offline_; }
  HeadStarts& head_starts() noexcept { return memberships_.head_starts(); }
  // As interest::EarlyStart::when_not_created().
  void when_not_created(const GroupName& group, std::function<void()> done);
  // Tells Scribe that a publish of this chain (PublishOptions::chain) has failed before reaching
  // it.
  void break_chain(std::uint64_t chain);
  // As publish(), but each message goes to one member. A member has to take it within
  // `options.members_time`, and PublishResult::root names that member.
  void anycast(const GroupName& group, wire::Batch batch, std::uint32_t offset,
               const PublishOptions& options, bool wait_for_member, const BatchObserverRef& done);
  // Stores the id for cancel_request() in `id`, which stays zero if the request cannot be sent.
  void request(const GroupName& group, const Payload& payload, const RequestOptions& options,
               const std::shared_ptr<wire::MessageId>& id,
               const std::shared_ptr<Promise<RequestResult>>& done);
  void cancel_request(const wire::MessageId& id);
  void reply(const std::shared_ptr<detail::OpenRequest>& request, const Payload& payload,
             const ReplyOptions& options, const std::shared_ptr<Promise<>>& done);

 private:
  void send(const wire::GroupName& name, wire::Batch batch, std::uint32_t offset,
            const PublishOptions& options, const BatchObserverRef& done, wire::LabelsRef labels);
  void confirm_when_online(BatchOutcome outcome, Duration timeout, const BatchObserverRef& done);
  std::optional<Duration> explicit_timeout(const PublishOptions& options) const;
  bool is_kept_for_missing_peers(const scribe::PublishOutcome& outcome) const;
  PublishResult result_of(const scribe::PublishOutcome& outcome, Ack ack) const;
  RequestResult result_of(const scribe::RequestOutcome& outcome) const;

  const OperationContext& node_;
  Memberships& memberships_;
  PatternSubscriptions& patterns_;
  QueueMembers& queue_members_;
  delivery::Parts& interest_;
  OfflineHold& offline_;
  PublishGate gate_;
  mutable PeerInfoCache infos_;
};

}  // namespace canopy::node
