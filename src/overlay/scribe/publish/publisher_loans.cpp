// The part of Publisher that asks for loans, and hands publishes to them.
#include "base/text/daemon_groups.hpp"
#include "overlay/scribe/common/housekeeping.hpp"
#include "overlay/scribe/publish/publisher.hpp"
#include "overlay/scribe/recovery/recovery.hpp"

namespace canopy::scribe {
namespace {

// A publisher asks for a loan if its previous message is at most so many heartbeats old.
constexpr int regular_heartbeats = 3;
// With so many loans, sharing frames pays even where this node is the root.
constexpr std::size_t many_loans = 32;

// Whether the publish must go through the root, even while this node holds a loan.
bool needs_root(const PendingPublish& publish) {
  return publish.message.ack == wire::AckMode::members || publish.message.stored ||
         is_request(publish);
}

}  // namespace

std::uint64_t Publisher::last_in_flight(const Id& group) const {
  return pending_.last_before(group, UINT64_MAX);
}

std::size_t Publisher::backlog(const Id& group) const {
  const Lane* lane = find_mapped(lanes_, group);
  if (!lane) return 0;
  return lane->bytes_in_flight +
         (lane->queued.empty() ? 0 : lane->queued.front().message.body.size());
}

// Asks the root for a loan if this publish suggests that one would pay.
void Publisher::ask_for_loan(const PendingPublish& publish, const CachedRoot* cached) {
  const wire::Publish& message = publish.message;
  if (!core_.config.borrows || !core_.events.allows_loans() || needs_root(publish) ||
      is_housekeeping(message.name) || message.name.name == placement_group_name)
    return;
  const bool is_eager = loans_.loans && loans_.loans->borrower().is_eager();
  PeerRef root = core_.self;
  if (is_local_root(message.group)) {
    const Group& group = *table_.find(message.group);
    const bool has_many =
        is_eager || (loans_.loans && loans_.loans->borrower().size() >= many_loans);
    // The root sends to its own children directly anyway, so a loan saves a hop only for the
    // members below them.
    const auto gains = [&](const Child& child) {
      return has_many || child.below.members > child.below.itself;
    };
    if (!loan::is_lendable(group) || std::ranges::none_of(group.children, gains)) return;
  } else if (cached) {
    if (cached->ordered || !cached->has_members || cached->window == 0) return;
    const MonoTime regular_until =
        cached->confirmed + regular_heartbeats * core_.config.heartbeat_interval;
    if (!is_eager && core_.now() >= regular_until) return;
    root = cached->root;
  } else if (is_eager) {
    root = {};
  } else {
    return;
  }
  loans_.make_loans().borrower().ask(message.group, message.name, root);
}

// Returns the loan that takes this publish at once, or null if the publish has to enter a lane.
// It must not overtake the publishes of an existing lane.
loan::Borrower::Loan* Publisher::ready_loan(const wire::GroupName& name, wire::AckMode ack,
                                            std::size_t bytes, const PublishTerms& terms) {
  if (!loans_.loans || ack == wire::AckMode::members || terms.replies_until != MonoTime{} ||
      terms.labels || terms.may_leave)
    return nullptr;
  loan::Borrower& borrower = loans_.loans->borrower();
  loan::Borrower::Loan* loan = borrower.find(name);
  const bool is_ready = loan && !lanes_.contains(loan->group) &&
                        !core_.events.stores(loan->group, name) &&
                        borrower.way_of(*loan, bytes, false) == loan::Borrower::Way::direct &&
                        (terms.in_filters || core_.events.ready_to_publish(loan->group, name));
  return is_ready ? loan : nullptr;
}

// A name passes through four calls on its way to `names[0]`. Each step follows the pointers that an
// earlier step has prefetched.
void Publisher::prefetch(std::span<const std::string_view, 4> names) {
  if (!loans_.loans) return;
  const loan::Borrower& borrower = loans_.loans->borrower();
  const recovery::SendHistory& history = recovery_->source().history();
  if (const auto* loan = borrower.guess(names[3])) prefetch_objects(*loan);
  if (const auto* loan = borrower.guess(names[2])) {
    history.streams().prefetch_slot(loan->group);
    prefetch_target(loan->last.body.slab(), 1);
    if (loan->kept.capacity() != 0)
      prefetch_bytes(loan->kept.array_one().first, sizeof(loan::Sender::Kept));
  }
  if (const auto* loan = borrower.guess(names[1])) history.streams().prefetch_entry(loan->group);
  if (const auto* loan = borrower.guess(names[0])) history.prefetch_end(loan->group);
}

void Publisher::send_to_members(loan::Borrower::Loan& loan, loan::Outgoing&& message) {
  static_assert(loan::Batch::in_filters == recovery::KeptBatch::in_filters &&
                loan::Batch::in_routes == recovery::KeptBatch::in_routes);
  const auto flags = static_cast<std::uint16_t>(message.flags &
                                                (loan::Batch::in_filters | loan::Batch::in_routes));
  message.chain =
      recovery_->source().keep(loan.group, message.last_id, message.count, flags, message.body);
  loans_.loans->borrower().send(loan, std::move(message));
}

// Returns the way of the lane's oldest publish. If that is `direct`, the publish has been sent.
loan::Borrower::Way Publisher::send_on_loan(const Id& group, Lane& lane) {
  using LoanWay = loan::Borrower::Way;
  lane.waits_for_loan = false;
  const PendingPublish& next = lane.queued.front();
  if (loans_.loans && loans_.loans->borrower().is_eager() && !core_.departing)
    ask_for_loan(next, roots_known_.use(group));
  loan::Borrower::Loan* loan = loans_.loans ? loans_.loans->borrower().find(group) : nullptr;
  if (!loan || loan->name != next.message.name) return LoanWay::tree;
  const LoanWay way =
      loans_.loans->borrower().way_of(*loan, next.message.body.size(), needs_root(next));
  lane.waits_for_loan = way == LoanWay::wait;
  if (way != LoanWay::direct) return way;
  if (!host_is_ready(group, lane)) return LoanWay::wait;
  PendingPublish publish = lanes_.take_batch(lane);
  wire::Publish& message = publish.message;
  send_to_members(*loan, {std::move(message.body), message.id.sequence, message.count,
                          publish.offset, loan::flags_of(message, message.ack),
                          std::move(publish.done), std::move(publish.on_wait)});
  return way;
}

}  // namespace canopy::scribe
