// Refuses this node's publishes to groups whose bridges are ending, and tells when the earlier ones
// have completed. For the overlay's thread.
#pragma once

#include <functional>
#include <set>

#include <canopy/message.hpp>

#include "overlay/wire/batch.hpp"

namespace canopy::node {

class PublishGate {
 public:
  // Refuses publishes to these groups until open(). Their creators must be filled in. `settled` is
  // called once no earlier publish is pending.
  void close(std::set<GroupName> groups, std::function<void()> settled);
  void open() { closed_.clear(); }
  // Calls `then` at the node's first publish, or at once if that has happened.
  void when_used(std::function<void()> then);

  // An empty name stands for a named batch, which is refused as a whole.
  bool refuses(const std::string& name, const std::string& creator,
               const wire::Batch& batch) const {
    return !closed_.empty() && has_closed_name(name, creator, batch);
  }
  // Notes that a publish begins. Returns whether its messages count as pending, in which case their
  // outcomes must be passed to leave(). They do not count while any group is closed, so that later
  // publishes cannot delay `settled`.
  bool enter(std::uint32_t count);
  void leave(std::uint32_t count);

 private:
  void report_if_settled();
  bool has_closed_name(const std::string& name, const std::string& creator,
                       const wire::Batch& batch) const;

  std::set<GroupName> closed_;
  std::uint64_t pending_ = 0;  // messages, to any group
  bool is_used_ = false;
  std::function<void()> on_used_;
  std::function<void()> on_settled_;
};

}  // namespace canopy::node
