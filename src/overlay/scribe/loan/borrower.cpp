#include "overlay/scribe/loan/borrower.hpp"

#include "base/prefetch.hpp"
#include "overlay/scribe/common/crowding.hpp"
#include "overlay/scribe/common/loan_carrier.hpp"

namespace canopy::scribe::loan {
namespace {

// At most this many loans start at a time. The limit is lower with a root on another machine,
// because the reports must pass a slow link in time.
constexpr std::size_t starting_max = 4096;
constexpr std::size_t starting_remote_max = 1024;
constexpr std::size_t routed_calls_per_review = 2048;
// A loan is not taken if its tree has more peers than this.
constexpr std::size_t tree_peers_max = 256;
// With this many groups, a borrower prefers its carrier to relay plans.
constexpr std::size_t carried_groups_min = 8;
constexpr unsigned reviews_per_beat = 2;
constexpr unsigned reviews_per_delay_sweep = 16;

// A loan ends if it has not started, or has had no publish, for this many heartbeats.
constexpr int start_heartbeats = 2;
constexpr int slow_start_heartbeats = 60;
constexpr int idle_heartbeats = 10;
constexpr int crowded_idle_heartbeats = 60;
// A claim is repeated for longer than a failed root takes to be replaced.
constexpr int claim_heartbeats = 10;
// An unsettled return is repeated until routing reaches the other side of a healed partition.
constexpr unsigned merge_heartbeats = 8;

std::size_t name_hash(const wire::GroupName& name) { return std::hash<std::string>{}(name.name); }

// A peer that is closest to a group without knowing it confirms a loan's return too.
bool is_from_root(const wire::LoanCall& call) { return call.number != 0 || call.reign != 0; }

void add_last_message(const Sender::Stream& stream, wire::LoanCall& call) {
  const wire::Batch& last = stream.last;
  if (!last.body.empty()) call.body = wire::slice_batch(last.body, last.count, last.count - 1, 1);
}

}  // namespace

Borrower::Loan* Borrower::find(const Id& group) {
  const auto found = by_group_.find(group);
  return found == by_group_.end() ? nullptr : found->second;
}

Borrower::Loan* Borrower::find(const wire::GroupName& name) {
  const auto found = by_name_.find(name_hash(name));
  return found == by_name_.end() || found->second->name != name ? nullptr : found->second;
}

Borrower::Loan* Borrower::find(std::uint32_t serial) {
  const auto found = by_serial_.find(serial);
  return found == by_serial_.end() ? nullptr : found->second;
}

// `visit` may erase its loan.
void Borrower::for_each(const std::function<void(Loan&)>& visit) {
  for (auto next = loans_.begin(); next != loans_.end();) visit((next++)->second);
}

wire::LoanCall Borrower::call_of(const Loan& loan, std::uint32_t call_step) const {
  const bool is_unused = call_step == step::give_back && loan.end() == 0;
  return {.group = loan.group,
          .origin = core_.self,
          .serial = loan.serial,
          .step = call_step,
          .count = loan.claims,
          .number = is_unused ? 0 : loan.number,
          .reign = loan.reign,
          .last_id = loan.last_id,
          .chain = loan.last_chain};
}

void Borrower::enter(Loan& loan, Phase phase) {
  if (loan.phase < Phase::numbering && phase >= Phase::numbering) --starting_;
  loan.phase = phase;
  loan.reviews = 0;
  loan.awaited.clear();
  loan.reported.clear();
  resume_publishes(loan);
}

void Borrower::resume_publishes(Loan& loan) {
  if (!loan.waited_for) return;
  loan.waited_for = false;
  tree_.resume(loan.group);
}

void Borrower::send_to_root(const Loan& loan, wire::LoanCall call) {
  if (loan.root) {
    post_.send(loan.root, std::move(call));
  } else {
    post_.route(loan.group, std::move(call));
  }
}

// --- The start ---

void Borrower::ask(const Id& group, const wire::GroupName& name, PeerRef root) {
  const std::size_t most = core_.config.loans_max;
  if (starting_ >= starting_max || loans_.size() >= most || delays_.size() >= 4 * most ||
      by_group_.contains(group))
    return;
  if (starting_ >= starting_remote_max &&
      (!root || root == core_.self || core_.pastry.link_status(root).remote))
    return;
  if (delays_.is_delayed(group, core_.now())) return;
  if (loans_.empty()) reviewed_at_ = core_.now();
  while (last_serial_ == 0 || loans_.contains(last_serial_)) ++last_serial_;
  Loan& loan = loans_[last_serial_];
  loan.serial = last_serial_;
  ++last_serial_;
  loan.group = group;
  loan.name = name;
  loan.root = root;
  if (root) loan.awaited = {root};
  by_group_[group] = &loan;
  by_name_[name_hash(name)] = &loan;
  by_serial_[loan.serial] = &loan;
  ++starting_;
  wire::LoanCall call = call_of(loan, step::ask);
  call.count =
      (prefers_carrier() ? ask_flag::replaces_plan : 0) | (root ? 0 : ask_flag::seeks_root);
  send_to_root(loan, std::move(call));
}

void Borrower::on_report(Loan& loan, PeerRef from, const wire::LoanCall& call) {
  if (from == loan.root) loan.spares_root = call.drops;
  const bool is_member = call.count != 0;
  if (is_member) sender_.add_member(loan, from, call.drops);
  review_audience(loan);
  if (loan.members.size() > core_.config.loan_members_max ||
      loan.reported.size() + loan.awaited.size() > tree_peers_max)
    return end(loan);
  if (loan.phase != Phase::asking) return;
  loan.reported.insert(from);
  loan.awaited.erase(from);
  for (const PeerRef child : call.children)
    if (!loan.reported.contains(child)) loan.awaited.insert(child);
  take_if_complete(loan);
}

void Borrower::on_root_found(Loan& loan, PeerRef root) {
  loan.root = root;
  if (!loan.reported.contains(root)) loan.awaited.insert(root);
  take_if_complete(loan);
}

// Goes on to take the numbering once every peer of the tree has reported.
void Borrower::take_if_complete(Loan& loan) {
  if (!loan.root || !loan.awaited.empty()) return;
  if (loan.members.empty() || (loan.is_wide && needs_plan(loan, tree_.backlog(loan.group))))
    return end(loan);
  enter(loan, Phase::taking);
  take(loan);
}

// The root answers only when it has seen the publishes that this node has sent it so far.
void Borrower::take(Loan& loan) {
  wire::LoanCall call = call_of(loan, step::take);
  call.last_id = tree_.last_in_flight(loan.group);
  loan.takes_early = call.last_id != 0;
  post_.send(loan.root, std::move(call));
}

void Borrower::on_grant(Loan& loan, const wire::LoanCall& call) {
  // A member that was moving to another parent may not have reported yet.
  if (call.count > loan.members.size()) return end(loan);
  ++core_.counters.loans_taken;
  loan.number = call.number;
  loan.reign = call.reign;
  loan.flags = call.ignore_subscribers ? Batch::ignores_subscribers : 0;
  enter(loan, Phase::numbering);
}

// --- Publishing ---

// Must follow each change of the members. Only a group with several members on other machines can
// need a relay plan, so only its load is measured.
void Borrower::review_audience(Loan& loan) {
  const PeerTable& peers = core_.env.peers();
  GroupLoad::Audience audience;
  std::set<std::string_view> zones;
  for (const Sender::Member& member : loan.members) {
    if (!member.contact->remote) continue;
    ++audience.receivers;
    const std::string& zone = peers[member.contact->peer].zone;
    if (zone == peers[core_.self].zone) continue;
    const bool is_first_in_zone = zones.insert(zone).second;
    if (!is_first_in_zone) audience.share_zones = true;
  }
  loan.is_wide = audience.receivers > 1;
  if (!loan.is_wide) {
    loan.load.reset();
  } else {
    if (!loan.load) loan.load = std::make_unique<GroupLoad>(core_.now());
    loan.load->set_audience(audience, core_.now());
  }
}

bool Borrower::prefers_carrier() const {
  const LoanCarrier* carrier = core_.events.carrier();
  return carrier && (carrier->is_active() || loans_.size() + delays_.size() >= carried_groups_min);
}

bool Borrower::is_eager() const {
  return core_.now() < offered_at_ + start_heartbeats * core_.config.heartbeat_interval ||
         (is_crowded(core_) && prefers_carrier());
}

// Whether the group must return to its root for a relay plan.
bool Borrower::needs_plan(Loan& loan, std::size_t bytes) {
  const bool is_burst = loan.load->is_burst(core_.config, bytes, core_.now());
  const bool may_carry = prefers_carrier() || (loan.spares_root && core_.events.carrier());
  if (is_burst && may_carry) crowding_of(core_).expect_burst();
  return !(is_crowded(core_) && may_carry) && loan.load->is_busy(core_.config, bytes, core_.now());
}

// Whether this node hears neither the root nor any member. The root may revoke such a loan and
// admit new members. If this node then failed, no peer could tell them of the messages that it had
// acknowledged.
bool Borrower::is_cut_off(const Loan& loan) const {
  return loan.claiming && std::ranges::all_of(loan.members, [&](const Sender::Member& member) {
           return member.contact->peer != core_.self &&
                  member.contact->health.quiet_ticks() >
                      post_.reviews_in(core_.config.heartbeat_interval);
         });
}

// After a pause of this process, the roots may have revoked its loans.
bool Borrower::was_paused(MonoTime now) const {
  return now > reviewed_at_ + post_.review_interval() + core_.config.heartbeat_interval;
}

Borrower::Way Borrower::way_of(Loan& loan, std::size_t bytes, bool needs_root) {
  if (loan.phase == Phase::asking) {
    const bool waits = !needs_root && (is_eager() || loan.spares_root);
    loan.waited_for = waits;
    if (needs_root) end(loan);
    return waits ? Way::wait : Way::tree;
  }
  // The first direct batch waits until the root has acknowledged this node's earlier publishes.
  const bool follows_tree = loan.end() == 0 && tree_.last_in_flight(loan.group) != 0;
  if (loan.phase == Phase::taking && loan.takes_early && !follows_tree) take(loan);
  if (loan.phase == Phase::numbering) {
    if (was_paused(core_.now()) || needs_root || !core_.events.allows_loans() ||
        (loan.load && needs_plan(loan, bytes))) {
      end(loan);
    } else if (!follows_tree && !is_cut_off(loan) && sender_.has_room(loan)) {
      return Way::direct;
    }
  }
  loan.waited_for = loan.phase != Phase::returning;
  return loan.waited_for ? Way::wait : Way::tree;
}

void Borrower::send(Loan& loan, Outgoing&& message) {
  loan.reviews = 0;
  if (loan.load) loan.load->add(core_.config, message.body.size(), core_.now());
  sender_.send(loan, std::move(message));
}

// --- Messages ---

void Borrower::on_call(PeerRef from, const wire::LoanCall& call) {
  Loan* loan = find(call.serial);
  if (!loan || loan->group != call.group) return on_unknown(from, call);
  switch (call.step) {
    case step::report: return on_report(*loan, from, call);
    case step::leave: return remove_member(*loan, from);
    case step::grant:
      if (loan->phase == Phase::taking && from == loan->root) on_grant(*loan, call);
      return;
    case step::adopt: return on_adopt(*loan, from, call);
    case step::recall:
      if (loan->phase >= Phase::numbering || !loan->root) loan->root = from;
      return end(*loan);
    case step::settled:
      if (loan->phase != Phase::returning) return;
      if (is_from_root(call)) {
        erase(*loan);
      } else {
        erase_unsettled(*loan);
      }
      return;
    case step::want_last: return on_want_last(*loan, from);
    default: return;
  }
}

// The call answers a routed `ask`, or a claim.
void Borrower::on_adopt(Loan& loan, PeerRef from, const wire::LoanCall& call) {
  if (!loan.root) return on_root_found(loan, from);
  if (!loan.claiming || call.count != loan.claims) return;
  loan.claiming = false;
  loan.call_at = never;
  loan.root = from;
  // If the root continues the reign, this node's own number is the later one.
  if (!same_reign(loan.number, call.number)) loan.number = call.number;
  loan.reign = call.reign;
}

void Borrower::on_want_last(Loan& loan, PeerRef from) {
  const Sender::Member* member = loan.find(from);
  // A member with unconfirmed batches needs no answer, because a later message is on its way to it.
  if (!member || member->confirmed != loan.end()) return;
  wire::LoanCall answer = call_of(loan, step::last);
  add_last_message(loan, answer);
  post_.send(from, std::move(answer));
}

// Handles a call about a loan that this node does not have. A grant without a serial is a crowded
// root's offer (Lender::offer()).
void Borrower::on_unknown(PeerRef from, const wire::LoanCall& call) {
  if (call.step == step::report || call.step == step::adopt)
    post_.send(from, loan::call_of(call.group, call.loan(), step::withdraw));
  if (call.step == step::grant && call.serial == 0) offered_at_ = core_.now();
  if (call.step == step::settled && is_from_root(call)) unsettled_.erase(call.serial);
}

void Borrower::on_receipt(PeerRef from, const Receipt& receipt) {
  Loan* loan = find(receipt.serial);
  if (!loan) return;
  sender_.on_receipt(*loan, from, receipt);
  proceed(*loan);
}

// Each step reads only what the step before it has prefetched in an earlier call.
void Borrower::prefetch(std::span<const std::uint32_t> serials) {
  const auto at = [&](std::size_t i) { return i < serials.size() ? find(serials[i]) : nullptr; };
  if (const Loan* loan = at(5)) prefetch_objects<Sender::Stream>(*loan, loan->phase);
  if (const Loan* loan = at(2); loan && !loan->kept.empty()) prefetch_objects(loan->kept.front());
  if (const Loan* loan = at(0); loan && !loan->kept.empty())
    prefetch_target(loan->kept.front().message.body.slab(), 1);
}

const Borrower::Loan* Borrower::guess(std::string_view name) const {
  const auto found = by_name_.find(std::hash<std::string_view>{}(name));
  return found == by_name_.end() ? nullptr : found->second;
}

void Borrower::on_echo(PeerRef from, const Echo& echo) {
  for_each_serial(echo.unknown.as_root, [&](std::uint32_t serial) {
    if (Loan* loan = find(serial); loan && loan->root == from) claim(*loan);
  });
  for_each_serial(echo.unknown.as_member, [&](std::uint32_t serial) {
    if (Loan* loan = find(serial)) remove_member(*loan, from);
  });
}

void Borrower::remove_member(Loan& loan, PeerRef peer) {
  if (!loan.find(peer)) return;
  sender_.remove_member(loan, peer);
  review_audience(loan);
  if (loan.members.empty()) {
    end(loan);
  } else {
    proceed(loan);
  }
}

// Asks whichever peer is now the root to adopt the loan. Publishing goes on meanwhile.
void Borrower::claim(Loan& loan) {
  if (loan.phase < Phase::numbering) return end(loan);
  if (loan.phase == Phase::returning || loan.claiming) return;
  loan.claiming = true;
  ++loan.claims;
  loan.claimed_at = core_.now();
  loan.call_at = loan.claimed_at;
  repeat_call(loan);
}

// Routes the claim, or else the return, if it is due.
void Borrower::repeat_call(Loan& loan) {
  if (core_.now() < loan.call_at || calls_left_ == 0) return;
  --calls_left_;
  loan.call_at = core_.now() + core_.retry_interval() / 2;
  if (loan.claiming) return post_.route(loan.group, call_of(loan, step::claim));
  // A large last message may be what holds up the first call.
  wire::LoanCall call = call_of(loan, step::give_back);
  if (core_.pastry.group_backlog(loan.root, loan.group) == 0) add_last_message(loan, call);
  post_.route(loan.group, std::move(call));
}

void Borrower::unreachable(PeerRef peer) {
  for_each([&](Loan& loan) {
    if (loan.root != peer) return;
    if (loan.phase != Phase::returning) return claim(loan);
    loan.call_at = core_.now();
  });
}

void Borrower::peer_failed(PeerRef peer) {
  for_each([&](Loan& loan) { remove_member(loan, peer); });
  unreachable(peer);
}

void Borrower::peer_returned() {
  for (auto& [serial, loan] : unsettled_) loan.repeats_left = merge_heartbeats;
}

// --- The end ---

// Begins to end the loan. A loan that is still asking is erased at once, and any other drains
// first.
void Borrower::end(Loan& loan) {
  if (loan.phase >= Phase::draining) return proceed(loan);
  delays_.start(loan.group, core_.now(), core_.config.heartbeat_interval);
  if (loan.phase == Phase::asking) {
    sender_.close(loan, {});
    send_to_root(loan, call_of(loan, step::withdraw));
    erase(loan);
    return;
  }
  enter(loan, Phase::draining);
  sender_.hurry(loan);
  proceed(loan);
}

// Acts on progress of the members: it may complete the draining, or make room for publishes.
void Borrower::proceed(Loan& loan) {
  if (loan.phase == Phase::draining && Sender::is_drained(loan)) return give_back(loan, {});
  if (loan.phase == Phase::numbering) resume_publishes(loan);
}

void Borrower::give_back(Loan& loan, errc result) {
  sender_.close(loan, result);
  if (loan.claiming && loan.end() != 0)
    core_.upcalls.call(
        [&events = core_.events, name = loan.name] { events.loan_unaccounted(name); });
  wire::LoanCall call = call_of(loan, step::give_back);
  add_last_message(loan, call);
  enter(loan, Phase::returning);
  loan.call_at = core_.now() + core_.retry_interval() / 2;
  if (loan.claiming) {
    loan.claiming = false;
    post_.route(loan.group, std::move(call));
  } else {
    post_.send(loan.root, std::move(call));
  }
}

void Borrower::erase(Loan& loan) {
  enter(loan, Phase::returning);
  sender_.release(loan);
  if (find(loan.name)) by_name_.erase(name_hash(loan.name));
  by_group_.erase(loan.group);
  const std::uint32_t serial = loan.serial;
  by_serial_.erase(serial);
  loans_.erase(serial);
}

// Peers may have joined beyond a partition while this node still acknowledged messages. Their root
// reports that loss when it gets the loan back.
void Borrower::erase_unsettled(Loan& loan) {
  if (loan.claims != 0 && loan.end() != 0) {
    if (unsettled_.size() >= core_.config.loans_max) unsettled_.erase(unsettled_.begin());
    unsettled_[loan.serial] = {call_of(loan, step::give_back), merge_heartbeats};
  }
  erase(loan);
}

// Routes each unsettled return once per heartbeat. Returns whether repeats are left.
bool Borrower::repeat_unsettled() {
  const unsigned period = post_.reviews_in(core_.config.heartbeat_interval);
  bool any = false;
  for (auto& [serial, loan] : unsettled_) {
    if (loan.repeats_left != 0 && calls_left_ != 0 && (reviews_ + serial) % period == 0) {
      --loan.repeats_left;
      --calls_left_;
      post_.route(loan.give_back.group, loan.give_back);
    }
    any |= loan.repeats_left != 0;
  }
  return any;
}

void Borrower::end_all() {
  for_each([this](Loan& loan) { end(loan); });
}

void Borrower::abandon_all() {
  end_all();
  for_each([this](Loan& loan) {
    if (loan.phase == Phase::draining) give_back(loan, errc::shutting_down);
    erase(loan);
  });
  sender_.send_bundles();
}

// --- Time ---

void Borrower::check_receipts() {
  if (!sender_.check_receipts()) return;
  for_each([this](Loan& loan) {
    const wire::Peers lagging = sender_.pass_over_late_members(loan);
    for (const PeerRef member : lagging) core_.events.child_lagging(loan.name, member, true);
    if (!lagging.empty()) proceed(loan);
  });
}

bool Borrower::review() {
  const MonoTime now = core_.now();
  const bool follows_pause = was_paused(now);
  reviewed_at_ = now;
  if (follows_pause || !core_.events.allows_loans()) end_all();
  calls_left_ = routed_calls_per_review;
  const bool has_contacts = sender_.review_contacts();
  for_each([this](Loan& loan) { review(loan); });
  const bool has_repeats = repeat_unsettled();
  ++reviews_;
  if (reviews_ % reviews_per_beat == 0) send_beats();
  if (reviews_ % reviews_per_delay_sweep == 0)
    delays_.forget_old(now, core_.config.heartbeat_interval);
  return has_contacts || has_repeats || !loans_.empty() || !delays_.empty();
}

void Borrower::review(Loan& loan) {
  const Config& config = core_.config;
  const auto has_lasted = [&](Duration span) { return loan.reviews > post_.reviews_in(span); };
  ++loan.reviews;
  if (loan.phase < Phase::numbering) {
    // The publishes that are on their way must first pass the root's link, which may be slow.
    const bool may_be_slow = loan.spares_root && tree_.last_in_flight(loan.group) != 0;
    const int heartbeats = may_be_slow ? slow_start_heartbeats : start_heartbeats;
    if (has_lasted(heartbeats * config.heartbeat_interval)) return end(loan);
    if (loan.phase == Phase::taking && loan.reviews > 1) take(loan);
    return;
  }
  repeat_call(loan);
  if (loan.phase == Phase::returning) {
    // When a whole cluster stops, no root answers.
    const bool hurries = core_.departing && core_.pastry.backlog(loan.root) == 0;
    const Duration patience = hurries ? post_.review_interval() : config.child_expiry;
    if (has_lasted(patience)) erase_unsettled(loan);
    return;
  }
  if (sender_.contact(loan.root).health.quiet_ticks() > post_.reviews_in(config.heartbeat_interval))
    claim(loan);
  const auto gone = std::ranges::find_if(loan.members, [&](const Sender::Member& member) {
    return member.contact->health.is_silent() &&
           member.contact->health.quiet_ticks() > post_.reviews_in(config.child_refresh_interval);
  });
  if (gone != loan.members.end()) return remove_member(loan, gone->contact->peer);
  sender_.review(loan);
  if ((reviews_ + loan.serial) % post_.reviews_in(config.heartbeat_interval) == 0)
    deposit_last(loan);
  if (loan.waited_for || sender_.has_lagging_backlog(loan)) loan.reviews = 0;
  const bool has_claim_expired =
      loan.claiming &&
      core_.now() >
          loan.claimed_at + core_.operation_time(claim_heartbeats * config.heartbeat_interval);
  if (has_claim_expired) return end(loan);
  const int idle = is_crowded(core_) ? crowded_idle_heartbeats : idle_heartbeats;
  // Slow members end the loan, because the tree knows how to leave a slow link behind.
  if (has_lasted(idle * config.heartbeat_interval) || Sender::has_slow_minority(loan))
    return end(loan);
  proceed(loan);
}

// If this node is the only member, no other peer has the last message. A copy goes up the tree, so
// that the message survives this node.
void Borrower::deposit_last(Loan& loan) {
  const bool is_only_member = loan.members.size() == 1 && loan.find(core_.self);
  if (!is_only_member || loan.root == core_.self || loan.deposited_id == loan.last_id) return;
  loan.deposited_id = loan.last_id;
  wire::LoanCall call = call_of(loan, step::deposit);
  call.count = 0;  // In a deposit, this counts the hops.
  add_last_message(loan, call);
  post_.send(core_.self, std::move(call));
}

void Borrower::send_beats() {
  std::map<PeerRef, std::pair<Beat, std::size_t>> beats;
  const auto add = [&](PeerRef peer, Serials Beat::*role, std::uint32_t serial) {
    auto& [beat, count] = beats[peer];
    add_serial(beat.*role, serial);
    ++count;
    if (count % serials_per_beat_max == 0) post_.add(peer, std::exchange(beat, {}));
  };
  for (const auto& [serial, loan] : loans_) {
    if (loan.root) add(loan.root, &Beat::as_root, serial);
    for (const Sender::Member& member : loan.members)
      add(member.contact->peer, &Beat::as_member, serial);
  }
  for (const auto& [peer, beat] : beats) post_.add(peer, beat.first);
}

}  // namespace canopy::scribe::loan
