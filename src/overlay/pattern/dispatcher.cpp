#include "overlay/pattern/dispatcher.hpp"

#include <algorithm>

#include "overlay/pattern/member_rank.hpp"
#include "overlay/scribe/common/access.hpp"

namespace canopy::pattern {
namespace {

constexpr int ticks_per_heartbeat = 4;
// How long a peer may leave a lane unanswered; longer while anything else arrives from it.
constexpr unsigned silent_ticks_max = 3 * ticks_per_heartbeat;
constexpr unsigned slow_link_ticks_max = 30 * ticks_per_heartbeat;
constexpr unsigned idle_ticks_max = 10 * ticks_per_heartbeat;

}  // namespace

// --- Choosing a member ---

Dispatcher::MemberLane& Dispatcher::lane_of(const Filter& member) {
  const auto [found, added] = lanes_.try_emplace({member.owner.index(), member.id});
  MemberLane& lane = found->second;
  if (!added) return lane;
  lane.peer = member.owner;
  lane.member = member.id;
  lane.queue = member.queue;
  lane.attempt = ++last_attempt_;
  if (tick_at_ == never) tick_at_ = host_.env.wake_after(host_.heartbeat() / ticks_per_heartbeat);
  return lane;
}

void Dispatcher::set_origin(std::uint64_t member, std::uint64_t origin) {
  if (origin == 0)
    origins_.erase(member);
  else
    origins_[member] = origin;
}

bool Dispatcher::admits(const Job& job, const wire::AccessRef& access, const Filter& member) const {
  if (job.terms.origin != 0 && member.owner == host_.self()) {
    const auto own = origins_.find(member.id);
    if (own != origins_.end() && own->second == job.terms.origin) return false;
  }
  if (!scribe::restricts_joining(access)) return true;
  if (!member.token_only && scribe::grants(access->join, host_.env.peers().id(member.owner)))
    return true;
  return lets_token_join(*access, member.token_key);
}

// Members with different filters form one queue group for the names that both match.
const Filters& Dispatcher::members_of(const Matches& matches, const std::string& name) {
  merged_.clear();
  for (const Targets* targets : matches) {
    const auto queue = std::ranges::find(targets->queues, name, &Targets::Queue::name);
    if (queue == targets->queues.end()) continue;
    if (matches.size() == 1) return queue->members;
    merged_.insert(merged_.end(), queue->members.begin(), queue->members.end());
  }
  return merged_;
}

void Dispatcher::dispatch(Job& job, std::uint32_t item, const Matches& matches,
                          const wire::AccessRef& access) {
  if (job.items[item].duplicate) return;
  for (auto targets = matches.begin(); targets != matches.end(); ++targets) {
    for (const auto& [name, members] : (*targets)->queues) {
      if (!job.terms.only_queue.empty() && name != job.terms.only_queue) continue;
      job.has_direct_copies = true;
      if (name.empty()) {
        for (const Filter* member : members) {
          if (!admits(job, access, *member)) continue;
          MemberLane& lane = lane_of(*member);
          lane.missed |= lane.down;
          if (lane.down) job.mark_unassigned(item);
          if (lane.down || lane.gone) continue;
          ++job.items[item].copies;
          add(lane, {&job, item, false, false, access});
        }
        continue;
      }
      const auto has_queue = [&queue = name](const Targets* earlier) {
        return std::ranges::find(earlier->queues, queue, &Targets::Queue::name) !=
               earlier->queues.end();
      };
      if (std::any_of(matches.begin(), targets, has_queue)) continue;
      ++job.items[item].copies;
      Parcel parcel{&job, item, false, false, access};
      Queue& queue = queues_[name];
      const bool is_behind = !queue.waiting.empty() && parcel.entry().number == 0;
      if (is_behind || !assign(parcel, queue, members_of(matches, name)))
        queue.waiting.push_back(std::move(parcel));
    }
  }
}

bool Dispatcher::assign(Parcel& parcel, Queue& queue, const Filters& members) {
  // Without a key, the first member in turn with the highest score wins.
  enum Score : std::uint8_t { lagging = 1, full, far, near };
  const std::uint64_t key = parcel.entry().number;
  MemberLane* best = nullptr;
  std::uint64_t best_score = 0;
  std::size_t best_turn = 0;
  for (std::size_t turn = queue.turn; turn < queue.turn + members.size(); ++turn) {
    const Filter& member = *members[turn % members.size()];
    if (!admits(*parcel.job, parcel.access, member)) continue;
    std::uint64_t score = key != 0 ? key_score(member, key) : 0;
    if (key != 0 && best && score <= best_score &&
        (score < best_score || !wins_tie(member, best->member, key)))
      continue;
    MemberLane& lane = lane_of(member);
    if (lane.down || lane.gone) continue;
    if (key == 0) {
      const bool has_room =
          lane.parcels.size() < lane.room && lane.bytes < window_of(lane) && !lane.suspected;
      score = has_room ? (member.near ? near : far) : full;
      if (lane.lagging) score = lagging;
      if (best && score <= best_score) continue;
    }
    best = &lane;
    best_score = score;
    best_turn = turn;
    if (key == 0 && score == near) break;
  }

  if (!best) {
    for (const Filter* member : members) {
      if (!admits(*parcel.job, parcel.access, *member)) continue;
      MemberLane& lane = lane_of(*member);
      lane.missed |= lane.down;
      parcel.owed |= lane.down;
    }
    if (parcel.owed) parcel.job->mark_unassigned(parcel.item);
    finish(parcel, parcel.in_doubt ? errc::timed_out : errc::no_such_group);
    return true;
  }
  if (key == 0 && best_score == full) return false;
  if (key == 0) queue.turn = (best_turn + 1) % members.size();
  add(*best, std::move(parcel));
  return true;
}

bool Dispatcher::assign_again(Parcel& parcel, const std::string& name, Queue& queue) {
  parcel.owed = true;
  index_.match(parcel.job->creator, parcel.entry().name, matches_);
  return assign(parcel, queue, members_of(matches_, name));
}

void Dispatcher::add(MemberLane& lane, Parcel parcel) {
  lane.bytes += parcel.entry().size();
  lane.parcels.push_back(std::move(parcel));
  schedule(lane);
}

std::size_t Dispatcher::window_of(const MemberLane& lane) const {
  return sent_bytes_ < host_.config.window_budget ? lane.window.size() : lane_bytes_min;
}

void Dispatcher::schedule(MemberLane& lane) {
  if (!std::exchange(lane.due, true)) due_.push_back(&lane);
}

void Dispatcher::finish(const Parcel& parcel, errc error) {
  parcel.job->finish(parcel.item, error, error == errc{});
  if (!std::exchange(parcel.job->touched, true)) touched_.push_back(parcel.job);
}

// Starts a new attempt. Messages for any member go ahead of those that are waiting.
void Dispatcher::take_back(MemberLane& lane) {
  std::deque<Parcel> parcels = std::exchange(lane.parcels, {});
  lane.attempt = ++last_attempt_;
  lane.window.reset();
  sent_bytes_ -= lane.sent_bytes;
  lane.oldest = lane.sent = lane.bytes = lane.sent_bytes = 0;
  reassigned_ += parcels.size();
  std::deque<Parcel> unkeyed;
  for (Parcel& parcel : parcels) {
    if (!lane.queue.empty() && parcel.entry().number == 0) {
      unkeyed.push_back(std::move(parcel));
    } else if (!lane.gone && !lane.down) {
      add(lane, std::move(parcel));
    } else if (!lane.queue.empty()) {
      assign_again(parcel, lane.queue, queues_[lane.queue]);
    } else {
      lane.missed = true;
      if (lane.down) parcel.job->mark_unassigned(parcel.item);
      finish(parcel, errc::no_such_group);
    }
  }
  if (unkeyed.empty()) return;
  std::deque<Parcel>& waiting = queues_[lane.queue].waiting;
  waiting.insert(waiting.begin(), unkeyed.begin(), unkeyed.end());
  room_changed_ = true;
}

// --- Sending ---

void Dispatcher::flush() {
  if (std::exchange(room_changed_, false)) {
    for (auto& [name, queue] : queues_) {
      while (!queue.waiting.empty() && assign_again(queue.waiting.front(), name, queue))
        queue.waiting.pop_front();
    }
  }
  for (MemberLane* lane : due_) send(*lane);
  due_.clear();
}

interest::Frame Dispatcher::frame_of(const MemberLane& lane, std::uint32_t count) const {
  interest::Frame frame;
  interest::Delivery& delivery = *frame.mutable_delivery();
  delivery.set_member(lane.member);
  delivery.set_attempt(lane.attempt);
  delivery.set_oldest(lane.oldest);
  delivery.set_first(lane.oldest + lane.sent);
  delivery.set_count(count);
  return frame;
}

void Dispatcher::send(MemberLane& lane) {
  lane.due = false;
  lane.idle_ticks = 0;
  const std::size_t end = std::min(lane.parcels.size(), lane.room);
  while (lane.sent < end && lane.sent_bytes < window_of(lane)) {
    wire::BatchWriter writer;
    const bool handed_back = lane.parcels[lane.sent].job->terms.handed_back;
    std::uint64_t any_key = 0;
    for (std::size_t index = lane.sent; index < end; ++index) {
      const Parcel& parcel = lane.parcels[index];
      wire::NamedEntry entry = parcel.entry();
      if (!writer.has_room_for(entry.size()) || parcel.job->terms.handed_back != handed_back) break;
      any_key |= entry.number;
      entry.number = parcel.job->items[parcel.item].sequence;
      entry.append_to(writer);
      lane.sent_bytes += entry.size();
      sent_bytes_ += entry.size();
    }
    wire::Batch batch = writer.finish();
    interest::Frame frame = frame_of(lane, batch.count);
    interest::Delivery& delivery = *frame.mutable_delivery();
    delivery.set_handed_back(handed_back);
    for (std::size_t index = 0; any_key != 0 && index < batch.count; ++index)
      delivery.add_keys(lane.parcels[lane.sent + index].entry().number);
    send_(lane.peer, frame, std::move(batch.body));
    lane.sent += batch.count;
    lane.parcels[lane.sent - 1].mark = {host_.env.now(), lane.sent_bytes};
  }
}

void Dispatcher::on_receipt(PeerRef from, const interest::Receipt& receipt) {
  const auto found = lanes_.find({from.index(), receipt.member()});
  if (found == lanes_.end()) return;
  MemberLane& lane = found->second;
  // With nothing in flight, the receipt for an earlier attempt still tells the member's room.
  const bool is_current = receipt.attempt() == lane.attempt;
  if (is_current ? receipt.next() < lane.oldest || receipt.next() > lane.oldest + lane.sent
                 : lane.sent != 0)
    return;
  const std::size_t sent_before = lane.sent_bytes;
  TransferWindow::Mark mark;
  for (; is_current && lane.oldest < receipt.next();
       ++lane.oldest, --lane.sent, lane.parcels.pop_front()) {
    const Parcel& parcel = lane.parcels.front();
    lane.bytes -= parcel.entry().size();
    lane.sent_bytes -= parcel.entry().size();
    if (!parcel.job->tallies.empty()) parcel.job->tallies[parcel.item].direct.insert(from);
    mark = parcel.mark;
    finish(parcel, {});
  }
  const std::size_t confirmed = sent_before - lane.sent_bytes;
  sent_bytes_ -= confirmed;
  if (confirmed != 0 && !receipt.refused())
    lane.window.acknowledged(mark, confirmed, host_.env.now());
  lane.silent_ticks = 0;
  lane.suspected = lane.down = false;
  lane.room = receipt.room();
  lane.lagging = receipt.lagging();
  lane.gone = receipt.gone();
  if (std::exchange(lane.missed, false) && !lane.gone) {
    interest::Frame frame;
    frame.mutable_missed()->add_filters(lane.member);
    send_(from, frame, {});
  }
  if ((is_current && receipt.refused()) || (lane.gone && lane.sent == 0)) take_back(lane);
  if (lane.sent < lane.parcels.size()) schedule(lane);
  room_changed_ = true;
}

// --- Failures and time ---

void Dispatcher::unreachable(PeerRef peer) {
  for (auto lane = lanes_.lower_bound({peer.index(), 0});
       lane != lanes_.end() && lane->second.peer == peer; ++lane)
    lane->second.suspected = true;
}

// Returns false if the lane can be forgotten. Time is counted in ticks, so that a pause of this
// process is not blamed on the peer.
bool Dispatcher::review(MemberLane& lane) {
  const bool listed = table_.contains(lane.peer, lane.member);
  const bool is_ready = lane.room != 0 && !lane.lagging && !lane.suspected && !lane.down;
  if (lane.parcels.empty() && !listed) return false;
  // A member with an identity may have returned under its id.
  if (lane.gone && lane.parcels.empty()) {
    if (++lane.idle_ticks % ticks_per_heartbeat == 0) send_(lane.peer, frame_of(lane, 0), {});
    return true;
  }
  if (lane.parcels.empty() && is_ready) return ++lane.idle_ticks < idle_ticks_max;

  ++lane.silent_ticks;
  // A peer that is still receiving a large message has nothing to confirm, but answers probes.
  const wire::LinkProgress link = host_.pastry.link_progress(lane.peer);
  const bool transferring = link.delivered < link.committed || host_.pastry.backlog(lane.peer) != 0;
  if (transferring && lane.silent_ticks % ticks_per_heartbeat == 0) host_.pastry.suspect(lane.peer);
  const Duration silence_max =
      5 * host_.heartbeat() / 2 + host_.pastry.round_trips().for_answer(lane.peer);
  const unsigned limit =
      link.received_at > host_.env.now() - silence_max ? slow_link_ticks_max : silent_ticks_max;
  if (lane.silent_ticks > limit && !std::exchange(lane.down, true)) {
    for (std::size_t index = 0; index < lane.sent; ++index) lane.parcels[index].in_doubt = true;
    take_back(lane);
    room_changed_ = true;
  }
  if (lane.silent_ticks > ticks_per_heartbeat) lane.suspected = true;
  if (lane.silent_ticks == 2 || lane.silent_ticks % ticks_per_heartbeat == 0)
    send_(lane.peer, frame_of(lane, 0), {});
  return true;
}

void Dispatcher::tick() {
  if (host_.env.now() >= tick_at_) {
    for (auto lane = lanes_.begin(); lane != lanes_.end();)
      lane = review(lane->second) || lane->second.due ? std::next(lane) : lanes_.erase(lane);
    if (queues_.size() > lanes_.size())
      std::erase_if(queues_, [](const auto& queue) { return queue.second.waiting.empty(); });
    room_changed_ = true;
    tick_at_ = lanes_.empty() ? never : host_.env.now() + host_.heartbeat() / ticks_per_heartbeat;
  }
  host_.env.wake_at(tick_at_);
}

void Dispatcher::shut_down() {
  for (const auto& [key, lane] : lanes_)
    for (const Parcel& parcel : lane.parcels) finish(parcel, errc::shutting_down);
  for (const auto& [name, queue] : queues_)
    for (const Parcel& parcel : queue.waiting) finish(parcel, errc::shutting_down);
  lanes_.clear();
  sent_bytes_ = 0;
  queues_.clear();
  due_.clear();
}

void Dispatcher::collect_peers(std::vector<PeerRef>& in_use) const {
  for (const auto& [key, lane] : lanes_) in_use.push_back(lane.peer);
}

}  // namespace canopy::pattern
