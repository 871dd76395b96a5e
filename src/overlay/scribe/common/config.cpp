#include "overlay/scribe/common/config.hpp"

#include <algorithm>

namespace canopy::scribe {

void Config::set_budget(std::size_t bytes) {
  window_budget = bytes;
  window_max = bytes / 2;
  held_bytes_max = std::max(held_bytes_max, bytes);
  held_items_bytes_max = std::max(held_items_bytes_max, bytes);
  pending_bytes_max = std::max(pending_bytes_max, 2 * bytes);
  plan_bytes_max = std::max(plan_bytes_max, 3 * bytes);
}

Config Config::wan() {
  Config config;
  config.heartbeat_interval = 3s;
  config.join_retry_interval = 3s;
  config.join_retry_max = 24s;
  config.join_timeout = 60s;
  config.request_timeout = 15s;
  config.change_timeout = 30s;
  config.request_retry_interval = 3s;
  config.departure_timeout = 6s;
  config.root_search_timeout = 2s;
  config.history_age_max = 90s;
  config.refill_timeout = 30s;
  config.root_refill_timeout = 6s;
  config.tracked_timeout = 25s;
  config.reply_timeout = 30s;
  return config;
}

}  // namespace canopy::scribe
