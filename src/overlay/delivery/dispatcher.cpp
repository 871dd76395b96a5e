#include "overlay/delivery/dispatcher.hpp"

#include <algorithm>

#include "overlay/interest/member_rank.hpp"
#include "overlay/scribe/common/access.hpp"

namespace canopy::delivery {
namespace {

// Without a key, the first member in turn with the highest score wins.
namespace score {
constexpr std::uint64_t lagging = 1;
constexpr std::uint64_t full = 2;
constexpr std::uint64_t behind = 3;  // It has room, but a whole window is on its way to it.
constexpr std::uint64_t far = 4;
constexpr std::uint64_t near = 5;
}  // namespace score

// How long jobs wait for a new member after the last has left.
constexpr int vacancy_heartbeats = 10;
// How long they wait while the table lists a member that is away, or whose peer has ended.
constexpr Duration absence_max = std::chrono::seconds(25);

bool has_queue(Dispatcher::MatchSpan matches, const std::string& queue) {
  return std::ranges::any_of(matches, [&](const interest::Targets* targets) {
    return std::ranges::find(targets->queues(), queue, &interest::Targets::Queue::name) !=
           targets->queues().end();
  });
}

// A NATS client also gives a reply subject to get a log's acknowledgement. Such a message is no
// request, and may wait like a job.
bool is_request(const channel::PendingBatch& pending, std::uint32_t item) {
  return pending.terms.expects_reply && !pending.has_logs &&
         !pending.is_persisted(pending.items[item]);
}

// A member of a log's queue group also needs the right to join the log. Returns that log's list, or
// null if it has none or is the item's own group.
const wire::AccessList* log_list_for(const channel::PendingBatch& pending, std::uint32_t item,
                                     const interest::Entry& member) {
  if (pending.log_lists.empty() || !member.targets().literal) return nullptr;
  const auto log = pending.log_lists.find(member.targets().hash);
  if (log == pending.log_lists.end() ||
      log->first == interest::hash_name(pending.creator, pending.items[item].entry.name))
    return nullptr;
  return log->second.get();
}

}  // namespace

void Dispatcher::set_origin(std::uint64_t member, std::uint64_t origin) {
  if (origin == 0)
    origins_.erase(member);
  else
    origins_[member] = origin;
}

bool Dispatcher::lets_join(const wire::AccessList* list, const interest::Entry& entry) const {
  return !list ||
         (!entry.token_only && scribe::grants(list->join, host_.env.peers().id(entry.owner))) ||
         channel::lets_token_join(*list, entry.token_key());
}

// Whether the member may get the copy: it is not the publisher's own origin, and it may join.
bool Dispatcher::admits(const Copy& copy, const interest::Entry& member) const {
  const channel::PendingBatch& pending = *copy.pending;
  if (pending.terms.origin != 0 && member.owner == host_.self()) {
    const auto own = origins_.find(member.id);
    if (own != origins_.end() && own->second == pending.terms.origin) return false;
  }
  return lets_join(pending.list_of(copy.item), member) &&
         lets_join(log_list_for(pending, copy.item, member), member);
}

void Dispatcher::dispatch(channel::PendingBatch& pending, std::uint32_t item, MatchSpan matches) {
  if (pending.items[item].duplicate) return;
  for (auto targets = matches.begin(); targets != matches.end(); ++targets) {
    for (const auto& [name, members] : (*targets)->queues()) {
      if (!pending.terms.only_queue.empty() && name != pending.terms.only_queue) continue;
      Copy copy{&pending, item};
      if (name.empty()) {
        for (const interest::Entry* member : members)
          if (admits(copy, *member)) send_copy(channels_.destination_of(*member), copy);
        continue;
      }
      // A queue group with members under several texts gets one copy, at the first of them.
      if (has_queue({matches.begin(), targets}, name)) continue;
      if (pending.has_logs) pending.offered_by_name.emplace(item, name);
      offer(copy, queue_group_of(matches, name));
    }
  }
}

void Dispatcher::dispatch(channel::PendingBatch& pending, std::uint32_t first, std::uint32_t end,
                          MatchSpan matches) {
  // In the usual case of a single queue group, that is looked up only once.
  const auto queues = matches.front()->queues();
  QueueGroup* const only =
      matches.size() == 1 && queues.size() == 1 && !queues[0].name.empty() && !pending.has_logs
          ? &queue_group_of(matches, queues[0].name)
          : nullptr;
  for (std::uint32_t item = first; item < end; ++item) {
    if (pending.items[item].sequence == 0) continue;
    if (only) {
      offer({&pending, item}, *only);
    } else {
      dispatch(pending, item, matches);
    }
  }
}

void Dispatcher::dispatch_stored(channel::PendingBatch& pending, std::uint32_t item,
                                 const wire::GroupName& log, const wire::AccessRef& list) {
  const interest::Targets* targets = index_.find(log, true);
  if (!targets) return;
  pending.log_lists[targets->hash] = list;
  // Copies that are waiting may now go to the log's members.
  if (!pending.offered_by_name.empty()) room_changed_ = true;
  index_.match(pending.creator, pending.items[item].entry.name, matches_);
  for (const auto& [name, members] : targets->queues()) {
    if (!pending.terms.only_queue.empty() && name != pending.terms.only_queue) continue;
    // The members for the item's own name may have changed while the log was storing it.
    const bool is_served = pending.items[item].duplicate
                               ? has_queue(matches_, name)
                               : pending.offered_by_name.contains({item, name});
    if (!name.empty() && !is_served) offer({&pending, item}, queue_group_of({&targets, 1}, name));
  }
}

bool Dispatcher::has_live_member(MatchSpan matches, const std::string& queue) {
  const auto is_live = [this](const interest::Entry* member) {
    return !is_absent(*member) && !channels_.destination_of(*member).is_down();
  };
  return std::ranges::any_of(matches, [&](const interest::Targets* targets) {
    const auto found = std::ranges::find(targets->queues(), queue, &interest::Targets::Queue::name);
    return found != targets->queues().end() && std::ranges::any_of(found->members, is_live);
  });
}

const interest::Targets* Dispatcher::log_with_queue(const std::string& creator, MatchSpan matches,
                                                    const std::string& queue) {
  for (const interest::Targets* targets : matches) {
    for (const interest::Entry* subject : targets->logs()) {
      const interest::Targets* log = index_.find({subject->log(), creator}, true);
      if (log && has_queue({&log, 1}, queue))
        return has_live_member(matches, queue) ? nullptr : log;
    }
  }
  return nullptr;
}

// Adds a copy for the queue group, and gives it to a member or lets it wait.
void Dispatcher::offer(Copy copy, QueueGroup& queue_group) {
  copy.pending->has_direct_copies = true;
  copy.await();
  // A copy must not overtake waiting ones. One with a key waits only behind others with keys.
  const bool is_behind =
      copy.entry().number == 0 ? !queue_group.waiting.empty() : queue_group.has_waiting_keys;
  keep_if_members_are_away(copy);
  if (!is_behind) {
    if (assign(copy, queue_group)) return;
  }
  // Besides this copy, the item has one for its routing, so a third means another destination.
  const channel::PendingBatch::Item& item = copy.pending->items[copy.item];
  if (item.accepted || item.copies > 2) keep_for_silent_members(copy);
  if (awaits_new_member(copy)) {
    if (item.wanted || (!item.accepted && item.copies > 2)) keep_for_absent_members(copy);
    room_changed_ = true;  // assign_waiting() then starts the time limit.
  }
  wait(copy, queue_group);
}

void Dispatcher::wait(const Copy& copy, QueueGroup& queue_group) {
  queue_group.waiting.push_back(copy);
  queue_group.has_waiting_keys |= copy.entry().number != 0;
  waiting_queue_groups_.insert(queue_group_key_);
}

// If no member answers and the publish may outlast an outage, returns a member for whose return the
// copy is to wait. Otherwise it returns null.
Dispatcher::Destination* Dispatcher::silent_member(const Copy& copy) {
  const scribe::PublishTerms& terms = copy.pending->terms;
  if (terms.outage != scribe::OutagePolicy::extend_timeout || terms.expects_reply) return nullptr;
  Destination* silent = nullptr;
  for (const interest::Entry* member : members_) {
    if (!admits(copy, *member) || is_absent(*member)) continue;
    Destination& destination = channels_.destination_of(*member);
    if (!destination.is_down()) return nullptr;
    silent = &destination;
  }
  return silent;
}

// Completes the copy for its publisher, but goes on waiting with it. A queue group whose members
// are silent must not hold up a publisher that has other subscribers.
void Dispatcher::keep_for_silent_members(Copy& copy) {
  Destination* silent = copy.kept || !may_keep_ ? nullptr : silent_member(copy);
  if (!silent) return;
  copy.kept = true;
  copy.owed = true;
  copy.destination = silent;
  channel::Sender::note_kept(*silent);
  on_kept(copy);
}

// Does the same for a queue group whose members are away. No peer needs an overdue notice then.
void Dispatcher::keep_for_absent_members(Copy& copy) {
  if (copy.kept || !may_keep_ || !keeps_jobs_) return;
  copy.kept = true;
  acknowledge_early(copy);
}

// A NATS client must not be held up, so its job waits only if it is kept, and only for a member
// that is expected to return. A member that has gone counts too, because the table shows it as away
// only a moment later.
void Dispatcher::keep_if_members_are_away(Copy& copy) {
  const scribe::PublishTerms& terms = copy.pending->terms;
  if (terms.sender == 0 || terms.handed_back || is_request(*copy.pending, copy.item)) return;
  const auto is_away = [this](const interest::Entry* member) -> bool {
    return member->is_away() || channels_.destination_of(*member).is_gone();
  };
  if (lacks_members(copy) && std::ranges::any_of(members_, is_away)) keep_for_absent_members(copy);
}

void Dispatcher::fan_out(channel::PendingBatch& pending, std::uint32_t item, const Fan& fan) {
  const Copy whole{&pending, item};
  Copy carried = whole;
  channel::Carrier& carrier = channels_.carrier();
  if (fan.is_carried) {
    wire::NamedEntry entry{pending.items[item].sequence, whole.entry().name, whole.entry().content};
    std::string stamped(pending.stamp_of(item));
    if (!stamped.empty()) entry.content = stamped.append(entry.content);
    carried.place = carrier.add(entry);
  }
  for (Destination* destination : fan.destinations) {
    const bool is_carried =
        fan.is_carried && carrier.reaches(destination->peer()) && !destination->is_passed_over();
    send_copy(*destination, is_carried ? carried : whole);
  }
}

void Dispatcher::fan_out_run(channel::PendingBatch& pending, std::uint32_t first, std::uint32_t end,
                             std::span<const Fan> fans) {
  const Copy copy{&pending, first, end - first, &pending.add_run(first, end)};
  for (const Fan& fan : fans)
    for (Destination* destination : fan.destinations) send_copy(*destination, copy);
  copy.finish(errc::no_such_group, false);
}

void Dispatcher::send_copy(Destination& destination, const Copy& copy) {
  if (destination.is_gone()) return;
  if (destination.is_down()) {
    skip(copy, destination);
    return;
  }
  copy.pending->has_direct_copies = true;
  copy.await();
  if (!channels_.is_overrun(destination)) {
    channels_.add(destination, copy);
    return;
  }
  channel::Sender::note_overrun(destination, copy);
  if (!copy.pending->tallies.empty()) copy.pending->tallies[copy.item].complete = false;
  finish(copy, {});
}

// Notes that the destination does not get this copy.
void Dispatcher::skip(const Copy& copy, Destination& destination) {
  note_loss(copy, destination);
  if (!destination.route) {
    copy.pending->mark_unassigned(copy.item);
  } else if (!copy.pending->tallies.empty()) {
    copy.pending->tallies[copy.item].complete = false;
  }
}

void Dispatcher::note_loss(const Copy& copy, Destination& destination) {
  channel::Sender::note_loss(destination, copy);
  notices_.note(destination.peer(), destination.route, true);
}

// --- Choosing a member ---

// Members with different filters form one queue group for the names that both match.
Dispatcher::QueueGroup& Dispatcher::queue_group_of(MatchSpan matches, const std::string& queue) {
  merged_.clear();
  members_ = {};
  queue_group_key_ = interest::hash_text(queue);
  for (const interest::Targets* targets : matches) {
    const auto found = std::ranges::find(targets->queues(), queue, &interest::Targets::Queue::name);
    if (found == targets->queues().end()) continue;
    queue_group_key_ += targets->hash;
    if (matches.size() != 1)
      merged_.insert(merged_.end(), found->members.begin(), found->members.end());
    members_ = matches.size() == 1 ? found->members : merged_;
  }
  destinations_.assign(members_.size(), nullptr);
  const auto [queue_group, is_new] = queue_groups_.try_emplace(queue_group_key_);
  if (is_new) queue_group->second.queue = queue;
  return queue_group->second;
}

// Looks up the queue group of a copy that has waited or come back, because the table may have
// changed meanwhile.
Dispatcher::QueueGroup& Dispatcher::queue_group_again(Copy& copy, const std::string& queue) {
  copy.owed = true;
  index_.match(copy.pending->creator, copy.entry().name, matches_);
  const interest::Targets* log = log_with_queue(copy.pending->creator, matches_, queue);
  if (log && copy.pending->log_lists.contains(log->hash)) matches_ = {log};
  if (has_queue(matches_, queue)) return queue_group_of(matches_, queue);
  // Without members, only the name tells queue groups apart.
  members_ = {};
  queue_group_key_ =
      interest::hash_text(queue) + interest::hash_name(copy.pending->creator, copy.entry().name);
  QueueGroup& vacant = queue_groups_[queue_group_key_];
  vacant.queue = queue;
  return vacant;
}

std::uint64_t Dispatcher::turn_score(const channel::PendingBatch& pending,
                                     const interest::Entry& member,
                                     const Destination& destination) const {
  if (destination.is_lagging()) return score::lagging;
  // An at-most-once member keeps what it is sent. While its peer is in doubt, it therefore gets
  // work only if nobody else can take it.
  if (!destination.repeats() && (destination.is_overdue() || destination.is_suspected()))
    return score::lagging;
  if (!destination.has_room() || destination.is_overdue()) return score::full;
  // A copy with a sender queues in the channel, because that sender's later messages would overtake
  // it if it waited outside.
  if (!channels_.is_window_open(destination))
    return pending.terms.sender != 0 && destination.shared ? score::behind : score::full;
  return member.near && !(pending.terms.expects_reply && destination.is_distant()) ? score::near
                                                                                   : score::far;
}

// A copy with a key goes to the member with the highest rendezvous score, even if that is full. One
// without a key goes to the first member in turn with the highest turn_score().
bool Dispatcher::assign(Copy& copy, QueueGroup& queue_group) {
  const std::uint64_t key = copy.entry().number;
  Destination* best = nullptr;
  std::uint64_t best_score = 0;
  std::size_t best_turn = 0;
  std::size_t turn = queue_group.turn;
  for (std::size_t left = members_.size(); left > 0; --left, ++turn) {
    if (turn >= members_.size()) turn %= members_.size();
    const interest::Entry& member = *members_[turn];
    if (member.is_away() || !admits(copy, member)) continue;
    std::uint64_t points = key != 0 ? interest::key_score(member, key) : 0;
    if (key != 0 && best && points <= best_score &&
        (points < best_score || !interest::wins_tie(member, best->member, key)))
      continue;
    if (!destinations_[turn]) destinations_[turn] = &channels_.destination_of(member);
    Destination& destination = *destinations_[turn];
    if (destination.is_down() || destination.is_gone()) continue;
    if (key == 0) {
      points = turn_score(*copy.pending, member, destination);
      if (points <= best_score) continue;
    }
    best = &destination;
    best_score = points;
    best_turn = turn;
    if (key == 0 && points == score::near) break;
  }

  if (!best) {
    if (silent_member(copy) || (!members_.empty() && awaits_new_member(copy))) return false;
    copy.pending->offered_by_name.erase({copy.item, queue_group.queue});
    note_loss_for_members(copy);
    if (copy.owed) copy.pending->mark_unassigned(copy.item);
    finish(copy, copy.in_doubt ? errc::timed_out : errc::no_such_group);
    return true;
  }
  if (key == 0 && best_score == score::full) return false;
  if (key == 0) queue_group.turn = best_turn + 1 == members_.size() ? 0 : best_turn + 1;
  channels_.add(*best, copy);
  return true;
}

void Dispatcher::assign_waiting(QueueGroup& queue_group) {
  for (auto& waiting = queue_group.waiting; !waiting.empty(); waiting.pop_front()) {
    Copy& copy = waiting.front();
    QueueGroup& current = queue_group_again(copy, queue_group.queue);
    keep_if_members_are_away(copy);
    if (!awaits_new_member(copy)) {
      if (assign(copy, current)) continue;
      break;
    }
    const MonoTime now = host_.env.now();
    const Duration wait_max = vacancy_heartbeats * host_.heartbeat();
    queue_group.vacant_until =
        std::min(queue_group.vacant_until,
                 now + (members_.empty() ? wait_max : std::max(wait_max, absence_max)));
    if (now < queue_group.vacant_until) {
      seeks_members_at_ = std::min(seeks_members_at_, now + host_.heartbeat() / 10);
      host_.env.wake_at(seeks_members_at_);
      return;
    }
    copy.pending->offered_by_name.erase({copy.item, queue_group.queue});
    note_loss_for_members(copy);
    give_up(copy);
  }
  queue_group.vacant_until = never;
  if (queue_group.waiting.empty()) queue_group.has_waiting_keys = false;
}

bool Dispatcher::is_absent(const interest::Entry& member) {
  return member.is_away() || !channels_.destination_of(member).may_return();
}

// Whether the queue group has no members, or all that may get the copy are absent. If it has
// members but none may get the copy, waiting would not help, so the answer is false.
bool Dispatcher::lacks_members(const Copy& copy) {
  bool has_admitted = false;
  for (const interest::Entry* member : members_) {
    if (!admits(copy, *member)) continue;
    if (!is_absent(*member)) return false;
    has_admitted = true;
  }
  return has_admitted || members_.empty();
}

// Whether the copy is to wait for a new member. Work that was handed back waits in Handbacks
// instead, and a request fails at once.
bool Dispatcher::awaits_new_member(const Copy& copy) {
  const scribe::PublishTerms& terms = copy.pending->terms;
  if (terms.handed_back || is_request(*copy.pending, copy.item)) return false;
  if (terms.sender != 0 && (!copy.kept || members_.empty())) return false;
  return lacks_members(copy);
}

// No member takes the copy. Those whose peers are down are told when they answer again.
void Dispatcher::note_loss_for_members(Copy& copy) {
  for (const interest::Entry* member : members_) {
    if (!admits(copy, *member)) continue;
    if (member->is_away()) {
      copy.owed = true;
      continue;
    }
    Destination& destination = channels_.destination_of(*member);
    if (!destination.is_down() || destination.is_gone()) continue;
    copy.owed = true;
    note_loss(copy, destination);
  }
}

// --- Outcomes ---

// Finishes a copy that has waited in vain. The publish fails if nobody else has the message, even
// though a root has acknowledged it.
void Dispatcher::give_up(const Copy& copy) {
  const channel::PendingBatch::Item& item = copy.pending->items[copy.item];
  const bool is_lost = item.accepted && !item.wanted && !copy.pending->is_persisted(item);
  copy.pending->mark_unassigned(copy.item);
  if (copy.in_doubt) {
    finish(copy, errc::timed_out);
  } else {
    finish(copy, is_lost && item.copies == 1 ? errc::no_member : errc::no_such_group);
  }
}

void Dispatcher::finish(const Copy& copy, errc error) {
  if (copy.kept) {
    --copy.pending->kept;
  } else {
    copy.finish(error, error == errc{});
  }
  copy.pending->touch(touched_);
}

// Lets the publish complete without this copy. The batch stays until the copy has finished.
void Dispatcher::acknowledge_early(const Copy& copy) {
  channel::PendingBatch& pending = *copy.pending;
  if (!pending.tallies.empty()) pending.tallies[copy.item].complete = false;
  ++pending.kept;
  copy.finish({}, true);
  pending.touch(touched_);
}

void Dispatcher::on_kept(const Copy& copy) {
  acknowledge_early(copy);
  notices_.note(copy.destination->peer(), copy.destination->route, false);
}

void Dispatcher::on_confirmed(const Copy& copy) {
  if (copy.destination->discards) {
    finish(copy, errc::no_such_group);
    return;
  }
  if (!copy.pending->tallies.empty())
    copy.pending->tallies[copy.item].direct.insert(copy.destination->peer());
  finish(copy, {});
}

// Assigns the copies of queue members again. Those without a key go ahead of the waiting ones, in
// their old order.
void Dispatcher::on_returned(std::vector<Copy> copies) {
  std::vector<Copy> unkeyed;
  for (Copy& copy : copies) {
    Destination& destination = *copy.destination;
    if (destination.queue.empty()) {
      if (!destination.is_gone()) skip(copy, destination);
      finish(copy, errc::no_such_group);
      continue;
    }
    if (copy.in_doubt && !destination.repeats()) {
      skip(copy, destination);
      finish(copy, errc::timed_out);
      continue;
    }
    ++reassigned_;
    if (copy.entry().number == 0) {
      unkeyed.push_back(copy);
      continue;
    }
    QueueGroup& queue_group = queue_group_again(copy, destination.queue);
    keep_if_members_are_away(copy);
    if (!awaits_new_member(copy)) {
      if (assign(copy, queue_group)) continue;
    }
    wait(copy, queue_group);
    room_changed_ = true;
  }
  for (; !unkeyed.empty(); unkeyed.pop_back()) {
    QueueGroup& queue_group = queue_group_again(unkeyed.back(), unkeyed.back().destination->queue);
    queue_group.waiting.push_front(unkeyed.back());
    waiting_queue_groups_.insert(queue_group_key_);
    room_changed_ = true;
  }
}

void Dispatcher::on_receipt(PeerRef from, const interest::pb::Receipt& receipt) {
  channels_.on_receipt(from, receipt);
  room_changed_ = true;
}

void Dispatcher::flush() {
  channels_.flush();
  while (room_changed_) {
    room_changed_ = false;
    std::erase_if(waiting_queue_groups_, [this](std::uint64_t key) {
      QueueGroup& queue_group = queue_groups_.at(key);
      assign_waiting(queue_group);
      return queue_group.waiting.empty();
    });
    channels_.flush();
  }
}

void Dispatcher::tick() {
  if (host_.env.now() >= seeks_members_at_) {
    seeks_members_at_ = never;
    room_changed_ = true;
  }
  host_.env.wake_at(seeks_members_at_);
  if (!channels_.tick()) return;
  for (const std::uint64_t key : waiting_queue_groups_) {
    QueueGroup& queue_group = queue_groups_.at(key);
    for (Copy& copy : queue_group.waiting) {
      if (copy.kept || !copy.pending->items[copy.item].accepted) continue;
      queue_group_again(copy, queue_group.queue);
      keep_for_silent_members(copy);
      if (copy.pending->items[copy.item].wanted && awaits_new_member(copy))
        keep_for_absent_members(copy);
      if (!copy.kept) break;
    }
  }
  if (queue_groups_.size() > 4 * channels_.destinations())
    std::erase_if(queue_groups_,
                  [](const auto& queue_group) { return queue_group.second.waiting.empty(); });
  room_changed_ = true;
}

// --- Departing ---

bool Dispatcher::find_waiting_job(
    const std::function<bool(const Copy&, const std::string& queue)>& visit) const {
  if (channels_.find_movable_job(
          [&](const Copy& copy) { return visit(copy, copy.destination->queue); }))
    return true;
  for (const auto& [key, queue_group] : queue_groups_) {
    for (const Copy& copy : queue_group.waiting) {
      const bool is_owed = copy.kept || copy.pending->items[copy.item].wanted;
      if ((is_owed || copy.pending->terms.sender != 0) && visit(copy, queue_group.queue))
        return true;
    }
  }
  return false;
}

bool Dispatcher::has_waiting_jobs() const {
  return find_waiting_job([](const Copy&, const std::string&) { return true; });
}

Dispatcher::JobsByQueue Dispatcher::waiting_jobs() const {
  JobsByQueue all;
  std::map<JobsByQueue::key_type, wire::BatchWriter> writers;
  find_waiting_job([&](const Copy& copy, const std::string& queue) {
    const std::pair key(queue, copy.pending->creator);
    Jobs& jobs = all[key];
    if (jobs.name.name.empty()) jobs.name = {std::string(copy.entry().name), key.second};
    wire::BatchWriter& writer = writers[key];
    if (!writer.has_room_for(copy.entry().size())) jobs.batches.push_back(writer.finish());
    copy.entry().append_to(writer);
    return false;
  });
  for (auto& [key, writer] : writers) all[key].batches.push_back(writer.finish());
  return all;
}

void Dispatcher::shut_down() {
  for (const Copy& copy : channels_.clear()) finish(copy, errc::shutting_down);
  for (const auto& [key, queue_group] : queue_groups_)
    for (const Copy& copy : queue_group.waiting) finish(copy, errc::shutting_down);
  queue_groups_.clear();
  waiting_queue_groups_.clear();
}

}  // namespace canopy::delivery
