#include "overlay/scribe/loan/loans.hpp"

namespace canopy::scribe {
namespace {

// The records of a frame are handled in slices of this size.
constexpr std::size_t slice_records = 64;

}  // namespace

void Loans::on_tree_news(Group& group, const Id& id, const wire::LoanRef& before,
                         std::uint64_t latest) {
  if (group.loan() && group.serves_as_root()) lender_.watch(group, id);
  enrolments_.on_tree_news(group, id, before, latest);
}

void Loans::on(PeerRef from, const wire::LoanCall& call) {
  namespace step = loan::step;
  if (call.body.size() > core_.config.body_max) return;
  borrower_.heard_from(from);
  switch (call.step) {
    case step::ask:
    case step::take:
    case step::withdraw:
    case step::give_back: return on_call_to_root(from, call);
    case step::complain: return on_complaint(from, call);
    case step::deposit: return on_deposit(from, call);
    case step::last:
      if (from == call.origin) enrolments_.on_last(call);
      return;
    default:
      if (call.origin == core_.self) borrower_.on_call(from, call);
  }
}

// A returned loan must reach whichever peer is the root now, because it has the latest number. A
// root that is handing over passes it to its successor, behind the group's state.
void Loans::on_call_to_root(PeerRef from, const wire::LoanCall& call) {
  const Group* group = host_.table.find(call.group);
  const bool is_root = group && group->standing() == Standing::root;
  if (is_root || call.step != loan::step::give_back) return serve(call, is_root);
  if (!group || !group->serves_as_root() || from != call.origin)
    return post_.route(call.group, call);
  host_.roots.send_state_ahead(call.group);
  core_.send(host_.roots.record(call.group)->successor, call);
}

void Loans::serve(const wire::LoanCall& call, bool known) {
  if (!known) {
    if (call.step == loan::step::withdraw) return;
    const bool has_ended = call.step == loan::step::give_back;
    return post_.send(call.origin,
                      loan::call_of(call.group, call.loan(),
                                    has_ended ? loan::step::settled : loan::step::recall));
  }
  if (call.body.size() > core_.config.body_max) return;
  const bool is_held = host_.roots.hold_in_doubt(call.group, call);
  if (is_held) return;
  Group& group = *host_.table.find(call.group);
  if (group.standing() == Standing::root)
    lender_.on_call(group, call, host_.admission.holds(call.group));
}

// Either the member has missed the end of the loan, or the root is to end it.
void Loans::on_complaint(PeerRef from, const wire::LoanCall& call) {
  const Group* group = host_.table.find(call.group);
  if (!group || (from != core_.self && !group->children.contains(from))) return;
  if (group->loan() != call.loan()) {
    host_.losses.schedule_announcement(call.group);
  } else if (group->serves_as_root()) {
    serve(call, true);
  } else {
    pass_up(*group, call);
  }
}

void Loans::on_deposit(PeerRef from, const wire::LoanCall& call) {
  GroupTable& table = host_.table;
  const Group* group = table.find(call.group);
  if (!group || group->loan() != call.loan() || call.body.empty() ||
      (from != core_.self && !group->children.contains(from)))
    return;
  const wire::Multicast last = loan::last_message_of(call, table.peers());
  if (later(stamp_of(last), table.last.newest(call.group))) table.passed_on_loan(last);
  // On a slow link, deposits must not pile up.
  if (group->parent() && core_.pastry.group_backlog(group->parent(), call.group) == 0)
    pass_up(*group, call);
}

// The call's count is the number of its hops, whose limit ends a loop in the tree.
void Loans::pass_up(const Group& group, wire::LoanCall call) {
  if (!group.parent() || call.count >= core_.config.root_path_max) return;
  ++call.count;
  core_.send(group.parent(), std::move(call));
}

void Loans::on(PeerRef from, const wire::LoanData& data) {
  borrower_.heard_from(from);
  const auto collect = [&](const loan::Record& record, Buffer&& body) {
    records_.emplace_back(record, std::move(body));
    if (records_.size() < slice_records) return;
    handle_records(from);
    // The subscribers get this slice while its groups are still in the cache.
    if (from != core_.self) core_.upcalls.run(core_.events);
  };
  const bool is_well_formed = loan::for_each_record(data, collect);
  if (!is_well_formed) ++core_.counters.malformed;
  handle_records(from);
}

// Prefetches for the records ahead. With thousands of groups, most of the time would otherwise go
// to cache misses, one after the other.
void Loans::handle_records(PeerRef from) {
  boost::container::small_vector<Id, slice_records> groups;
  boost::container::small_vector<std::uint32_t, slice_records> receipts;
  if (records_.size() > 2) {
    for (const auto& [record, body] : records_) {
      if (const auto* batch = std::get_if<loan::Batch>(&record))
        groups.push_back(enrolments_.prefetch({from, batch->serial}));
      if (const auto* receipt = std::get_if<loan::Receipt>(&record))
        receipts.push_back(receipt->serial);
    }
  }
  const std::span<const Id> of_batches(groups.data(), groups.size());
  std::span<const std::uint32_t> receipts_left(receipts.data(), receipts.size());
  std::ptrdiff_t next_batch = groups.empty() ? 0 : -loan::Enrolments::prefetch_distance;
  for (; next_batch < 0; ++next_batch) enrolments_.prefetch(of_batches, next_batch);
  for (auto& [record, body] : records_) {
    if (const auto* batch = std::get_if<loan::Batch>(&record)) {
      enrolments_.prefetch(of_batches, next_batch);
      ++next_batch;
      enrolments_.on_batch(from, *batch, std::move(body));
    } else if (const auto* receipt = std::get_if<loan::Receipt>(&record)) {
      if (!receipts_left.empty()) {
        receipts_left = receipts_left.subspan(1);
        borrower_.prefetch(receipts_left);
      }
      borrower_.on_receipt(from, *receipt);
    } else if (const auto* sync = std::get_if<loan::Sync>(&record)) {
      enrolments_.on_sync(from, *sync);
    } else if (const auto* beat = std::get_if<loan::Beat>(&record)) {
      on_beat(from, *beat);
    } else {
      borrower_.on_echo(from, std::get<loan::Echo>(record));
    }
  }
  records_.clear();
}

void Loans::on_beat(PeerRef from, const loan::Beat& beat) {
  loan::Echo echo;
  loan::for_each_serial(beat.as_root, [&](std::uint32_t serial) {
    if (!lender_.on_beat({from, serial})) loan::add_serial(echo.unknown.as_root, serial);
  });
  loan::for_each_serial(beat.as_member, [&](std::uint32_t serial) {
    if (!enrolments_.on_beat({from, serial})) loan::add_serial(echo.unknown.as_member, serial);
  });
  post_.add(from, echo);
}

bool Loans::flush() {
  if (post_.is_idle()) return false;
  post_.flush();
  while (!post_.to_self().empty()) {
    const wire::Message message = post_.to_self().pop();
    if (const auto* call = get_if<wire::LoanCall>(&message)) {
      on(core_.self, *call);
    } else {
      on(core_.self, get<wire::LoanData>(message));
    }
  }
  post_.send_routed();
  return true;
}

void Loans::unreachable(PeerRef peer) {
  borrower_.unreachable(peer);
  lender_.unreachable(peer);
}

void Loans::peer_failed(PeerRef peer) {
  borrower_.peer_failed(peer);
  lender_.peer_failed(peer);
}

void Loans::peer_returned() {
  borrower_.peer_returned();
  start_reviews();
}

void Loans::shut_down() {
  enrolments_.leave_all();
  borrower_.end_all();
}

void Loans::start_reviews() {
  if (review_at_ == never) review_at_ = core_.start_timer(core_.now() + post_.review_interval());
}

void Loans::tick() {
  const MonoTime now = core_.now();
  if (enrolments_.next_receipts() <= now) enrolments_.send_receipts();
  if (borrower_.next_check() <= now) borrower_.check_receipts();
  if (review_at_ > now) return;
  review_at_ = never;
  if (borrower_.review()) start_reviews();
  if (lender_.review()) start_reviews();
  if (enrolments_.review()) start_reviews();
}

MonoTime Loans::next_deadline() const {
  return std::min({review_at_, enrolments_.next_receipts(), borrower_.next_check()});
}

}  // namespace canopy::scribe
