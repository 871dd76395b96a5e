// Decides whether a publisher sends to the routes of a name or pattern, or leaves them to the tree.
//
// Routes cost the publisher's link one copy for each peer, so a crowded publisher uses its carrier.
// If the tree gets a copy anyway and even those two overload the link, the routes are *diverted* to
// the tree. The first messages for the tree wait until the routes have drained. No I/O.
#pragma once

#include "overlay/channel/sender.hpp"
#include "overlay/delivery/path_choice.hpp"

namespace canopy::delivery {

class RouteChoice {
 public:
  RouteChoice(const interest::Host& host, const interest::Index& index, channel::Sender& channels)
      : host_(host), index_(index), channels_(channels) {}

  // `with_tree` says that the tree gets a copy in any case. The answer stays the same while the
  // batch and the channels do.
  bool takes_routes(const interest::Targets& targets, bool with_tree,
                    const channel::PendingBatch& pending);
  // Counts bytes that take these routes. Returns whether they are to be added to the carrier.
  bool is_carried(std::span<channel::Sender::Destination* const> routes, std::size_t bytes,
                  const channel::PendingBatch& pending);
  // These bytes go through the tree instead of the routes. Changes `terms` so that the publish
  // waits while the routes still have earlier copies. If it returns true, call completed() for each
  // outcome of the publish.
  bool divert(const interest::Targets& targets, const wire::GroupName& tree, std::size_t bytes,
              scribe::PublishTerms& terms);
  void completed(std::uint64_t targets_hash, std::uint32_t count);
  // Releases the diverted publishes whose routes have drained.
  void release();

  std::uint64_t diverted() const noexcept { return diverted_; }

 private:
  struct Diversion {
    MonoTime busy_at = {};  // This is when the text last had too much traffic for its routes.
    MonoTime used_at = {};
    MonoTime counted_from = {};  // `bytes` counts from then, for a heartbeat.
    MonoTime told_until = {};    // The routes' owners need no further notice until then.
    std::size_t bytes = 0;
    std::uint64_t unsent = 0;  // The root has yet to acknowledge this many diverted messages.
  };

  Diversion* note_use(const interest::Targets& targets, std::size_t bytes);
  void tell_diverted(const interest::Targets& targets, Diversion& diversion);
  // The limit for the bytes of all copies beyond the first.
  std::size_t backlog_max() const noexcept { return host_.config.plan_burst_bytes; }
  bool has_calmed(const Diversion& diversion, MonoTime now) const;

  const interest::Host& host_;
  const interest::Index& index_;
  channel::Sender& channels_;
  std::map<std::uint64_t, Diversion> diversions_;  // The key is Targets::hash.
  wire::Peers remote_peers_;
  MonoTime swept_at_ = {};
  // For each tree, the owners and ids of the routes that its publishes wait for.
  std::map<Id, std::vector<std::pair<PeerRef, std::uint64_t>>> draining_;
  std::uint64_t diverted_ = 0;
};

}  // namespace canopy::delivery
