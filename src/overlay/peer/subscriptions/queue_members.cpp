#include "overlay/peer/subscriptions/queue_members.hpp"

#include <algorithm>

#include "overlay/scribe/common/planted_bug.hpp"

namespace canopy::node {

class QueueMembers::Member final : public pattern::Inlets::Member {
 public:
  Member(Memberships& memberships, Follower made, std::shared_ptr<Memberships::Join> pending)
      : follower(std::move(made)), join(std::move(pending)), memberships_(memberships) {}

  pattern::Inlets::Room room() override {
    Follower::State& state = follower.subscription();
    if (join) return {};  // it may still be cancelled
    const auto [wanted, fitting] = state.member_room();
    if (wanted == 0) return {.gone = true};
    QueueSample sample = state.sample();
    sample.full = fitting == 0;
    sample.half_empty &= fitting != 0;
    memberships_.review_lag(follower, sample, memberships_.host().now());
    state.set_paced(follower.lag.paced());
    const bool drops = fitting == 0 && !follower.lag.paced();
    const std::uint64_t messages = drops ? wanted : fitting;
    return {static_cast<std::uint32_t>(std::min<std::uint64_t>(messages, UINT32_MAX)), drops};
  }

  bool take(const wire::MessageId& publisher, const wire::Batch& batch,
            const interest::Delivery& delivery) override {
    Follower::State& state = follower.subscription();
    auto [run, count] = memberships_.to_run(state.group().creator, publisher, batch);
    Follower::State::Keys keys;
    if (const auto& all = delivery.keys();
        count == batch.count && std::cmp_less_equal(count, all.size()))
      keys = std::make_shared<std::vector<std::uint64_t>>(all.begin(), all.begin() + count);
    if (scribe::planted_bug == scribe::PlantedBug::share_not_queued && delivery.handed_back())
      return true;
    return count == 0 ||
           state.take_share(std::move(run), count, std::move(keys), delivery.handed_back());
  }

  Follower follower;
  std::shared_ptr<Memberships::Join> join;  // until it has completed

 private:
  Memberships& memberships_;
};

QueueMembers::QueueMembers(pattern::Peer& interest, Memberships& memberships)
    : interest_(interest), memberships_(memberships) {}

QueueMembers::~QueueMembers() = default;

void QueueMembers::join(const pattern::Filter& filter, const JoinOptions& options,
                        std::shared_ptr<Memberships::Join> join) {
  if (const auto error = memberships_.check_room(members_.size())) return join->fail(error);
  if (const auto error = interest_.admit_filter(filter.name.name)) return join->fail(error);

  auto member = std::make_unique<Member>(
      memberships_, memberships_.make_follower(filter.name, options), std::move(join));
  const auto id = std::make_shared<std::uint64_t>();
  *id = interest_.add_filter(filter, member.get(), [this, id] { activated(*id); });
  interest_.set_origin(*id, options.origin);
  Follower::State& state = member->follower.subscription();
  state.on_end(memberships_.host().posting([this, id = *id] { remove(id); }));
  state.on_room(memberships_.host().posting([this, id = *id] { interest_.room_changed(id); }));
  members_.emplace(*id, std::move(member));
}

void QueueMembers::activated(std::uint64_t id) {
  Member& member = *members_.at(id);
  const auto join = std::exchange(member.join, nullptr);
  if (!join->claim()) return remove(id);
  join->finish({}, Subscription(member.follower.handle()));
  interest_.room_changed(id);
}

void QueueMembers::remove(std::uint64_t id) {
  if (const auto member = members_.extract(id)) interest_.remove_filter(id);
}

void QueueMembers::missed(std::uint64_t id) {
  const auto member = members_.find(id);
  if (member != members_.end() && !member->second->join)
    member->second->follower.subscription().push(Lost{0, true, LossCause::peer_failure});
}

void QueueMembers::end(boost::system::error_code reason) {
  while (!members_.empty()) {
    const auto& [id, member] = *members_.begin();
    if (member->join) member->join->fail(reason);
    member->follower.detach(reason);
    remove(std::uint64_t{id});
  }
}

}  // namespace canopy::node
