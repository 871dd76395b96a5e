// Which subscriptions of this process belong to which group: several share one
// membership of the node, which ends with the last of them.
//
// On the overlay's thread. The Scribe and the host, which brings the ends of
// subscriptions in from other threads, must outlive it.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <boost/system/error_code.hpp>

#include <canopy/options.hpp>
#include <canopy/subscription.hpp>

#include "base/id.hpp"
#include "base/promise.hpp"
#include "base/text/log_rate.hpp"
#include "overlay/delivery/parts.hpp"
#include "overlay/peer/common/host.hpp"
#include "overlay/peer/common/traffic_meter.hpp"
#include "overlay/peer/subscriptions/follower.hpp"
#include "overlay/peer/subscriptions/group_observer.hpp"
#include "overlay/peer/subscriptions/head_starts.hpp"
#include "overlay/peer/subscriptions/log_reader.hpp"
#include "overlay/peer/subscriptions/message_run.hpp"
#include "overlay/peer/subscriptions/replay_gate.hpp"
#include "overlay/peer/subscriptions/request_book.hpp"
#include "overlay/peer/subscriptions/route_inlet.hpp"
#include "overlay/peer/subscriptions/stored_last.hpp"
#include "overlay/peer/subscriptions/work_returns.hpp"
#include "overlay/scribe/common/id_map.hpp"
#include "overlay/scribe/scribe.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::peer {
class CatalogReplicas;
}

namespace canopy::node {

class Memberships {
 public:
  using Join = Promise<Subscription>;
  // A subscriber's cursor is at most this much older than its last contact with its peer.
  static constexpr Duration idle_mark_interval = std::chrono::seconds(20);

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
  void review_flow(const Id& id);
  // A queue that reads from the group has room again.
  void room_changed(const Id& id);
  // Decides whether publishers wait for the subscriber, and logs a change.
  void review_lag(Follower& follower, const QueueSample& sample, MonoTime now);
  // Tells the traffic meter if the subscriber is slow, or has lost messages since the last call.
  // `reported` is a loss on the way, and 0 if its size is unknown.
  void meter_losses(Follower& follower, std::optional<std::uint64_t> reported = {});
  Run to_run(const std::string& creator, const wire::MessageId& publisher,
             const wire::Batch& named);
  // The count is 0 if any of the messages is malformed.
  Run to_run(const std::string& creator, const wire::UniformBatch& messages) const;

  // --- Subscribers that reconnect (memberships_resuming.cpp) ---
  // For a new subscription with a cursor: sets its first mark. Returns whether it continues from
  // that cursor, in which case Follower::resuming is set.
  bool begin_cursor(const Id& id, Follower& follower, bool can_resume);
  // Gives a pattern's subscriptions a live batch, unless they have had it or must get others first.
  void pass_to_pattern(std::span<Follower> followers, const delivery::Recipient& recipient,
                       const wire::Multicast& multicast);
  void surveyed(const Id& group, const scribe::recovery::SurveyReply& reply);
  void fetched(const Id& group, const scribe::recovery::Page& page, MonoTime made_at);
  // A subscription has ended. Returns whether its subscriber is expected to return.
  bool note_end(const Follower& follower);
  // Whether some subscriber has lately kept a cursor.
  bool has_cursors() const noexcept { return sends_idle_marks_; }
  // When one last ended that may fetch this peer's messages from another peer.
  MonoTime interrupted_at() const noexcept { return interrupted_at_; }
  // Ends the subscriptions whose subscribers reconnect, so that they can do that at once.
  void interrupt();

  // --- From the tree ---
  // So many subscriptions owe a reply, if it asks for any.
  std::size_t multicast(const wire::Multicast& message);
  void prefetch(const scribe::Events::Upcoming& ids) const;
  void gap(const Id& group, const scribe::Missed& missed);
  void lost(const Id& group, std::uint64_t count, LossCause cause);
  void replayed(const scribe::OrderItem& item);
  scribe::AnycastRoom anycast_room(const Id& group, bool wants_reply, bool notify) const;
  std::vector<SlowConsumer> slow_subscribers(const Id& group) const;
  void presence(const Id& group, const Presence& presence);
  bool anycast(const wire::Anycast& message);
  bool hold_request(const wire::Anycast& request);
  std::optional<std::uint32_t> anycast_batch(const wire::AnycastOffer& batch, std::uint32_t count);
  // `self` is this peer's id.
  scribe::TokenKey rights_changed(const Id& id, const Id& self, const wire::Grant& before,
                                  const wire::Grant& now);
  void detached(const Id& group, boost::system::error_code reason);

  peer::CatalogReplicas& catalogs() noexcept { return catalogs_; }
  RequestBook& requests() noexcept { return requests_; }
  // Empty while nobody looks at the traffic.
  peer::TrafficMeters& traffic() noexcept { return traffic_; }
  WorkReturns& work() noexcept { return work_; }
  // The node stops: every subscription and every join under way ends.
  void end(boost::system::error_code reason);

  std::size_t subscriptions() const noexcept { return subscriptions_; }
  std::size_t subscriptions_of(const Id& group) const;
  // Those that have reached this peer without the group's tree.
  std::uint64_t routed_messages(const Id& group) const;
  durable::BridgeProgress bridge_progress(const Id& id) const;
  const interest::Index& interest_index() const noexcept { return interest_.index(); }
  std::uint64_t malformed() const noexcept { return malformed_; }
  std::uint64_t times_lagging() const noexcept { return times_lagging_; }
  // For want of room for another group or subscription.
  std::uint64_t refused() const noexcept { return refused_; }
  // Messages that subscribers were too slow for.
  std::uint64_t lost() const noexcept { return *lost_; }

 private:
  using State = detail::SubscriptionState;
  struct Waiting {
    JoinOptions options;
    std::shared_ptr<Join> join;
    GroupObserver* observer = nullptr;  // instead of `join`
    peer::GroupJoin kind = {};

    void fail(boost::system::error_code error) const;
  };
  // What the resuming subscribers of one group share.
  struct Resumers {
    scribe::recovery::Replay replay;
    MonoTime review_at = never;
    MonoTime survey_at = MonoTime::min();
    std::optional<std::pair<wire::MessageId, std::uint64_t>> held = {};  // the latest live batch
  };
  struct Group {
    wire::GroupName name;
    bool joined = false;
    // Subscriptions begin once publishers that use the interest table know of them.
    std::uint64_t advertisement = 0;  // its number, if it was made
    bool advertised = false;
    bool counted = false;  // it was advertised as needing positions
    std::unique_ptr<RouteInlet> route;
    std::unique_ptr<Resumers> resumers;      // while there are any
    MonoTime burst_until = MonoTime::min();  // all queues may overshoot, for recovered messages
    std::uint64_t head_start = 0;
    std::vector<Follower> subscriptions;
    std::vector<GroupObserver*> observers;  // Only a pattern's tree has any.
    std::vector<Waiting> waiting;           // for the tree
    std::size_t next_anycast = 0;           // whose turn it is to be offered one
    std::string token;                      // that the join under way shows
  };

  boost::system::error_code refuse();
  void enter(const wire::GroupName& name, Waiting waiting);
  void switch_to_log(const Group& group, Follower& follower, std::uint64_t heard);
  void start_join(const Id& id, Group& group);
  void joined(const Id& id, boost::system::error_code error);
  bool try_other_token(const Id& id, Group& group);
  void admit(const Id& id, Group& group, Waiting waiting);
  void advertise(const Id& id, Group& group, bool counted);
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
  wire::CursorMark mark_now(bool is_current) const;
  wire::CursorMark mark_of(const wire::Multicast& multicast) const;
  void send_idle_marks();
  bool has_own_replay(const Id& id, const Follower& follower) const;
  bool admits(Follower& follower, const wire::Multicast& multicast);
  template <class Visit>
  void for_each_resumer(Group& group, const Visit& visit);
  void review_resumers_by(const Id& id, Group& group, MonoTime time);
  void review_resumers(const Id& id);
  MonoTime replay_to(const Id& id, Group& group, Follower& follower);
  void give_replayed(Group& group, Follower& follower, scribe::recovery::Resumption::Step step);
  void give_to_pattern(Follower& follower, const Run& run, std::optional<std::uint64_t> lost,
                       const wire::CursorMark& mark);
  void warn_if_uncountable(Follower& follower);
  void finish_replay(const Id& id, Follower& follower);
  std::uint64_t size_of_loss(Follower& follower, std::uint64_t count);
  void verify_position(const Id& id, const Group& group, const Follower& follower,
                       const wire::Position& after);
  void update_access_version(const Id& id, const Group& group) const;
  void begin_presence(const Id& id, State& subscription);
  void begin_last(const Id& id, Follower& follower);
  void renew_last(const Id& id, Follower& follower);
  void ask_tree_for_last(const Id& id, const std::weak_ptr<State>& subscription,
                         const std::optional<wire::Multicast>& routed);
  void check_last(const Id& id, const std::weak_ptr<State>& subscription,
                  const wire::Multicast& live);
  void take_stored_last(const Id& id, const std::weak_ptr<State>& subscription,
                        const std::function<void()>& otherwise);
  void ask_log_for_last(const Id& id, const std::weak_ptr<State>& subscription, Duration time_max,
                        const OnStoredLast& done);
  void last(const Id& id, const std::shared_ptr<State>& subscription,
            boost::system::error_code error, const std::optional<wire::Multicast>& found);
  struct CatalogSearch;
  void find_catalog(CatalogSearch search);
  void give_last(const Id& id, Group& group, Follower& follower,
                 const std::optional<wire::Multicast>& found);
  void ended(const Id& id, const std::shared_ptr<State>& subscription);
  void drained(const Id& id, const std::shared_ptr<State>& subscription);
  using Found = std::pair<Group*, Follower*>;  // the follower is null if it has ended
  Found find(const Id& id, const std::shared_ptr<State>& subscription);
  Follower::Translate translation(const Group& group);
  void leave_if_unused(const Id& id);
  void end_group(Group& group, boost::system::error_code reason);
  bool to_message(const Group& group, const wire::MessageId& id, const Buffer& body,
                  Message& message);
  bool to_message(const Group& group, const wire::Multicast& multicast, Message& message);
  bool give(Follower& follower, const wire::Anycast& anycast, Message& message);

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
  std::size_t replay_bytes_ = 0;
  scribe::IdMap<Group> groups_;
  std::set<Id> under_pressure_;  // groups to review when the timer fires
  Adopt adopt_;
  LogRate lag_log_;
  peer::TrafficMeters traffic_;
  std::uint64_t surveys_ = 0;
  MonoTime interrupted_at_ = MonoTime::min();
  bool sends_idle_marks_ = false;
  bool is_cut_off_ = false;  // from most of the cluster, at the latest idle marks
  std::uint64_t times_lagging_ = 0;
  std::uint64_t subscriptions_made_ = 0;
  std::uint64_t advertisements_ = 0;
  std::size_t subscriptions_ = 0;
  std::size_t waiting_ = 0;  // joins, of all groups; cancelled ones stay until the tree answers
  std::uint64_t malformed_ = 0;
  std::uint64_t refused_ = 0;
  std::shared_ptr<std::atomic<std::uint64_t>> lost_ =
      std::make_shared<std::atomic<std::uint64_t>>();
};

}  // namespace canopy::node
