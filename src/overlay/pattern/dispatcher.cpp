#include "overlay/pattern/dispatcher.hpp"

#include <algorithm>

#include "base/boot_mark.hpp"
#include "overlay/pattern/member_rank.hpp"
#include "overlay/scribe/common/access.hpp"

namespace canopy::pattern {
namespace {

// Without a key, the first member in turn with the highest score wins.
namespace score {
constexpr std::uint64_t lagging = 1;
constexpr std::uint64_t full = 2;
constexpr std::uint64_t behind = 3;  // it has room, but a window of messages is on its way
constexpr std::uint64_t far = 4;
constexpr std::uint64_t near = 5;
}  // namespace score

}  // namespace

void Dispatcher::set_origin(std::uint64_t member, std::uint64_t origin) {
  if (origin == 0)
    origins_.erase(member);
  else
    origins_[member] = origin;
}

bool Dispatcher::admits(const Parcel& parcel, const Filter& member) const {
  const Job& job = *parcel.job;
  if (job.terms.origin != 0 && member.owner == host_.self()) {
    const auto own = origins_.find(member.id);
    if (own != origins_.end() && own->second == job.terms.origin) return false;
  }
  const auto list = job.lists.find(parcel.item);
  if (list == job.lists.end()) return true;
  if (!member.token_only && scribe::grants(list->second->join, host_.env.peers().id(member.owner)))
    return true;
  return lets_token_join(*list->second, member.token_key);
}

void Dispatcher::dispatch(Job& job, std::uint32_t item, MatchSpan matches) {
  if (job.items[item].duplicate) return;
  for (auto targets = matches.begin(); targets != matches.end(); ++targets) {
    for (const auto& [name, members] : (*targets)->queues) {
      if (!job.terms.only_queue.empty() && name != job.terms.only_queue) continue;
      Parcel parcel{&job, item};
      if (name.empty()) {
        for (const Filter* member : members)
          if (admits(parcel, *member)) send_copy(channels_.outlet_of(*member), parcel);
        continue;
      }
      const auto has_queue = [&queue = name](const Targets* earlier) {
        return std::ranges::find(earlier->queues, queue, &Targets::Queue::name) !=
               earlier->queues.end();
      };
      if (std::any_of(matches.begin(), targets, has_queue)) continue;
      job.has_direct_copies = true;
      ++job.items[item].copies;
      Team& team = team_of(matches, name);
      const bool is_behind = !team.waiting.empty() && parcel.entry().number == 0;
      if (!is_behind && assign(parcel, team)) continue;
      team.waiting.push_back(parcel);
      waiting_teams_.insert(team_key_);
    }
  }
}

void Dispatcher::fan_out(Job& job, std::uint32_t item, const Fan& fan) {
  const Parcel whole{&job, item};
  Parcel carried = whole;
  if (fan.carrier) {
    carried.place = channels_.carriers().add(
        *fan.carrier, {job.items[item].sequence, whole.entry().name, whole.entry().content});
  }
  for (Outlet* outlet : fan.outlets) {
    const bool is_carried =
        fan.carrier && outlet->is_remote() && fan.carrier->reaches(outlet->peer());
    send_copy(*outlet, is_carried ? carried : whole);
  }
}

void Dispatcher::send_copy(Outlet& outlet, const Parcel& parcel) {
  if (outlet.gone) return;
  if (outlet.is_down()) return skip(parcel, outlet);
  parcel.job->has_direct_copies = true;
  ++parcel.job->items[parcel.item].copies;
  channels_.add(outlet, parcel);
}

void Dispatcher::skip(const Parcel& parcel, Outlet& outlet) {
  outlet.missed = true;
  if (!outlet.route) return parcel.job->mark_unassigned(parcel.item);
  if (!parcel.job->tallies.empty()) parcel.job->tallies[parcel.item].complete = false;
  const PeerDescriptor& peer = host_.env.peers()[outlet.peer()];
  skipped_.insert(boot_mark(peer.id, peer.incarnation));
}

// --- Choosing a member ---

// Members with different filters form one team for the names that both match.
Dispatcher::Team& Dispatcher::team_of(MatchSpan matches, const std::string& queue) {
  merged_.clear();
  members_ = {};
  team_key_ = hash_text(queue);
  for (const Targets* targets : matches) {
    const auto found = std::ranges::find(targets->queues, queue, &Targets::Queue::name);
    if (found == targets->queues.end()) continue;
    team_key_ += targets->hash;
    if (matches.size() != 1)
      merged_.insert(merged_.end(), found->members.begin(), found->members.end());
    members_ = matches.size() == 1 ? found->members : merged_;
  }
  const auto [team, is_new] = teams_.try_emplace(team_key_);
  if (is_new) team->second.queue = queue;
  return team->second;
}

Dispatcher::Team& Dispatcher::team_again(Parcel& parcel, const std::string& queue) {
  parcel.owed = true;
  index_.match(parcel.job->creator, parcel.entry().name, matches_);
  return team_of(matches_, queue);
}

std::uint64_t Dispatcher::turn_score(const Job& job, const Filter& member,
                                     const Outlet& outlet) const {
  if (outlet.lagging) return score::lagging;
  if (!outlet.has_room()) return score::full;
  // A sender's later messages would overtake one that waits outside its channel.
  if (!channels_.is_window_open(outlet))
    return job.terms.sender != 0 && outlet.shared ? score::behind : score::full;
  return member.near && !(job.terms.expects_reply && outlet.is_distant()) ? score::near
                                                                          : score::far;
}

bool Dispatcher::assign(Parcel& parcel, Team& team) {
  const std::uint64_t key = parcel.entry().number;
  Outlet* best = nullptr;
  std::uint64_t best_score = 0;
  std::size_t best_turn = 0;
  for (std::size_t turn = team.turn; turn < team.turn + members_.size(); ++turn) {
    const Filter& member = *members_[turn % members_.size()];
    if (!admits(parcel, member)) continue;
    std::uint64_t points = key != 0 ? key_score(member, key) : 0;
    if (key != 0 && best && points <= best_score &&
        (points < best_score || !wins_tie(member, best->member, key)))
      continue;
    Outlet& outlet = channels_.outlet_of(member);
    if (outlet.is_down() || outlet.gone) continue;
    if (key == 0) {
      points = turn_score(*parcel.job, member, outlet);
      if (points <= best_score) continue;
    }
    best = &outlet;
    best_score = points;
    best_turn = turn;
    if (key == 0 && points == score::near) break;
  }

  if (!best) {
    for (const Filter* member : members_) {
      if (!admits(parcel, *member)) continue;
      Outlet& outlet = channels_.outlet_of(*member);
      if (outlet.is_down() && !outlet.gone) parcel.owed = outlet.missed = true;
    }
    if (parcel.owed) parcel.job->mark_unassigned(parcel.item);
    finish(parcel, parcel.in_doubt ? errc::timed_out : errc::no_such_group);
    return true;
  }
  if (key == 0 && best_score == score::full) return false;
  if (key == 0) team.turn = (best_turn + 1) % members_.size();
  channels_.add(*best, parcel);
  return true;
}

// --- Outcomes ---

void Dispatcher::finish(const Parcel& parcel, errc error) {
  parcel.job->finish(parcel.item, error, error == errc{});
  parcel.job->touch(touched_);
}

void Dispatcher::on_confirmed(const Parcel& parcel) {
  if (parcel.outlet->discards) return finish(parcel, errc::no_such_group);
  if (!parcel.job->tallies.empty())
    parcel.job->tallies[parcel.item].direct.insert(parcel.outlet->peer());
  finish(parcel, {});
}

// Messages for any member go ahead of those that are waiting.
void Dispatcher::on_returned(std::vector<Parcel> parcels) {
  std::vector<Parcel> unkeyed;
  for (Parcel& parcel : parcels) {
    Outlet& outlet = *parcel.outlet;
    if (outlet.queue.empty()) {
      if (!outlet.gone) skip(parcel, outlet);
      finish(parcel, errc::no_such_group);
      continue;
    }
    ++reassigned_;
    if (parcel.entry().number == 0)
      unkeyed.push_back(parcel);
    else
      assign(parcel, team_again(parcel, outlet.queue));
  }
  for (; !unkeyed.empty(); unkeyed.pop_back()) {
    Team& team = team_again(unkeyed.back(), unkeyed.back().outlet->queue);
    team.waiting.push_front(unkeyed.back());
    waiting_teams_.insert(team_key_);
    room_changed_ = true;
  }
}

void Dispatcher::on_receipt(PeerRef from, const interest::Receipt& receipt) {
  channels_.on_receipt(from, receipt);
  room_changed_ = true;
}

void Dispatcher::flush() {
  channels_.flush();
  while (std::exchange(room_changed_, false)) {
    std::erase_if(waiting_teams_, [this](std::uint64_t key) {
      auto& [queue, waiting, turn] = teams_.at(key);
      while (!waiting.empty() && assign(waiting.front(), team_again(waiting.front(), queue)))
        waiting.pop_front();
      return waiting.empty();
    });
    channels_.flush();
  }
}

void Dispatcher::tick() {
  if (!channels_.tick()) return;
  if (teams_.size() > 4 * channels_.outlets())
    std::erase_if(teams_, [](const auto& team) { return team.second.waiting.empty(); });
  room_changed_ = true;
}

void Dispatcher::shut_down() {
  for (const Parcel& parcel : channels_.clear()) finish(parcel, errc::shutting_down);
  for (const auto& [key, team] : teams_)
    for (const Parcel& parcel : team.waiting) finish(parcel, errc::shutting_down);
  teams_.clear();
  waiting_teams_.clear();
}

}  // namespace canopy::pattern
