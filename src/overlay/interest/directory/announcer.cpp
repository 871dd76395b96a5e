#include "overlay/interest/directory/announcer.hpp"

#include <algorithm>
#include <utility>

#include <canopy/error.hpp>
#include <canopy/pattern.hpp>

namespace canopy::interest {
namespace {

constexpr std::size_t cached_groups_max = 65'536;
constexpr std::size_t watches_max = 4096;
// Limits a directory's unanswered requests to about 500 names, which a subscriber can join well
// within the timeout, or to 64 requests.
constexpr std::size_t load_max = 512;
constexpr std::size_t load_per_request = 7;

}  // namespace

Announcer::Announcer(const scribe::Config& config, scribe::Scribe& scribe, wire::Env& env,
                     Scope scope)
    : timing_(config), scope_(scope), scribe_(scribe), env_(env), evict_at_(cached_groups_max) {}

bool Announcer::ready_to_publish(const Id& id, const wire::GroupName& name) {
  if (!has_directory(name.name, scope_)) return true;
  const auto known = groups_.find(id);
  Group& group = known == groups_.end() ? add_group(id, name) : known->second;
  if (group.waiting_since) return false;
  const MonoTime now = env_.now();
  group.directory->used_at = now;
  if (now >= group.valid_until) {
    if (!group.directory->no_subscribers) {
      group.waiting_since = now;
      enqueue(id, group);
      return false;
    }
    group.valid_until = now + timing_.validity;
  }
  group.sent = {group.sent ? group.sent->first : now, now};
  group.used_at = now;
  return true;
}

// Notes that the group is in use, so that its root can announce it to a pattern that resumes even
// if the publisher has ended.
void Announcer::published_at_root(const Id& id, const wire::GroupName& name) {
  if (!has_directory(name.name, scope_)) return;
  const auto known = groups_.find(id);
  Group& group = known == groups_.end() ? add_group(id, name) : known->second;
  group.used_at = env_.now();
  group.directory->used_at = group.used_at;
  if (group.directory->watch == Watch::none && watches_ < watches_max)
    schedule(*group.directory, group.used_at);
}

bool Announcer::is_in_use(const Group& group) const {
  return group.used_at > env_.now() - timing_.validity;
}

Announcer::Group& Announcer::add_group(const Id& id, const wire::GroupName& name) {
  wire::GroupName publishers = publishers_group(name, scope_);
  const auto [entry, added] = directories_.try_emplace(scribe::group_id(publishers, Id::bits));
  Directory& directory = entry->second;
  if (added) {
    directory.id = entry->first;
    directory.publishers = std::move(publishers);
    directory.subscribers = subscribers_group(name, scope_);
    directory.watch_deadline = env_.now() + timing_.heartbeat;
  }
  directory.groups.insert(id);
  Group& group = groups_[id];
  group.name = name.name;
  group.directory = &directory;
  const Duration delay = groups_.size() >= evict_at_ ? Duration::zero() : timing_.refresh_interval;
  sweep_at_ = std::min(sweep_at_, env_.now() + delay);
  env_.wake_at(sweep_at_);
  return group;
}

void Announcer::enqueue(const Id& id, Group& group) {
  group.request = 0;
  group.directory->waiting.push_back(id);
  schedule(*group.directory, env_.now());
}

// Lets the group's publishes go on.
void Announcer::release(const Id& id, Group& group, MonoTime announced_at) {
  group.waiting_since.reset();
  group.request = 0;
  group.valid_until = announced_at + timing_.validity;
  scribe_.resume_publishing(id);
}

// --- Learning of new patterns ---

// Joins the group in which the directory's subscribers send their new patterns.
void Announcer::watch(Directory& directory) {
  ++watches_;
  directory.watch = Watch::joining;
  scribe_.join(directory.publishers, [this, &directory](boost::system::error_code error) {
    if (error) {
      on_detached(directory.id);
    } else {
      directory.watch = Watch::joined;
      resynchronize(directory);
    }
    directory.watch_deadline = {};
    announce(directory);
  });
}

bool Announcer::on_multicast(const wire::Multicast& message) {
  const auto found = directories_.find(message.group);
  if (found == directories_.end()) return false;
  Directory& directory = found->second;
  const std::string_view pattern = message.body.view();
  // A literal name says that the group was created or has a new access list.
  const bool literal = !looks_like_pattern(pattern);
  if (!literal) {
    directory.no_subscribers = false;
    ++directory.generation;
  }
  // The pattern may resume an earlier one, so the groups in use are announced to it now, and not
  // only with their next message.
  std::set<Id> due(directory.to_refresh.begin(), directory.to_refresh.end());
  for (const Id& id : directory.groups) {
    if (!pattern_matches(pattern, groups_.at(id).name)) continue;
    announce_again(id, literal);
    if (!literal && is_in_use(groups_.at(id)) && !due.contains(id))
      directory.to_refresh.push_back(id);
  }
  if (directory.to_refresh.size() > due.size()) schedule(directory, env_.now());
  return true;
}

void Announcer::announce_again(const Id& id, bool was_redefined) {
  const auto found = groups_.find(id);
  if (found == groups_.end()) return;
  Group& group = found->second;
  group.valid_until = {};
  // A subscriber has not lost the earlier messages if it had no right to them.
  if (was_redefined) group.sent.reset();
  // The announcement in flight may predate the change.
  if (group.request != 0 && env_.now() < *group.waiting_since + timing_.answer_timeout)
    enqueue(id, group);
}

void Announcer::on_lost(const Id& group) {
  if (const auto found = directories_.find(group); found != directories_.end())
    resynchronize(found->second);
}

void Announcer::on_detached(const Id& group) {
  const auto found = directories_.find(group);
  if (found == directories_.end() || found->second.watch == Watch::none) return;
  found->second.watch = Watch::none;
  --watches_;
  resynchronize(found->second);
}

// This peer may have missed a new pattern. Groups in use do not pause for that, because they are
// refreshed soon anyway.
void Announcer::resynchronize(Directory& directory) {
  directory.no_subscribers = false;
  ++directory.generation;
  for (const Id& id : directory.groups) {
    if (Group& group = groups_.at(id); !group.sent) group.valid_until = {};
  }
}

// --- Announcing ---

void Announcer::announce(Directory& directory) {
  if (directory.watch == Watch::joining && env_.now() < directory.watch_deadline) {
    schedule(directory, directory.watch_deadline);
    return;
  }
  while (!directory.waiting.empty() && directory.load < load_max) {
    std::vector<Id> ids;
    for (; !directory.waiting.empty() && ids.size() < announcements_max;
         directory.waiting.pop_front())
      ids.push_back(directory.waiting.front());
    send(directory, std::move(ids));
  }
  // Refreshes leave half of the load to the announcements that publishes are waiting for.
  while (!directory.to_refresh.empty() && directory.load < load_max / 2) {
    std::vector<Id> ids;
    for (; !directory.to_refresh.empty() && ids.size() < announcements_max;
         directory.to_refresh.pop_back()) {
      const auto group = groups_.find(directory.to_refresh.back());
      if (group != groups_.end() && !group->second.waiting_since) ids.push_back(group->first);
    }
    if (!ids.empty()) send(directory, std::move(ids));
  }
}

void Announcer::send(Directory& directory, std::vector<Id> groups) {
  Request request{++requests_, directory.generation, env_.now(), std::move(groups)};
  std::vector<Announcement> announcements;
  for (const Id& id : request.groups) {
    Group& group = groups_.at(id);
    if (group.waiting_since) group.request = request.number;
    announcements.push_back({group.name, group.sent});
  }
  directory.load += load_per_request + request.groups.size();
  scribe_.request(directory.subscribers, Buffer::copy_of(encode(announcements, env_.now())),
                  {.to_all = true, .within = timing_.answer_timeout, .reachable_only = true},
                  [this, &directory, request = std::move(request)](const auto& outcome) {
                    on_answer(directory, request, outcome);
                  });
}

void Announcer::on_answer(Directory& directory, const Request& request,
                          const scribe::RequestOutcome& outcome) {
  const MonoTime now = env_.now();
  directory.load -= load_per_request + request.groups.size();
  const bool reached_all = outcome.complete || outcome.error == errc::no_such_group;
  if (outcome.members.value_or(0) != 0) {
    directory.no_subscribers = false;
  } else if (reached_all && directory.watch == Watch::joined &&
             directory.generation == request.generation) {
    directory.no_subscribers = true;
  }
  for (const Id& id : request.groups) {
    const auto found = groups_.find(id);
    if (found == groups_.end()) continue;
    Group& group = found->second;
    if (reached_all && group.sent) {
      group.sent->first = std::max(group.sent->first, request.sent_at);
      if (group.sent->last < request.sent_at) group.sent.reset();
    }
    if (group.request == request.number) {
      release(id, group, request.sent_at);
    } else if (now < group.valid_until) {
      group.valid_until = request.sent_at + timing_.validity;
    }
  }
  const bool timed_out = now >= request.sent_at + timing_.answer_timeout;
  if (timed_out) ++timeouts_;
  // After a timeout, all waiting groups are released, or a long queue would wait for one timeout
  // after another.
  if (timed_out || directory.no_subscribers) {
    for (const Id& id : std::exchange(directory.waiting, {})) release(id, groups_.at(id), now);
  }
  announce(directory);
}

// --- Time ---

// Refreshes the groups in use, and forgets idle groups and directories. With `evict`, it forgets
// every group that is not waiting.
void Announcer::sweep(bool evict) {
  const MonoTime now = env_.now();
  for (auto entry = directories_.begin(); entry != directories_.end();) {
    Directory& directory = entry->second;
    const bool refresh = directory.to_refresh.empty();
    std::erase_if(directory.groups, [&](const Id& id) {
      Group& group = groups_.at(id);
      if (group.waiting_since) return false;
      if (group.sent && now >= group.sent->last + timing_.validity) group.sent.reset();
      if (evict || (!group.sent && !is_in_use(group) && now >= group.valid_until)) {
        groups_.erase(id);
        return true;
      }
      if (refresh && group.sent) directory.to_refresh.push_back(id);
      return false;
    });
    if (!directory.to_refresh.empty()) schedule(directory, now);

    // Completions refer to the directory, so it stays while any is outstanding.
    const bool watched = directory.watch == Watch::joined;
    if (!directory.groups.empty() || directory.load != 0 || directory.watch == Watch::joining ||
        (watched && now < directory.used_at + 10 * timing_.validity)) {
      ++entry;
      continue;
    }
    if (watched) {
      --watches_;
      scribe_.leave(directory.id);
    }
    due_.cancel(directory.id);
    entry = directories_.erase(entry);
  }
  if (evict) evict_at_ = groups_.size() + cached_groups_max;
  sweep_at_ = directories_.empty() ? never : now + timing_.refresh_interval;
}

void Announcer::schedule(const Directory& directory, MonoTime time) {
  due_.schedule(directory.id, time);
  env_.wake_at(time);
}

void Announcer::tick() {
  if (directories_.empty()) return;
  if (env_.now() >= sweep_at_) sweep(groups_.size() >= evict_at_);
  for (const Id& id : due_.take_due(env_.now())) {
    Directory& directory = directories_.at(id);
    if (directory.watch == Watch::none && watches_ < watches_max) watch(directory);
    announce(directory);
  }
  env_.wake_at(std::min(sweep_at_, due_.next()));
}

}  // namespace canopy::interest
