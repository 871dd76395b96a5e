#include "overlay/delivery/access_gates.hpp"

#include "overlay/delivery/stamp.hpp"
#include "overlay/scribe/common/access.hpp"

namespace canopy::delivery {
namespace {

using Verdict = channel::PendingBatch::Verdict;

// Scribe refuses more than twice as many calls to roots at a time.
constexpr std::size_t looks_max = 512;

}  // namespace

void AccessGates::hold(const wire::GroupName& name, channel::PendingBatch& pending,
                       const Indices& items, bool is_created) {
  gates_[{name.creator, name.name}].waiting.push_back({&pending, items, is_created});
  look(name);
}

// An open group's result may be reused for a heartbeat. A new access list is in the table before
// its change completes, or else that change takes a heartbeat.
void AccessGates::pass(const wire::GroupName& name, channel::PendingBatch& pending,
                       const Indices& items, bool is_created) {
  Gate& gate = gates_[{name.creator, name.name}];
  const interest::NameCounts* counts =
      index_.find_name(interest::hash_name(name.creator, name.name));
  const bool is_known_open = is_created && index_.state() == interest::Index::State::current &&
                             counts && counts->restricted == 0 && gate.waiting.empty() &&
                             host_.env.now() < gate.open_until;
  if (!is_known_open) return hold(name, pending, items, is_created);
  index_.match(name.creator, name.name, matches_);
  dispatch(name, pending, items, gate.clearance);
  on_dispatched_(name, pending);
}

// `matches_` must be those of `name`. An item with another name has been stored in the log `name`.
void AccessGates::dispatch(const wire::GroupName& name, channel::PendingBatch& pending,
                           const Indices& items, const ClearanceRef& clearance) {
  if (clearance) pending.clearances.push_back(clearance);
  for (const std::uint32_t index : items) {
    channel::PendingBatch::Item& item = pending.items[index];
    if (item.entry.name == name.name) {
      item.verdict = Verdict::allowed;
      item.clearance = clearance.get();
      if (!pending.is_request) dispatcher_.dispatch(pending, index, matches_);
    } else {
      dispatcher_.dispatch_stored(pending, index, name, clearance ? clearance->list : nullptr);
    }
    pending.finish(index, errc::no_such_group, false);
  }
}

void AccessGates::look(const wire::GroupName& name) {
  Gate& gate = gates_.at({name.creator, name.name});
  if (!gate.waiting.empty() && !gate.looking) {
    gate.looking = true;
    unasked_.push_back(name);
    if (sweep_at_ == never) sweep_at_ = host_.env.wake_after(host_.heartbeat());
  }
  ask_roots();
}

// Fetches the access lists for the messages that are waiting now. That happens after the root has
// accepted them, so each list is at least as new as they are.
void AccessGates::ask_roots() {
  while (!unasked_.empty() && looks_ < looks_max) {
    const wire::GroupName name = std::move(unasked_.front());
    unasked_.pop_front();
    ++looks_;
    const std::size_t count = gates_.at({name.creator, name.name}).waiting.size();
    host_.scribe.look(name,
                      std::bind_front(&AccessGates::on_answer, this, name, count, host_.env.now()));
  }
}

// The answer applies to the first `count` entries of the gate.
void AccessGates::on_answer(const wire::GroupName& name, std::size_t count, MonoTime asked_at,
                            boost::system::error_code error, const wire::GroupState& state) {
  --looks_;
  Gate& gate = gates_.at({name.creator, name.name});
  gate.looking = false;
  if (const channel::PendingBatch& oldest = *gate.waiting.front().pending;
      error == errc::timed_out && oldest.terms.outage == scribe::OutagePolicy::extend_timeout &&
      host_.env.now() < oldest.started + host_.config.retention)
    return look(name);

  const wire::AccessRef list = scribe::restricts_joining(state.access) ? state.access : nullptr;
  gate.open_until = !error && !list ? asked_at + host_.heartbeat() : MonoTime{};
  gate.clearance = nullptr;
  if (!error && (state.created || state.access))
    gate.clearance = std::make_shared<channel::PendingBatch::Clearance>(list, Stamp::encode(state));
  index_.match(name.creator, name.name, matches_);
  for (; count > 0; --count, gate.waiting.pop_front()) {
    const auto& [pending, items, is_created] = gate.waiting.front();
    const bool has_no_group = error == errc::no_such_group;
    const bool is_open = !error || (has_no_group && is_usable_without_group(name, is_created));
    const bool is_denied = !may_publish(*pending, state.access);
    if (is_open && !is_denied) {
      dispatch(name, *pending, items, gate.clearance);
    } else {
      const bool is_refused = is_denied || (has_no_group && (pending->is_request || !is_created));
      for (const std::uint32_t index : items) {
        channel::PendingBatch::Item& item = pending->items[index];
        if (item.verdict == Verdict::awaited)
          item.verdict = is_refused ? Verdict::refused : Verdict::unknown;
        pending->finish(index, is_denied ? errc::denied : static_cast<errc>(error.value()), false);
      }
    }
    pending->touch(touched_);
    on_dispatched_(name, *pending);
  }
  look(name);
  after_completion_();
}

// A restricted group that has just been deleted must not pass for an open name. With a limit on
// creators, a name without a group may be used only as a log's subject or for replies.
bool AccessGates::is_usable_without_group(const wire::GroupName& name, bool was_created) const {
  const std::uint64_t hash = interest::hash_name(name.creator, name.name);
  if (was_created && index_.created_names().restriction_of(hash) != 0) return false;
  return !host_.config.creators || index_.has_log_for(name) || scribe::is_reply_name(name.name);
}

// The gate checks the right to publish only for messages that do not wait for their root.
bool AccessGates::may_publish(const channel::PendingBatch& pending,
                              const wire::AccessRef& list) const {
  const wire::Grant& grant = scribe::grant_of(list, wire::Right::publish);
  const scribe::PublishTerms& terms = pending.terms;
  if (!pending.is_request) return terms.only_queue.empty() || terms.handed_back || grant.everybody;
  return scribe::grants(grant, host_.env.peers().id(host_.self())) ||
         (terms.key && scribe::grants(grant, terms.key->public_key()));
}

MonoTime AccessGates::tick(MonoTime now) {
  if (now < sweep_at_) return sweep_at_;
  std::erase_if(gates_, [&](const auto& gate) {
    return gate.second.waiting.empty() && now >= gate.second.open_until;
  });
  sweep_at_ = gates_.empty() ? never : now + host_.heartbeat();
  return sweep_at_;
}

}  // namespace canopy::delivery
