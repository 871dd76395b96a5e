// Lets the bridges of a durable group read its log before the group is deleted. Each gateway is
// asked for its slowest bridge. The log's consumers stand in for the bridges of gateways that are
// away.
#pragma once

#include "overlay/durable/client.hpp"

namespace canopy::durable {

inline constexpr std::string_view bridge_consumer_prefix = "bridge:";
inline constexpr std::string_view bridge_subscriber_prefix = "bridge to ";

// How the consumer of the bridge begins whose subscription has this name.
inline std::string bridge_consumer_stem(std::string_view subscriber) {
  constexpr std::size_t shown_bytes_max = 80;
  subscriber.remove_prefix(std::min(subscriber.size(), bridge_subscriber_prefix.size()));
  return std::string(bridge_consumer_prefix).append(subscriber.substr(0, shown_bytes_max)) + ':';
}

struct BridgeProgress {
  std::uint64_t next = UINT64_MAX;  // The first position that some bridge has not read.
  std::uint64_t last = 0;           // The end of the log, as far as the bridges know.
  bool is_blocked = false;          // The slowest bridge waits for its queue, and not for the log.

  void add(const BridgeProgress& other);
};

using FindBridgeProgress = std::function<BridgeProgress(const Id& group)>;

// Answers a request to gateways_group().
Buffer answer_bridge_question(const Buffer& question, const FindBridgeProgress& find);

// Waits until the bridges have read what the log has now. After 5 s without progress it fails,
// unless the log itself cannot be read.
void await_bridges(Client& logs, const wire::GroupState& group, const wire::ProofRef& to_manage,
                   const scribe::Completion& done);

}  // namespace canopy::durable
