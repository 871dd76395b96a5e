// Gets a newcomer the root states that peers before 0.5.0 do not pass on: deletions, and groups
// whose root has died. It reads these peers' lists of groups, and has each missing state looked up.
// A peer that fails to answer is skipped. For the overlay's thread.
#pragma once

#include <set>

#include "overlay/durable/parts.hpp"
#include "overlay/peer/operation_context.hpp"
#include "overlay/wire/hello.hpp"

namespace canopy::node {

class DefinitionFetcher {
 public:
  DefinitionFetcher(const OperationContext& node, calls::Transport& transport)
      : node_(node), transport_(transport) {}

  // For each link that is made while this node joins.
  void connected(const wire::Hello& hello);
  void activated();
  bool is_busy() const { return !unread_.empty(); }

 private:
  void read_page();
  void on_page(const durable::Listing& page);
  void end_step();

  const OperationContext& node_;
  calls::Transport& transport_;
  std::set<Id> older_peers_;
  std::vector<PeerDescriptor> unread_;  // the last one is being read
  std::string page_end_;                // empty at either end of a list
  std::size_t open_steps_ = 0;          // of the current page
};

}  // namespace canopy::node
