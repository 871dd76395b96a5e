// The interest table's index, for the threads that publish. Thread-safe.
#pragma once

#include <algorithm>
#include <mutex>
#include <set>

#include "overlay/delivery/path_choice.hpp"
#include "overlay/interest/index.hpp"

namespace canopy::node {

// Which batch a name's messages go into.
enum class NameClass : std::uint8_t {
  group,   // its group's own
  wanted,  // the named one, because a route, pattern, queue group or log may need their order
  open,    // the same, and the name is known to have no access list
};

class SharedIndex final : public interest::Index {
 public:
  NameClass classify(std::string_view creator, std::string_view name) const {
    const bool is_inbox = interest::is_inbox(name);
    if (state() == State::loading) return NameClass::wanted;
    if (filters() == 0 && !is_inbox) return NameClass::group;
    const std::lock_guard lock(mutex_);
    match(creator, name, matches_);
    if (!is_inbox && std::ranges::none_of(matches_, &interest::Targets::active))
      return NameClass::group;
    const interest::NameCounts* counts =
        has_created_names() ? find_name(interest::hash_name(creator, name)) : nullptr;
    // A created group does not use its routes.
    if (counts && counts->created != 0 && matches_.size() == 1 && matches_[0]->literal &&
        matches_[0]->size() == matches_[0]->routes.size())
      return NameClass::group;
    const bool is_open = state() == State::current && (!counts || counts->created == 0) &&
                         !is_protected(creator, name);
    return is_open ? NameClass::open : NameClass::wanted;
  }

  // Calls `visit(matches)` while the index cannot change.
  auto with_matches(std::string_view creator, std::string_view name, const auto& visit) const {
    const std::lock_guard lock(mutex_);
    match(creator, name, matches_);
    return visit(matches_);
  }

  // Whether every subscriber of the name gets its messages over a channel.
  bool is_direct(std::string_view creator, std::string_view name) const {
    if (!uses_routes()) return false;
    const std::lock_guard lock(mutex_);
    const interest::NameCounts* counts = find_name(interest::hash_name(creator, name));
    if (counts != nullptr && (counts->created != 0 || counts->readers != 0)) return false;
    if (is_protected(creator, name)) return false;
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

  mutable std::mutex mutex_;
  mutable interest::Matches matches_;  // of the lock's holder
};

}  // namespace canopy::node
