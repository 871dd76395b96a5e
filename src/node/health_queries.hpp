// Gives the daemon the assessment of its node, which /readyz, the metrics, `canopy doctor`,
// `canopy status` and the console all present. Any thread; handlers run on the node's executor.
#pragma once

#include <string>
#include <vector>

#include <canopy/node.hpp>

#include "node/diagnostics/assessment.hpp"

namespace canopy::node {

struct SubscriberList;
struct Traffic;
struct TrafficOptions;

struct Health {
  struct Gone {
    PeerInfo peer;
    bool failed = false;
    WallTime since = {};
  };

  NodeStatus status;
  Assessment assessment;
  std::vector<Gone> gone;  // former neighbours, oldest first
  std::vector<FarBehindSubscriber> far_behind = {};
};

class HealthQueries {
 public:
  // Only Effort::fresh can fail while the node exists and is not overloaded.
  static void assess(Node& node, Effort effort, DaemonFacts daemon,
                     detail::Completion<Health> done);
  // Passes on counters that only the daemon knows, so that their rises are logged.
  // Returns false if the mailbox is full.
  static bool observe(Node& node, std::vector<Counter> counters);
  // As Doctor::share_file().
  static void share_file(Node& node, std::string flag, std::string digest);
  // Declares a failed peer dead for good, in the whole ring. The result is false if no peer knows
  // of such a failure.
  static void forget(Node& node, std::string name, detail::Completion<bool> done);
  static void subscribers(Node& node, GroupName group, std::string token,
                          detail::Completion<SubscriberList> done);
  // Takes a little longer than the window.
  static void traffic(Node& node, TrafficOptions options, detail::Completion<Traffic> done);
};

}  // namespace canopy::node
