// Keeps the registry in step with the partition's hidden queues, so that deliveries resume without
// a request and listings are complete. It scans at the start, after a topic was discarded, and
// every 30 s.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "storage/topic/delivery/registry.hpp"

namespace canopy::topic {

class Scanner {
 public:
  Scanner(Host& host, Registry& registry);

  // Calls `done` when the registry is at most a second out of date, or with the error of the scan.
  void refresh(OnOutcome done);

 private:
  void scan_periodically();
  void scan_soon();
  void read_page(std::string token);
  void open_all(const queue::ListQueuesResult& page);
  void check_loaded_topics();
  void finish();

  Host& host_;
  Registry& registry_;
  std::optional<Millis> last_scan_;  // empty if the registry is known to be incomplete
  bool retry_scheduled_ = false;
  // Of the scan that is under way.
  std::vector<OnOutcome> waiting_;
  std::set<std::string> seen_;
  std::size_t outstanding_ = 0;
  queue::Outcome outcome_;
  Lifetime lifetime_;
};

}  // namespace canopy::topic
