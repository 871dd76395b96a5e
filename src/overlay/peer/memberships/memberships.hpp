// Which subscriptions of this process belong to which group: several share one
// membership of the node, which ends with the last of them. This class begins and ends
// subscriptions, and hands them their messages. The parts at its end do the rest.
//
// On the overlay's thread. The Scribe and the host, which brings the ends of
// subscriptions in from other threads, must outlive it.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <boost/system/error_code.hpp>

#include <canopy/options.hpp>
#include <canopy/subscription.hpp>

#include "base/id.hpp"
#include "base/promise.hpp"
#include "overlay/delivery/parts.hpp"
#include "overlay/peer/common/host.hpp"
#include "overlay/peer/memberships/anycast_takers.hpp"
#include "overlay/peer/memberships/cursors.hpp"
#include "overlay/peer/memberships/subscriber_watch.hpp"
#include "overlay/peer/subscriptions/head_starts.hpp"
#include "overlay/peer/subscriptions/log_reader.hpp"
#include "overlay/peer/subscriptions/replay_gate.hpp"
#include "overlay/peer/subscriptions/request_book.hpp"
#include "overlay/peer/subscriptions/work_returns.hpp"
#include "overlay/scribe/scribe.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::node {

class Memberships {
 public:
  using Join = Promise<Subscription>;

  Memberships(scribe::Scribe& scribe, delivery::Parts& interest, durable::Client& logs,
              peer::CatalogReplicas& catalogs, peer::Host& host, const NodeOptions& options);

  // The creator is filled in. Becomes a member if this node is none yet.
  void join(const wire::GroupName& name, peer::GroupJoin kind, const JoinOptions& options,
            std::shared_ptr<Join> join);

  // --- For patterns and queue groups ---
  peer::Host& host() const noexcept { return host_; }
  HeadStarts& head_starts() noexcept { return head_starts_; }
  // Joins a pattern's tree for the observer, which may be told the result within this call.
  void observe(const wire::GroupName& name, GroupObserver& observer);
  void stop_observing(const Id& group, const GroupObserver& observer);
  // Fails, and counts that, if the node may not have more subscriptions of one kind.
  boost::system::error_code check_room(std::size_t subscriptions);
  // A subscription that belongs to no group yet.
  Follower make_follower(const wire::GroupName& name, JoinOptions options);
  // The subscriptions of NATS clients outlast the deletion of their group. This takes them over.
  using Adopt = std::function<void(const wire::GroupName&, Follower)>;
  void on_orphan(Adopt adopt) { adopt_ = std::move(adopt); }
  // A queue that reads from the group has room again.
  void room_changed(const Id& id);
  // Ends the subscriptions whose subscribers reconnect, so that they can do that at once.
  void interrupt();

  // --- From the tree ---
  // So many subscriptions owe a reply, if it asks for any.
  std::size_t multicast(const wire::Multicast& message);
  void prefetch(const scribe::Events::Upcoming& ids) const;
  void gap(const Id& group, const scribe::Missed& missed);
  void lost(const Id& group, std::uint64_t count, LossCause cause);
  void replayed(const scribe::OrderItem& item);
  void presence(const Id& group, const Presence& presence);
  // `self` is this peer's id.
  scribe::TokenKey rights_changed(const Id& id, const Id& self, const wire::Grant& before,
                                  const wire::Grant& now);
  void detached(const Id& group, boost::system::error_code reason);

  peer::CatalogReplicas& catalogs() noexcept { return catalogs_; }
  RequestBook& requests() noexcept { return requests_; }
  MessageDecoder& decoder() noexcept { return decoder_; }
  SubscriberFlow& flow() noexcept { return flow_; }
  SubscriberWatch& watch() noexcept { return watch_; }
  AnycastTakers& takers() noexcept { return takers_; }
  Cursors& cursors() noexcept { return cursors_; }
  const Cursors& cursors() const noexcept { return cursors_; }
  WorkReturns& work() noexcept { return work_; }
  // The node stops: every subscription and every join under way ends.
  void end(boost::system::error_code reason);

  std::size_t subscriptions() const noexcept { return subscriptions_; }
  std::size_t subscriptions_of(const Id& group) const;
  // Visits the subscriptions to groups, without patterns and queue members.
  void for_each_follower(const SubscriberWatch::Visit& visit);
  // Those that have reached this peer without the group's tree.
  std::uint64_t routed_messages(const Id& group) const;
  durable::BridgeProgress bridge_progress(const Id& id) const;
  const interest::Index& interest_index() const noexcept { return interest_.index(); }
  std::uint64_t malformed() const noexcept { return decoder_.malformed(); }
  std::uint64_t times_lagging() const noexcept { return flow_.times_lagging(); }
  // For want of room for another group or subscription.
  std::uint64_t refused() const noexcept { return refused_; }
  // Messages that subscribers were too slow for.
  std::uint64_t lost() const noexcept { return *lost_; }

 private:
  using State = detail::SubscriptionState;
  using Waiting = WaitingJoin;
  using Group = JoinedGroup;

  boost::system::error_code refuse();
  void enter(const wire::GroupName& name, Waiting waiting);
  void switch_to_log(const Group& group, Follower& follower, std::uint64_t heard);
  void start_join(const Id& id, Group& group);
  void joined(const Id& id, boost::system::error_code error);
  bool try_other_token(const Id& id, Group& group);
  void admit(const Id& id, Group& group, Waiting waiting);
  void advertise(const Id& id, Group& group, bool reads_streams);
  void add_route(const Id& id, Group& group);
  void add_standby_route(const Id& id);
  void pass_on_orphans(Group& group);
  Group* awaiting_head_start(const Id& id);
  void start_early(const Id& id);
  void review_route(const Id& id, Group& group);
  void advertised(const Id& id, std::uint64_t number);
  void subscribe(const Id& id, Group& group, const Waiting& waiting, bool is_early = false);
  void resume(const Id& id, Group& group, Follower& follower, const StreamPosition& after,
              bool wants_last);
  void verify_position(const Id& id, const Group& group, const Follower& follower,
                       const wire::Position& after);
  void begin_presence(const Id& id, State& subscription);
  void ended(const Id& id, const std::shared_ptr<State>& subscription);
  void drained(const Id& id, const std::shared_ptr<State>& subscription);
  void leave_if_unused(const Id& id);
  void end_group(Group& group, boost::system::error_code reason);

  scribe::Scribe& scribe_;
  delivery::Parts& interest_;
  durable::Client& logs_;
  peer::CatalogReplicas& catalogs_;
  peer::Host& host_;
  const NodeOptions& limits_;
  const std::size_t subscriptions_max_ =
      std::max(limits_.groups_joined_max, NodeOptions().groups_joined_max);
  RequestBook requests_;
  ReplayGate replay_gate_;
  HeadStarts head_starts_{interest_, host_};
  WorkReturns work_{interest_.handbacks(), host_};
  JoinedGroups groups_;
  MessageDecoder decoder_{limits_};
  SubscriberFlow flow_{groups_, scribe_, host_, limits_};
  SubscriberWatch watch_{scribe_, host_};
  AnycastTakers takers_{groups_, scribe_, requests_, decoder_};
  LastFinder last_{groups_, scribe_, interest_, logs_, catalogs_, host_, decoder_};
  Cursors cursors_;
  Adopt adopt_;
  std::uint64_t subscriptions_made_ = 0;
  std::uint64_t advertisements_ = 0;
  std::size_t subscriptions_ = 0;
  std::size_t waiting_ = 0;  // joins, of all groups; cancelled ones stay until the tree answers
  std::uint64_t refused_ = 0;
  std::shared_ptr<std::atomic<std::uint64_t>> lost_ =
      std::make_shared<std::atomic<std::uint64_t>>();
};

}  // namespace canopy::node
