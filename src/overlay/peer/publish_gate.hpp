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
  // The groups must have their creators. `settled` is called once no earlier publish is pending.
  void close(std::set<GroupName> groups, std::function<void()> settled);
  void open() { closed_.clear(); }
  // Calls `then` at the node's first publish, or at once if that has happened.
  void when_used(std::function<void()> then);

  // An empty name stands for a named batch, which is refused as a whole.
  bool refuses(const std::string& name, const std::string& creator,
               const wire::Batch& batch) const {
    return !closed_.empty() && has_closed_name(name, creator, batch);
  }
  // Returns whether the outcomes of these messages must be passed to leave().
  bool enter(std::uint32_t count);
  void leave(std::uint32_t count);

 private:
  bool has_closed_name(const std::string& name, const std::string& creator,
                       const wire::Batch& batch) const;

  std::set<GroupName> closed_;
  std::uint64_t pending_ = 0;
  bool is_used_ = false;
  std::function<void()> on_used_;
  std::function<void()> on_settled_;
};

}  // namespace canopy::node
