// The answer to "who gets this name?".
#pragma once

#include <set>
#include <vector>

#include <canopy/census.hpp>

#include "overlay/wire/durable_messages.hpp"

namespace canopy::node {

struct SubscriberList {
  static constexpr std::size_t rows_max = 10'000;
  static constexpr std::size_t peer_rows_max = 2'000;

  std::vector<durable::Subscriber> rows;  // those with most unread messages first
  std::vector<MissingPeer> missing;
  // The consumers of these durable groups are unknown, because their logs have not answered.
  std::set<std::string> silent_logs;
  bool has_withheld = false;  // Access lists keep the caller from seeing some logs' readers.
  bool is_truncated = false;

  bool is_complete() const noexcept {
    return missing.empty() && silent_logs.empty() && !has_withheld && !is_truncated;
  }
};

}  // namespace canopy::node
