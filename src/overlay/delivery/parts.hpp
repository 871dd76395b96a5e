// Everything on one peer that delivers by the interest table: patterns, routes and queue groups.
// This class owns the parts of `interest`, `channel` and `delivery`, connects them, and is their
// interface to the rest of the peer. ../interest/README.md explains the protocol. No I/O. Not
// thread-safe.
#pragma once

#include "base/text/counter_info.hpp"
#include "overlay/channel/carried_frames.hpp"
#include "overlay/channel/receiver.hpp"
#include "overlay/delivery/distributor.hpp"
#include "overlay/delivery/handbacks.hpp"
#include "overlay/delivery/last_search.hpp"
#include "overlay/delivery/stamp.hpp"
#include "overlay/interest/replicator.hpp"

namespace canopy::delivery {

class Parts {
 public:
  // `filter` and `group` report that messages may have been published without this peer's entry for
  // them.
  struct OnMissed {
    std::function<void(std::uint64_t filter)> filter;
    std::function<void(const Id& group)> group;
    // Patterns of FilterKind::route_only may have to join their trees, because that kind is no
    // longer allowed, or because they have become popular.
    std::function<void()> trees = [] {};
  };

  // The index is shared so that other threads can keep using it.
  Parts(const interest::Host& host, std::shared_ptr<interest::Index> index, OnMissed on_missed,
        interest::NameRecords::Hooks name_hooks);
  Parts(const Parts&) = delete;
  Parts& operator=(const Parts&) = delete;

  // Call it once the peer is active in the ring, and depart() before Scribe departs.
  void start() { replicator_.start(); }
  void depart();

  // As Distributor::publish. `done` may be called within the call.
  void publish(const wire::GroupName& name, std::uint64_t key, wire::AckMode ack, Buffer body,
               scribe::PublishCompletion done, const scribe::PublishTerms& terms);
  // As Distributor::copy_request.
  void copy_request(const wire::GroupName& name, std::uint64_t sequence, const Buffer& body,
                    const scribe::TokenKey& key);

  // --- Subscriptions ---

  // For FilterKind::tree, join the pattern's scribe::filter_group() first, and give no member. For
  // a route, give the member that takes its messages. Any other filter with a member becomes
  // FilterKind::direct. `done` is called as by Advertiser::add_filter.
  std::uint64_t add_filter(interest::Filter filter, channel::Receiver::Member* member,
                           interest::Advertiser::Done done);
  void send_directly(std::uint64_t id, interest::Advertiser::Done sent) {
    advertiser_.send_directly(id, std::move(sent));
  }
  void when_confirmed(interest::Advertiser::Done done) { changes_.when_confirmed(std::move(done)); }
  // Calls `sent` once this peer's changes have been sent straight to every peer. It does nothing in
  // a large ring, or while routes are disabled.
  void send_directly(interest::Advertiser::Done sent) {
    if (host_.is_small_ring() && index_->uses_routes()) changes_.send_directly(std::move(sent));
  }
  interest::EarlyStart& early_start() noexcept { return advertiser_.early_start(); }
  // Whether patterns may be of FilterKind::route_only.
  bool allows_treeless_routes() const noexcept { return index_->uses_routes(); }
  void set_in_tree(std::uint64_t id) { advertiser_.set_in_tree(id); }
  bool is_small_ring() const noexcept { return host_.is_small_ring(); }
  bool has_few_owners() const { return table_.has_few_owners(); }
  // Whether the ring is small enough, and the table has room, for a route to another group.
  bool admits_route();
  void remove_filter(std::uint64_t id);
  // Call it before remove_filter() if the subscriber is expected to return.
  void await_return(std::uint64_t id) { advertiser_.add_away_copy(id); }
  // Whether a pattern is on its way back to a peer that has just restarted.
  bool awaits_pattern() const {
    return table_.awaits_pattern(host_.env.now() - host_.config.outage_max());
  }
  // Whether some publisher may not know the filters that have just become active.
  bool may_be_unknown() const {
    return changes_.has_given_up_since(host_.env.now() - 5 * host_.heartbeat());
  }
  // Whether publishers have been sending into the pattern's tree since a subscriber lost its peer,
  // which was at most `uncertainty` after this time.
  bool has_tree_since(const wire::GroupName& pattern, MonoTime time, Duration uncertainty) const;
  // Whether the queue group has a member that is away, so that publishers let its jobs wait.
  bool awaits_member(const interest::Filter& queue_group) const;
  // Fails, and counts that, if the table has no room for a filter with this text.
  boost::system::error_code admit_filter(std::string_view text);
  // False if some entries did not fit into the table.
  bool is_table_usable() const noexcept { return table_.is_usable(); }
  void set_origin(std::uint64_t member, std::uint64_t origin) {
    distributor_.dispatcher().set_origin(member, origin);
  }
  void room_changed(std::uint64_t member);
  // This peer has joined the group for a subscription. Returns true if publishers send to it
  // already. Otherwise `done` is called when they do. `reads_streams` is as in Advertiser.
  bool add_member(const Id& group, const wire::GroupName& name, bool reads_streams,
                  interest::Advertiser::Done done);
  void remove_member(const Id& group) { advertiser_.remove_member(group); }
  // Calls `done` when publishers know that this member's group was created.
  void list_created(const Id& group, interest::Advertiser::Done done) {
    advertiser_.list_created(group);
    changes_.when_confirmed(std::move(done));
  }
  // A subscription continues an earlier one. Returns true if this peer may have published past it;
  // other publishers report that themselves.
  bool resume_member(const Id& group, const wire::GroupName& name) {
    advertiser_.resume_member(group);
    return missed_.may_have_skipped(interest::hash_name(name.creator, name.name));
  }
  // Whether publishers still bypassed the root well after a subscriber with a cursor had joined.
  bool was_bypassed_despite(const wire::GroupName& name, MonoTime joined_at) const;
  // Calls `done` when publishers know of a new group or access list.
  void group_changed(const wire::GroupName& name, bool restricted, interest::Advertiser::Done done);
  void introduce_log(const wire::GroupName& name, const Buffer& subjects,
                     interest::Advertiser::Done done) {
    advertiser_.introduce_log(name, subjects, std::move(done));
  }
  Recipient recipient_of(const interest::Filter& filter) const {
    return {filter, host_.env.peers().id(host_.self())};
  }
  enum class Arrival : std::uint8_t {
    live,
    recovered,  // A tree's repair has delayed the batch.
    replayed,   // The batch is for a subscriber that resumes.
  };
  struct Received {
    wire::Batch batch;  // These messages are to be delivered. They have no stamps.
    // It is set if a loss is to be reported. A count of 0 is unknown.
    std::optional<std::uint64_t> lost = {};
    bool is_unpaced = false;  // Some of them are of a group that waits for no subscriber.
  };
  // Checks a named batch from a pattern's tree or a route. The messages of names that nobody has
  // created are also remembered as their last ones, unless they are replayed.
  Received receive(const wire::MessageId& publisher, const wire::Batch& batch,
                   const Recipient& recipient, Arrival arrival);

  // Whether all publishers have been sending along this peer's route, and not through its tree.
  bool is_route_in_use(std::uint64_t id, MonoTime diverted_at) const;
  // See LastSearch::find() and LastSearch::is_tree_later().
  void last(const wire::GroupName& name, bool from_routes, LastSearch::Done done) {
    last_.find(name, from_routes, std::move(done));
    flush();
  }
  bool is_tree_later(const wire::GroupName& name, const wire::Multicast& in_tree,
                     const wire::Multicast& routed) const {
    return last_.is_tree_later(name, in_tree, routed);
  }
  // A later message has come through the group's tree.
  void forget_last(const wire::GroupName& name) {
    last_.names().forget(interest::hash_name(name.creator, name.name));
  }
  std::size_t kept_copies() const { return distributor_.dispatcher().channels().kept_copies(); }
  const interest::Index& index() const noexcept { return *index_; }
  Handbacks& handbacks() noexcept { return handbacks_; }
  interest::NameRecords& names() noexcept { return names_; }
  bool is_loaded() const noexcept { return replicator_.is_loaded(); }

  // --- scribe::Events, and the transport ---

  channel::Carrier& carrier() noexcept { return distributor_.dispatcher().channels().carrier(); }
  bool is_log_subject(const wire::GroupName& name) const { return index_->has_log_for(name); }
  bool defers_ack(const wire::Multicast& message) const { return replicator_.defers_ack(message); }
  // Returns whether the message was for this class.
  bool on_multicast(const wire::Multicast& message);
  void on_lost(const Id& group);
  void on_detached(const Id& group) { replicator_.on_detached(group); }
  void on_data(PeerRef from, const wire::InterestData& data);
  void root_state_changed(const Id& group) { advertiser_.root_state_changed(group); }
  void unreachable(PeerRef peer) {
    distributor_.dispatcher().channels().unreachable(peer);
    rounds_.unreachable(peer);
  }
  void tick();
  void after_input() { replicator_.refresh_after_pause(); }

  void add_counters(const CounterSink& add) const;

 private:
  interest::SendFrame sender();
  Handbacks::Hooks handback_hooks();
  interest::Replicator::Hooks replicator_hooks();
  void on_table_news(const interest::Table::News& news, bool heard);
  bool is_restricted(std::uint64_t name_hash) const;
  Received select(const wire::Batch& batch, const Recipient& recipient, Arrival arrival);
  void on_digest();
  void handle(PeerRef from, const interest::pb::Frame& frame, const Buffer& body);
  void flush();
  void on_missed(PeerRef from, const interest::pb::Missed& missed);
  void report_missed(const Id& group);
  void report_overtaken(const Id& group);

  const interest::Host host_;
  const std::shared_ptr<interest::Index> index_;
  const OnMissed on_missed_;
  interest::Table table_{host_.env.peers(), host_.self(), *index_};
  interest::Rounds rounds_{host_,
                           [this](const interest::pb::Sign& sign) { replicator_.on_sign(sign); }};
  interest::Advertiser advertiser_{host_, table_, *index_, rounds_,
                                   [this](const Id& id) { report_overtaken(id); }};
  interest::Changes& changes_ = advertiser_.changes();
  interest::MissedEntries missed_{host_, table_, rounds_, sender()};
  OverdueNotices notices_{host_, changes_, sender(), [this](bool routes, bool direct) {
                            ++missed_reports_;
                            receiver_.report_missed_to_all(routes, direct);
                          }};
  Distributor distributor_{
      host_, table_, *index_, missed_, notices_, sender(), [this] { flush(); }};
  interest::NameRecords names_;
  interest::Replicator replicator_{host_,   table_, *index_,           advertiser_,
                                   rounds_, names_, replicator_hooks()};
  channel::Receiver receiver_{host_, sender()};
  channel::CarriedFrames carried_{host_, receiver_};
  Handbacks handbacks_{host_, handback_hooks()};
  LastSearch last_{host_, *index_, notices_, sender()};

  std::deque<std::pair<interest::pb::Frame, Buffer>> to_self_;
  std::size_t held_bytes_ = 0;  // This is the size of the publishes that wait for the table.
  std::uint64_t filters_refused_ = 0;
  std::uint64_t routes_refused_ = 0;
  std::uint64_t missed_reports_ = 0;
  std::size_t urgent_bytes_left_ = 0;  // A departing peer may send this much more as urgent.
  bool flushing_ = false;
  bool flush_again_ = false;
};

}  // namespace canopy::delivery
