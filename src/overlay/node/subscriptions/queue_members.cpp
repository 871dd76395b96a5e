#include "overlay/node/subscriptions/queue_members.hpp"

#include <algorithm>

#include <canopy/pattern.hpp>

#include "base/text.hpp"
#include "io/clock.hpp"
#include "overlay/node/convert/access_text.hpp"
#include "overlay/pattern/member_rank.hpp"

namespace canopy::node {
namespace {

bool is_valid_filter(const std::string& name, const JoinOptions& options) {
  if (!options.direct) return options.pattern ? pattern_error(name).empty() : is_valid_name(name);
  if (name.empty() || name.size() > wire::long_name_bytes_max || !is_printable(name)) return false;
  const std::string dotted = '.' + name + '.';
  const std::size_t rest = dotted.find(".>.");
  return !options.pattern || (dotted.find("..") == std::string::npos &&
                              (rest == std::string::npos || rest + 3 == dotted.size()));
}

}  // namespace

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
    memberships_.review_lag(follower, sample, net::mono_now());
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
    return count == 0 ||
           state.take_share(std::move(run), count, std::move(keys), delivery.handed_back());
  }

  Follower follower;
  std::shared_ptr<Memberships::Join> join;  // until it has completed

 private:
  Memberships& memberships_;
};

QueueMembers::QueueMembers(pattern::Peer& interest, Memberships& memberships,
                           std::shared_ptr<Mailbox> mailbox)
    : interest_(interest), memberships_(memberships), mailbox_(std::move(mailbox)) {}

QueueMembers::~QueueMembers() = default;

void QueueMembers::join(const wire::GroupName& name, JoinOptions options,
                        std::shared_ptr<Memberships::Join> join) {
  const bool needs_tree =
      options.requests != 0 || options.presence || options.last || options.resume_after;
  if (needs_tree || !is_valid_filter(name.name, options) ||
      (!options.queue_group.empty() && !is_valid_name(options.queue_group)))
    return join->fail(errc::bad_name);
  if (const auto error = memberships_.check_room(members_.size())) return join->fail(error);
  if (const auto error = interest_.admit_filter(name.name)) return join->fail(error);

  pattern::Filter filter{.name = name,
                         .literal = !options.pattern || !looks_like_pattern(name.name),
                         .queue = options.queue_group,
                         .token_only = options.token_only};
  if (const scribe::TokenKey key = token_key(options.token))
    filter.token_key.assign(key->public_key().begin(), key->public_key().end());
  if (!options.queue_group.empty() && !options.identity.empty())
    filter.identity = pattern::hash_identity(filter, options.identity);
  options.accept_anycast = true;  // its room is measured as for anycasts
  auto member = std::make_unique<Member>(memberships_, memberships_.make_follower(name, options),
                                         std::move(join));
  const auto id = std::make_shared<std::uint64_t>();
  *id = interest_.add_filter(std::move(filter), member.get(), [this, id] { activated(*id); });
  interest_.set_origin(*id, options.origin);
  Follower::State& state = member->follower.subscription();
  state.on_end(
      [this, mailbox = mailbox_, id = *id] { mailbox->post_always([this, id] { remove(id); }); });
  state.on_room([this, mailbox = mailbox_, id = *id] {
    mailbox->post_always([this, id] { interest_.room_changed(id); });
  });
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
  const auto member = members_.extract(id);
  if (!member) return;
  lost_before_ += member.mapped()->follower.subscription().lost();
  interest_.remove_filter(id);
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

std::uint64_t QueueMembers::lost() const {
  std::uint64_t total = lost_before_;
  for (const auto& [id, member] : members_) total += member->follower.subscription().lost();
  return total;
}

}  // namespace canopy::node
