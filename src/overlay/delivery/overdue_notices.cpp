#include "overlay/delivery/overdue_notices.hpp"

#include <algorithm>

#include "overlay/wire/durable_messages.hpp"

namespace canopy::delivery {
namespace {

constexpr Duration sweep_interval = std::chrono::minutes(1);
// In a large ring, this many of the publisher's neighbours get a notice at once. Otherwise all do.
constexpr std::size_t early_repeaters = 4;

}  // namespace

OverdueNotices::Mark OverdueNotices::mark_of(PeerRef peer) const {
  const PeerDescriptor& descriptor = host_.env.peers()[peer];
  return boot_mark(descriptor.id, descriptor.incarnation);
}

// How long a peer waits for a publisher to settle. After an outage, its link to the publisher may
// return some seconds later than that to a repeater.
Duration OverdueNotices::settlement_timeout() const {
  return 5 * host_.heartbeat() + host_.pastry.round_trips().for_answer();
}

// The root alone would not be enough as a repeater, because it may be the publisher.
bool OverdueNotices::is_near_root() const {
  const wire::Peers& path = host_.scribe.root_path(interest::table_group_id());
  return path.empty() || host_.pastry.leaf_set().contains(path.front());
}

// --- At the publisher ---

// Every peer gets each notice, so a large ring delays them, and does without those that are settled
// meanwhile.
void OverdueNotices::note(PeerRef peer, bool is_route, bool is_dropped) {
  const Mark mark = mark_of(peer);
  const auto [found, is_new] = unsent_.try_emplace(mark);
  Unsent& unsent = found->second;
  if (is_route) {
    unsent.notice.set_routes(true);
  } else {
    unsent.notice.set_direct(true);
  }
  const MonoTime now = host_.env.now();
  Sent& sent = sent_.try_emplace(mark, Sent{MonoTime::min()}).first->second;
  sent.is_settled = false;
  sent.has_dropped |= is_dropped;
  if (!is_new) return;
  const bool is_small = host_.is_small_ring();
  unsent.due = std::max(now + (is_small || is_dropped ? Duration() : host_.heartbeat()),
                        sent.at + (is_small ? 1 : 3) * host_.heartbeat());
  flush_at_ = std::min(flush_at_, unsent.due);
  host_.env.wake_at(flush_at_);
  if (now > sent.at + host_.heartbeat()) tell_repeaters(mark, unsent.notice);
}

void OverdueNotices::stamp(Mark peer, interest::pb::Overdue& notice) {
  notice.set_publisher(host_.own_mark());
  notice.set_publisher_id(durable::id_field(host_.env.peers().id(host_.self())));
  notice.set_peer(peer);
  notice.set_number(++last_number_);
  sent_[peer].at = host_.env.now();
  sweep_later();
}

// This peer may die before the notice has reached the table's group, so a few neighbours get it
// now.
void OverdueNotices::tell_repeaters(Mark peer, interest::pb::Overdue& notice) {
  stamp(peer, notice);
  interest::pb::Frame frame;
  *frame.mutable_missed()->add_overdue() = notice;
  const std::size_t count =
      host_.is_small_ring() ? host_.pastry.leaf_set().all().size() + 1 : early_repeaters;
  for (const PeerRef leaf : host_.pastry.closest(interest::table_group_id(), count))
    if (leaf != host_.self()) send_(leaf, frame, {});
}

std::uint64_t OverdueNotices::settle(PeerRef peer, bool has_dropped) {
  const Mark mark = mark_of(peer);
  unsent_.erase(mark);
  const auto sent = sent_.find(mark);
  if (sent == sent_.end()) return 0;
  sent->second.is_settled = true;
  sent->second.has_dropped |= has_dropped;
  return last_number_;
}

void OverdueNotices::settle_again(PeerRef peer) {
  const auto sent = sent_.find(mark_of(peer));
  if (sent == sent_.end() || !sent->second.is_settled || sent->second.has_dropped) return;
  interest::pb::Frame frame;
  frame.mutable_missed()->set_settled(last_number_);
  send_(peer, frame, {});
}

void OverdueNotices::flush(bool all) {
  const MonoTime now = host_.env.now();
  if (now < flush_at_ && !all) return;
  flush_at_ = never;
  std::vector<interest::pb::Overdue> notices;
  for (auto next = unsent_.begin(); next != unsent_.end();) {
    auto& [peer, unsent] = *next;
    if (now < unsent.due && !all) {
      flush_at_ = std::min(flush_at_, unsent.due);
      ++next;
      continue;
    }
    stamp(peer, unsent.notice);
    notices.push_back(unsent.notice);
    next = unsent_.erase(next);
  }
  if (!notices.empty()) changes_.report_overdue(notices);
}

// --- At every peer ---

void OverdueNotices::on_notice(const interest::pb::Overdue& notice, bool is_direct) {
  const MonoTime now = host_.env.now();
  sweep_later();
  if (notice.peer() != host_.own_mark()) {
    if (is_direct || is_near_root()) repeater_.add(notice, now);
    return;
  }
  const auto settled = settled_.find(notice.publisher());
  if (settled != settled_.end() && notice.number() <= settled->second.number) return;
  if (awaited_.size() == notices_max) {
    on_loss_(notice.routes(), notice.direct());
    return;
  }
  Awaited& awaited = awaited_[notice.publisher()];
  if (awaited.deadline == MonoTime{}) awaited.deadline = host_.env.wake_after(settlement_timeout());
  awaited.latest_deadline = now + host_.config.outage_max();
  merge_notice(awaited.notice, notice);
}

void OverdueNotices::open_link(PeerRef publisher) const {
  interest::pb::Frame frame;
  frame.mutable_missed();
  if (publisher && publisher != host_.self()) send_(publisher, frame, {});
}

void OverdueNotices::on_heard(PeerRef peer) {
  if (repeater_.empty()) return;
  interest::pb::Frame frame;
  for (interest::pb::Overdue& notice :
       repeater_.take_due(mark_of(peer), host_.env.now(), host_.heartbeat()))
    *frame.mutable_missed()->add_overdue() = std::move(notice);
  if (frame.has_missed()) send_(peer, frame, {});
}

void OverdueNotices::extend_wait(PeerRef publisher) {
  if (const auto found = awaited_.find(mark_of(publisher)); found != awaited_.end())
    found->second.deadline = host_.env.now() + settlement_timeout();
}

void OverdueNotices::on_settled(PeerRef publisher, std::uint64_t number) {
  const Mark mark = mark_of(publisher);
  late_until_ = host_.env.now();
  if (settled_.size() < notices_max || settled_.contains(mark))
    settled_[mark] = {std::max(settled_[mark].number, number), late_until_};
  sweep_later();
  if (const auto found = awaited_.find(mark);
      found != awaited_.end() && found->second.notice.number() <= number)
    awaited_.erase(found);
}

// Gives the publisher another heartbeat, unless its process is known to have ended. Its settlement
// may have been lost, so it is sent its notice.
void OverdueNotices::ask_publisher(Awaited& awaited) {
  const std::optional<Id> id = durable::id_in(awaited.notice.publisher_id());
  if (const PeerRef peer = id ? host_.env.peers().find(*id) : PeerRef()) {
    if (mark_of(peer) != awaited.notice.publisher() || host_.pastry.has_left(peer) ||
        host_.env.link_status(peer).refused)
      return;
    interest::pb::Frame frame;
    *frame.mutable_missed()->add_overdue() = awaited.notice;
    send_(peer, frame, {});
  }
  awaited.deadline = host_.env.now() + host_.heartbeat();
}

void OverdueNotices::sweep_later() {
  if (sweep_at_ == never) sweep_at_ = host_.env.wake_after(sweep_interval);
}

void OverdueNotices::tick() {
  const MonoTime now = host_.env.now();
  MonoTime wake_at = never;
  for (auto next = awaited_.begin(); next != awaited_.end();) {
    Awaited& awaited = next->second;
    if (now >= awaited.deadline && now < awaited.latest_deadline) ask_publisher(awaited);
    if (now < awaited.deadline) {
      wake_at = std::min(wake_at, awaited.deadline);
      ++next;
      continue;
    }
    const interest::pb::Overdue notice = awaited.notice;
    next = awaited_.erase(next);
    late_until_ = now;
    if (settled_.size() < notices_max) settled_[notice.publisher()] = {notice.number(), now};
    on_loss_(notice.routes(), notice.direct());
  }
  if (now >= sweep_at_) {
    repeater_.forget_old(now);
    std::erase_if(sent_, [&](const auto& one) { return now > one.second.at + notice_lifetime; });
    // A settlement is remembered for longer than a repeater may repeat its notice.
    std::erase_if(settled_,
                  [&](const auto& one) { return now > one.second.at + 4 * notice_lifetime; });
    sweep_at_ =
        repeater_.empty() && sent_.empty() && settled_.empty() ? never : now + sweep_interval;
  }
  host_.env.wake_at(std::min({wake_at, sweep_at_, flush_at_}));
}

}  // namespace canopy::delivery
