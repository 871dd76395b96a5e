#include "overlay/peer/memberships/queue_members.hpp"

#include <algorithm>

#include "overlay/peer/subscriptions/share_joiner.hpp"
#include "overlay/scribe/common/planted_bug.hpp"

namespace canopy::node {

// One subscription as the channels' receiver sees it. The shares of a delivery are collected, and
// then queued as one run.
class QueueMembers::Member final : public channel::Receiver::Member,
                                   private detail::ArrivalOrder::Collector {
 public:
  Member(Memberships& memberships, Follower made, std::shared_ptr<Memberships::Join> pending)
      : follower(std::move(made)), join(std::move(pending)), memberships_(memberships) {}

  channel::Receiver::Room room() override {
    Follower::State& state = follower.subscription();
    if (join) return {};  // The join may still be cancelled.
    const auto [wanted, fitting] = state.member_room();
    if (wanted == 0) return {.gone = true};
    QueueSample sample = state.sample();
    // A member also counts as full when it has all the jobs that its prefetch allows.
    sample.full = fitting == 0;
    if (sample.full) sample.half_empty = false;
    memberships_.flow().review_lag(follower, sample, memberships_.host().now());
    state.set_paced(follower.lag.paced());
    const bool drops = fitting == 0 && !follower.lag.paced();
    const std::uint64_t messages = drops ? wanted : fitting;
    return {static_cast<std::uint32_t>(std::min<std::uint64_t>(messages, UINT32_MAX)), drops};
  }

  void add(const channel::Receiver::Share& share) override {
    if (follower.order) follower.order->switch_to(this);
    if (joiner_.empty()) first_ = {share.publisher, {}, {}, share.handed_back, share.refusable};
    joiner_.add(share.batch);
    keys_.insert(keys_.end(), share.keys.begin(), share.keys.end());
  }

  bool commit() override {
    if (follower.order) {
      follower.order->switch_to(nullptr);  // That calls flush(), unless it has done so already.
    } else {
      flush();
    }
    return !std::exchange(refused_, false);
  }

  void missed(std::uint64_t count, LossCause cause) override {
    // A worker that is still joining may be resuming, and the report may be of its earlier entry.
    if (!join || !follower.subscription().options().queue_group.empty())
      follower.subscription().push(Lost{count, true, cause});
  }

  Follower follower;
  std::shared_ptr<Memberships::Join> join;  // until it has completed
  std::uint64_t head_start = 0;             // a ticket of HeadStarts

 private:
  void flush() override {
    if (joiner_.empty()) return;
    Follower::State& state = follower.subscription();
    auto [run, count] =
        memberships_.decoder().to_run(state.group().creator, first_.publisher, joiner_.take());
    Follower::State::Keys keys;
    if (count == keys_.size()) keys = std::make_shared<std::vector<std::uint64_t>>(keys_);
    keys_.clear();
    if (scribe::planted_bug == scribe::PlantedBug::share_not_queued && first_.handed_back) return;
    if (count == 0) return;
    const bool is_taken = state.take_share(run, count, keys, first_.handed_back);
    if (is_taken) return;
    // The subscriber has left since it offered room. If the delivery cannot be refused, a queue
    // member's jobs go to the other members from here.
    refused_ = first_.refusable;
    if (!refused_ && !state.options().queue_group.empty())
      state.hand_back({{{std::move(run), count, {}, std::move(keys)}}});
  }

  Memberships& memberships_;
  ShareJoiner joiner_;
  std::vector<std::uint64_t> keys_;
  channel::Receiver::Share first_;  // the first share in `joiner_`, without its messages
  bool refused_ = false;            // The next commit() refuses the delivery.
};

QueueMembers::QueueMembers(delivery::Parts& interest, Memberships& memberships)
    : interest_(interest), memberships_(memberships) {
  memberships_.on_orphan(std::bind_front(&QueueMembers::adopt, this));
}

QueueMembers::~QueueMembers() = default;

void QueueMembers::join(const interest::Filter& filter, const JoinOptions& options,
                        std::shared_ptr<Memberships::Join> join) {
  if (const auto error = memberships_.check_room(members_.size())) return join->fail(error);
  if (const auto error = interest_.admit_filter(filter.name.name)) return join->fail(error);

  auto member = std::make_unique<Member>(
      memberships_, memberships_.make_follower(filter.name, options), std::move(join));
  Follower::State& state = member->follower.subscription();
  const std::uint64_t id = add(filter, std::move(member));
  // An inbox starts at once, because a client sends its request right after subscribing to it.
  if (state.order() && filter.queue.empty() && interest::is_any_inbox(filter.name.name)) {
    start_early(id);
  } else if (HeadStarts::applies_to(options)) {
    memberships_.head_starts().consider([this, id] {
      if (const auto found = members_.find(id); found != members_.end() && found->second->join)
        start_early(id);
    });
  }
}

// Turns a subscription whose group has been deleted into a direct one. That gets the name's
// messages whether or not a group exists, so it never joins the group again.
void QueueMembers::adopt(const wire::GroupName& name, Follower follower) {
  Follower::State& state = follower.subscription();
  state.become_direct();
  const JoinOptions options{.token = state.options().token};
  interest::Filter filter = peer::direct_join(name, options).filter;
  filter.token_only = true;
  const std::uint64_t id =
      add(std::move(filter), std::make_unique<Member>(memberships_, std::move(follower), nullptr));
  if (state.member_room().first == 0) remove(id);  // The subscription had ended already.
}

std::uint64_t QueueMembers::add(interest::Filter filter, std::unique_ptr<Member> member) {
  Follower::State& state = member->follower.subscription();
  filter.shares_channel = state.has_capacity(interest::ample_room);
  // The callback needs the id, which is known only after the call that takes the callback.
  const auto id = std::make_shared<std::uint64_t>();
  *id = interest_.add_filter(std::move(filter), member.get(), [this, id] { activated(*id); });
  interest_.set_origin(*id, state.options().origin);
  state.on_end(memberships_.host().posting([this, id = *id] { remove(id); }));
  state.on_room(memberships_.host().posting([this, id = *id] { interest_.room_changed(id); }));
  members_.emplace(*id, std::move(member));
  return *id;
}

void QueueMembers::start_early(std::uint64_t id) {
  interest_.send_directly(id, [this, id] { activated(id, true); });
}

// Completes the join. After a head start this runs again, once all publishers know the filter.
void QueueMembers::activated(std::uint64_t id, bool is_early) {
  const auto found = members_.find(id);
  if (found == members_.end()) return;
  Member& member = *found->second;
  HeadStarts& head_starts = memberships_.head_starts();
  if (!is_early) head_starts.end(member.head_start);
  if (!member.join) return;
  if (is_early) {
    head_starts.begin(member.head_start);
    head_starts.mark(member.follower.subscription());
  }
  const auto join = std::exchange(member.join, nullptr);
  if (!join->claim()) return remove(id);
  Follower::State& state = member.follower.subscription();
  const wire::GroupName name{state.group().name, state.group().creator};
  state.set_member_start({interest_.awaits_member(peer::direct_join(name, state.options()).filter),
                          interest_.may_be_unknown()});
  join->finish({}, Subscription(member.follower.handle()));
  memberships_.watch().add(member.follower);  // It passes over a member that is still joining.
  interest_.room_changed(id);
}

void QueueMembers::remove(std::uint64_t id) {
  const auto member = members_.extract(id);
  if (!member) return;
  memberships_.head_starts().end(member.mapped()->head_start);
  const Follower::State& state = member.mapped()->follower.subscription();
  if (state.returns && !state.options().queue_group.empty()) interest_.await_return(id);
  interest_.remove_filter(id);
}

void QueueMembers::for_each_follower(const SubscriberWatch::Visit& visit) {
  for (const auto& [id, member] : members_)
    if (!member->join) visit(member->follower);
}

void QueueMembers::interrupt() {
  std::vector<std::uint64_t> returning;
  for (const auto& [id, member] : members_)
    if (member->follower.subscription().returns) returning.push_back(id);
  for (const std::uint64_t id : returning) {
    members_.at(id)->follower.detach(errc::shutting_down);
    remove(id);
  }
}

void QueueMembers::end(boost::system::error_code reason) {
  while (!members_.empty()) {
    const auto& [id, member] = *members_.begin();
    if (member->join) member->join->fail(reason);
    member->follower.detach(reason);
    remove(std::uint64_t{id});  // `id` refers to the entry that is removed.
  }
}

}  // namespace canopy::node
