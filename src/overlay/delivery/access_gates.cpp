#include "overlay/delivery/access_gates.hpp"

#include "overlay/scribe/common/access.hpp"

namespace canopy::delivery {

void AccessGates::hold(const wire::GroupName& name, channel::PendingBatch& pending,
                       const Indices& items) {
  gates_[{name.creator, name.name}].waiting.emplace_back(&pending, items);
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
  if (!is_known_open) {
    hold(name, pending, items);
    return;
  }
  index_.match(name.creator, name.name, matches_);
  for (const std::uint32_t item : items) {
    dispatch(name, pending, item, nullptr);
    pending.finish(item, errc::no_such_group, false);
  }
  on_dispatched_(pending);
}

// `matches_` must be those of `name`. An item with another name has been stored in the log `name`.
void AccessGates::dispatch(const wire::GroupName& name, channel::PendingBatch& pending,
                           std::uint32_t item, const wire::AccessRef& list) {
  if (pending.items[item].entry.name != name.name) {
    dispatcher_.dispatch_stored(pending, item, name, list);
    return;
  }
  pending.items[item].verdict = channel::PendingBatch::Verdict::allowed;
  if (list) pending.lists[item] = list;
  dispatcher_.dispatch(pending, item, matches_);
}

// Fetches the access list for the messages that are waiting now. That happens after the root has
// accepted them, so the list is at least as new as they are.
void AccessGates::look(const wire::GroupName& name) {
  Gate& gate = gates_.at({name.creator, name.name});
  if (gate.waiting.empty() || gate.looking) return;
  gate.looking = true;
  if (sweep_at_ == never) sweep_at_ = host_.env.wake_after(host_.heartbeat());
  host_.scribe.look(name, [this, name, &gate, count = gate.waiting.size(),
                           asked_at = host_.env.now()](boost::system::error_code error,
                                                       const wire::GroupState& state) {
    if (const channel::PendingBatch& oldest = *gate.waiting.front().first;
        error == errc::timed_out && oldest.terms.outage == scribe::OutagePolicy::extend_timeout &&
        host_.env.now() < oldest.started + host_.config.retention) {
      gate.looking = false;
      look(name);
      return;
    }
    // With a limit on creators, a name without a group may be used only as a log's subject or
    // for replies.
    const bool open =
        !error ||
        (error == errc::no_such_group &&
         (!host_.config.creators || index_.has_log_for(name) || scribe::is_reply_name(name.name)));
    index_.match(name.creator, name.name, matches_);
    for (std::size_t left = count; left > 0; --left, gate.waiting.pop_front()) {
      const auto& [pending, items] = gate.waiting.front();
      const bool denied = !pending->terms.only_queue.empty() && !pending->terms.handed_back &&
                          state.access && !state.access->publish.everybody;
      for (const std::uint32_t item : items) {
        if (denied) {
          pending->finish(item, errc::denied, false);
          continue;
        }
        if (open)
          dispatch(name, *pending, item,
                   scribe::restricts_joining(state.access) ? state.access : nullptr);
        else
          pending->items[item].verdict = channel::PendingBatch::Verdict::refused;
        pending->finish(item, open ? errc::no_such_group : static_cast<errc>(error.value()), false);
      }
      pending->touch(touched_);
      on_dispatched_(*pending);
    }
    gate.looking = false;
    const bool unlisted = !error && !scribe::restricts_joining(state.access);
    gate.open_until = unlisted ? asked_at + host_.heartbeat() : MonoTime{};
    look(name);
    after_completion_();
  });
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
