#include "overlay/peer/memberships/pattern_subscriptions.hpp"

#include <algorithm>
#include <utility>

#include "overlay/peer/common/values.hpp"

namespace canopy::node {
namespace {

// A tree costs its root and each replica several times as much as an entry in the table. So a peer
// with this many filters joins no trees for further routes, and publishers always send to those.
constexpr std::size_t patterns_with_trees_max = 1024;
// In a large ring, where all peers may subscribe at once, a peer with this many patterns joins a
// further tree only when many peers have the same pattern.
constexpr std::size_t eager_trees_max = 16;

}  // namespace

// The subscriptions that share one pattern. Their joins complete once the interest table has
// activated the pattern. The table's entry is a route if the subscriptions are of NATS clients, and
// otherwise a filter that makes publishers send into the pattern's tree.
//
// The entry removes itself from its owner when it has no subscriptions or joins left.
class PatternSubscriptions::Entry final : public std::enable_shared_from_this<Entry>,
                                          public GroupObserver {
 public:
  Entry(PatternSubscriptions& owner, wire::GroupName name, const JoinOptions& options)
      : owner_(owner),
        name_(std::move(name)),
        token_(options.token),
        token_only_(options.token_only),
        is_route_(detail::OrderedRoom::is_in(options.shared_room)),
        recipient_(owner.interest_.recipient_of(describe(interest::FilterKind::tree))) {}

  void start() {
    const std::size_t count = owner_.entries_.size();
    is_beyond_trees_ = count > patterns_with_trees_max;
    const bool saves_tree =
        is_route_ && owner_.interest_.allows_treeless_routes() &&
        (is_beyond_trees_ ||
         (count > eager_trees_max && !owner_.interest_.is_small_ring() && !is_popular()));
    if (saves_tree) {
      add_route(/*treeless=*/true);
    } else {
      join_tree();
    }
  }

  void review_tree() {
    if (!observes_tree_ && !is_beyond_trees_ && is_popular()) join_tree();
  }

  void join_tree() {
    if (observes_tree_) return;
    observes_tree_ = true;
    owner_.memberships_.observe(scribe::filter_group(name_), *this);
  }

  void add(JoinOptions options, std::shared_ptr<Memberships::Join> join) {
    ++owner_.size_;
    if (!is_active_ && HeadStarts::applies_to(options)) {
      owner_.memberships_.head_starts().consider([self = weak_from_this()] {
        if (const auto entry = self.lock()) entry->start_early();
      });
    }
    waiting_.emplace_back(std::move(options), std::move(join));
    if (is_active_) admit_waiting();
  }

  void end(boost::system::error_code reason) {
    owner_.size_ -= waiting_.size() + followers_.size();
    for (const auto& [options, join] : std::exchange(waiting_, {})) join->fail(reason);
    for (Follower& follower : std::exchange(followers_, {})) follower.detach(reason);
    if (route_) route_->followers_changed();
  }

  void interrupt() {
    std::vector<std::shared_ptr<Follower::State>> returning;
    for (const Follower& follower : followers_)
      if (follower.subscription().returns) returning.push_back(follower.handle());
    for (const auto& state : returning) {
      state->detach(errc::shutting_down);
      remove(state);
    }
  }

  // Lets the filter linger at publishers if a subscriber is expected to return. Call it before the
  // filter is withdrawn.
  void await_return() {
    const bool is_awaited = owner_.memberships_.host().now() < awaited_until_;
    awaited_until_ = MonoTime::min();
    if (is_awaited) owner_.interest_.await_return(filter_);
  }

  void missed() {
    missed_at_ = owner_.memberships_.host().now();
    report({0, true, LossCause::not_subscribed});
  }

  // --- GroupObserver ---

  std::span<Follower> followers() override { return followers_; }
  void joined(boost::system::error_code error) override { error ? lose_tree(error) : advertise(); }
  void received(const wire::Multicast& message) override {
    if (message.in_routes && is_route_) return;  // The route brings these messages.
    if (route_) route_->diverted();
    owner_.memberships_.cursors().pass_to_pattern(followers_, recipient_, message);
  }
  void lost(const Lost& event) override {
    if (!route_ || route_->depends_on_tree()) report(event);
  }

 private:
  interest::Filter describe(interest::FilterKind kind) const {
    interest::Filter filter{.name = name_, .kind = kind, .token_only = token_only_};
    if (const scribe::TokenKey key = token_key(token_))
      filter.token_key.assign(key->public_key().begin(), key->public_key().end());
    return filter;
  }

  void activated() {
    is_active_ = true;
    owner_.memberships_.head_starts().end(head_start_);
    admit_waiting();
  }

  // A count in the tree may include messages that the route has brought.
  void report(const Lost& event) {
    for (const Follower& follower : followers_)
      follower.subscription().push(is_route_ ? Lost{0, true, event.cause} : event);
  }

  bool is_popular() const {
    const interest::Targets* same = owner_.interest_.index().find(name_, false);
    return same && same->size() > delivery::route_peers_max / 4;
  }

  // Completes the waiting joins. Before the entry is active, those are only the ones that may have
  // a head start. This may destroy the entry.
  void admit_waiting() {
    const bool is_early = !is_active_;
    for (auto& [options, join] : std::exchange(waiting_, {})) {
      if (is_early && !HeadStarts::applies_to(options)) {
        waiting_.emplace_back(std::move(options), std::move(join));
      } else if (join->claim()) {
        join->finish({}, subscribe(options, is_early));
      } else {
        --owner_.size_;  // The join was cancelled.
      }
    }
    destroy_if_unused();
  }

  void add_route(bool treeless) {
    const auto kind = treeless ? interest::FilterKind::route_only : interest::FilterKind::route;
    route_.emplace(owner_.memberships_, owner_.interest_, followers_, describe(kind),
                   [this] { activated(); });
  }

  // A head start needs a route. If the join of the tree is what takes long, that is a treeless one.
  void start_early() {
    delivery::Parts& interest = owner_.interest_;
    if (waiting_.empty() || owner_.stopped_) return;
    if (!route_) {
      if (!interest.is_small_ring() || !interest.allows_treeless_routes()) return;
      add_route(/*treeless=*/true);
    }
    interest.send_directly(route_->id(), [self = weak_from_this()] {
      const auto entry = self.lock();
      if (!entry || entry->waiting_.empty()) return;
      entry->owner_.memberships_.head_starts().begin(entry->head_start_);
      entry->admit_waiting();
    });
  }

  // Tells publishers that this peer has joined the pattern's tree.
  void advertise() {
    if (route_) {
      owner_.interest_.set_in_tree(route_->id());
    } else if (is_route_) {
      add_route(/*treeless=*/false);
    } else {
      filter_ = owner_.interest_.add_filter(describe(interest::FilterKind::tree), nullptr,
                                            [this] { activated(); });
      owner_.by_filter_[filter_] = this;
    }
  }

  // The entry fails in a later task, because an observer must not call Memberships back.
  void lose_tree(boost::system::error_code error) {
    observes_tree_ = false;
    if (owner_.stopped_) return;
    owner_.memberships_.host().after({}, [self = weak_from_this(), error] {
      const auto entry = self.lock();
      if (!entry) return;
      entry->end(error);
      entry->destroy_if_unused();
    });
  }

  Subscription subscribe(const JoinOptions& options, bool is_early) {
    const auto state =
        followers_.emplace_back(owner_.memberships_.make_follower(name_, options)).handle();
    if (is_early) owner_.memberships_.head_starts().mark(*state);
    followers_.back().takes_route = is_route_;
    if (route_) route_->followers_changed();
    owner_.memberships_.flow().review(tree_);
    peer::Host& host = owner_.memberships_.host();
    const bool resumes =
        owner_.memberships_.cursors().begin(tree_, followers_.back(), /*can_resume=*/true);
    if (resumes) {
      resume(followers_.back());
    } else if (followers_.back().takes_marks && owner_.interest_.may_be_unknown()) {
      // A publisher's report would not follow the subscriber to another peer, so its cursor has it.
      const WallTime now = host.wall_now();
      const WallTime until = now + std::chrono::duration_cast<WallClock::duration>(
                                       owner_.scribe_.config().outage_max());
      state->first_mark.is_current = false;
      state->skip_to({}, {wire::CursorMark::unknown_until,
                          static_cast<std::uint64_t>(until.time_since_epoch().count()), now, true});
    }
    state->on_end(host.posting([self = weak_from_this(), ended = std::weak_ptr(state)] {
      if (const auto entry = self.lock()) entry->remove(ended.lock());
    }));
    state->on_drained(host.posting([self = weak_from_this()] {
      if (const auto entry = self.lock()) entry->room_changed();
    }));
    return Subscription(state);
  }

  void resume(Follower& follower) {
    Resuming& resuming = *follower.resuming;
    resuming.pattern = &recipient_;
    // The subscriber may have lost its peer this much later than its cursor says.
    const Duration uncertainty =
        Cursors::idle_mark_interval + 5 * owner_.scribe_.config().heartbeat_interval;
    const wire::Cursor& cursor = resuming.absence->cursor;
    const bool may_be_unknown =
        cursor.index_in(wire::CursorMark::unknown_until) >
        static_cast<std::uint64_t>(cursor.current_at().time_since_epoch().count());
    resuming.was_passed_by =
        may_be_unknown || missed_at_ > resuming.absence->current_at ||
        !owner_.interest_.has_tree_since(name_, resuming.absence->current_at, uncertainty);
  }

  void room_changed() {
    if (route_) route_->room_changed();
    owner_.memberships_.room_changed(tree_);
  }

  void remove(const std::shared_ptr<Follower::State>& state) {
    const auto follower = std::ranges::find(followers_, state, &Follower::handle);
    if (follower == followers_.end()) return;
    const bool returns = owner_.memberships_.cursors().note_end(*follower);
    if (returns && follower->takes_marks)
      awaited_until_ = owner_.memberships_.host().now() + owner_.scribe_.config().outage_max();
    --owner_.size_;
    followers_.erase(follower);
    if (route_) route_->followers_changed();
    destroy_if_unused();
  }

  // The caller must not use the entry afterwards, unless it holds a shared_ptr to it.
  void destroy_if_unused() {
    if (!followers_.empty() || !waiting_.empty() || owner_.stopped_) return;
    owner_.memberships_.head_starts().end(head_start_);
    if (observes_tree_) owner_.memberships_.stop_observing(tree_, *this);
    await_return();
    const bool has_filter = owner_.by_filter_.erase(filter_) != 0;
    if (has_filter) owner_.interest_.remove_filter(filter_);
    if (route_) route_->withdraw();
    owner_.entries_.erase({name_.name, name_.creator, token_, token_only_, is_route_});
  }

  PatternSubscriptions& owner_;
  const wire::GroupName name_;
  const std::string token_;
  const bool token_only_;
  const bool is_route_;
  const delivery::Recipient recipient_;
  const Id tree_ = scribe::group_id(scribe::filter_group(name_), Id::bits);
  bool is_beyond_trees_ = false;  // The peer had over patterns_with_trees_max entries at its start.
  bool observes_tree_ = false;    // It has joined `tree_`, or is joining it.
  std::uint64_t filter_ = 0;      // its id in the interest table, unless it has a route
  MonoTime awaited_until_ = MonoTime::min();  // A subscriber may return until then.
  MonoTime missed_at_ = MonoTime::min();      // when a publisher last reported a loss
  std::uint64_t head_start_ = 0;              // a ticket of HeadStarts
  bool is_active_ = false;                    // All publishers know the entry.
  std::vector<std::pair<JoinOptions, std::shared_ptr<Memberships::Join>>> waiting_;
  std::vector<Follower> followers_;
  std::optional<RouteInlet> route_;
};

PatternSubscriptions::PatternSubscriptions(scribe::Scribe& scribe, delivery::Parts& interest,
                                           Memberships& memberships)
    : scribe_(scribe), interest_(interest), memberships_(memberships) {}

PatternSubscriptions::~PatternSubscriptions() = default;

void PatternSubscriptions::join(const wire::GroupName& pattern, JoinOptions options,
                                std::shared_ptr<Memberships::Join> join) {
  const EntryKey key{pattern.name, pattern.creator, options.token, options.token_only,
                     detail::OrderedRoom::is_in(options.shared_room)};
  boost::system::error_code error = memberships_.check_room(size_);
  if (!error && !entries_.contains(key)) error = interest_.admit_filter(pattern.name);
  if (error) return join->fail(error);
  std::shared_ptr<Entry>& entry = entries_[key];
  if (!entry) {
    entry = std::make_shared<Entry>(*this, pattern, options);
    entry->start();
  }
  // The copy of the pointer keeps the entry alive, because add() may remove it from the map.
  std::shared_ptr(entry)->add(std::move(options), std::move(join));
}

void PatternSubscriptions::missed(std::uint64_t filter) {
  if (const auto entry = by_filter_.find(filter); entry != by_filter_.end())
    entry->second->missed();
}

void PatternSubscriptions::join_trees() {
  if (stopped_) return;
  const bool needs_all = !interest_.allows_treeless_routes();
  for (const auto& [key, entry] : entries_) {
    if (needs_all) {
      entry->join_tree();
    } else {
      entry->review_tree();
    }
  }
}

void PatternSubscriptions::for_each_follower(const SubscriberWatch::Visit& visit) {
  for (const auto& [key, entry] : entries_)
    for (Follower& follower : entry->followers()) visit(follower);
}

void PatternSubscriptions::interrupt() {
  // The loop runs over a copy, because an entry removes itself with its last subscription.
  for (const auto& [key, entry] : std::map(entries_)) {
    entry->interrupt();
    entry->await_return();
  }
}

void PatternSubscriptions::end(boost::system::error_code reason) {
  stopped_ = true;
  for (const auto& [key, entry] : entries_) entry->end(reason);
}

}  // namespace canopy::node
