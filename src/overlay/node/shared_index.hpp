// The interest table's index, for the threads that publish. Thread-safe.
#pragma once

#include <algorithm>
#include <mutex>

#include "overlay/delivery/route_choice.hpp"
#include "overlay/interest/index.hpp"

namespace canopy::node {

class SharedIndex final : public interest::Index {
 public:
  // Whether messages with this name must keep their order among those with other such names.
  bool wants(std::string_view creator, std::string_view name) const {
    if (state() == State::loading) return true;
    if (filters() == 0) return false;
    const std::lock_guard lock(mutex_);
    return has_active_match(creator, name);
  }

  // Whether the name is known to have no access list.
  bool is_open(std::string_view creator, std::string_view name) const {
    if (state() != State::current) return false;
    const std::lock_guard lock(mutex_);
    if (!interest::is_inbox(name) && !has_active_match(creator, name)) return false;
    const interest::NameCounts* counts = find_name(interest::hash_name(creator, name));
    return counts == nullptr || counts->created == 0;
  }

  // Whether every subscriber of the name gets its messages over a channel.
  bool is_direct(std::string_view creator, std::string_view name) const {
    if (!uses_routes()) return false;
    const std::lock_guard lock(mutex_);
    const interest::NameCounts* counts = find_name(interest::hash_name(creator, name));
    if (counts != nullptr && (counts->created != 0 || counts->counted != 0)) return false;
    match(creator, name, matches_);
    const auto has_only_routes = [](const interest::Targets* targets) {
      return targets->subscribers.size() <= targets->routes.size() &&
             targets->routes.size() <= delivery::route_peers_max;
    };
    const bool knows_members =
        counts != nullptr || std::ranges::any_of(matches_, &interest::Targets::skips_groups);
    return knows_members && std::ranges::all_of(matches_, has_only_routes);
  }

  bool is_shared(const wire::GroupName& name, bool literal, std::string_view queue) const {
    const std::lock_guard lock(mutex_);
    matches_.clear();
    if (literal) {
      match(name.creator, name.name, matches_);
    } else if (const interest::Targets* same = find(name, false)) {
      matches_.push_back(same);
    }
    std::set<PeerRef> owners;
    for (const interest::Targets* targets : matches_) {
      const auto found =
          std::ranges::find(targets->queues(), queue, &interest::Targets::Queue::name);
      if (found == targets->queues().end()) continue;
      for (const interest::Entry* member : found->members)
        if (owners.insert(member->owner); owners.size() > 1) return true;
    }
    return false;
  }

 private:
  void begin_change() override { mutex_.lock(); }
  void end_change() override { mutex_.unlock(); }

  bool has_active_match(std::string_view creator, std::string_view name) const {
    match(creator, name, matches_);
    return std::ranges::any_of(matches_, &interest::Targets::active);
  }

  mutable std::mutex mutex_;
  mutable interest::Matches matches_;  // of the lock's holder
};

}  // namespace canopy::node
