// The peers of one plan, as its root knows them from their reports, and their places. No I/O.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "overlay/scribe/plan/plan_shape.hpp"
#include "overlay/scribe/plan/relay_choice.hpp"
#include "overlay/wire/plan_messages.hpp"

namespace canopy::scribe {

class Roster {
 public:
  Roster(PeerRef root, std::uint32_t stripes, std::size_t peers_max)
      : root_(root), stripes_(stripes), peers_max_(peers_max) {}

  std::size_t size() const noexcept { return members_.size(); }
  bool contains(PeerRef peer) const { return members_.contains(peer); }

  // A peer that is reported as gone or suspect does not relay before `probation_end`.
  void take(const wire::PlanEntry& entry, MonoTime now, MonoTime probation_end);
  // Sets the root's own site mark (sites.hpp), and the longest round trip to its children.
  void locate(std::uint64_t site, Duration distance) noexcept;
  // Removes the peers that have not reported since that time.
  void expire(MonoTime heard_before);
  void count_published(PeerRef publisher, std::size_t bytes);
  // Counts bytes whose bodies a gateway has kept. `log_gateway` is wire::Publish::holder.
  void count_held(std::uint64_t log_gateway, std::size_t bytes);
  // The member that has the bodies of most of the stream, if any. The root is its only source. It
  // does not relay, because it sends the stream to the root. But if the root publishes the stream,
  // the root's uplink is the busy one, and the stripes start at the log gateway.
  PeerRef log_gateway() const { return contains(log_gateway_) ? log_gateway_ : PeerRef{}; }
  // Replaces the publishers' shares with those of the bytes counted since the last call.
  void update_shares();

  // Returns the places that have changed or got lost, the root's included. New peers start at
  // chunk `next`. Returns nothing if too few peers relay for a plan to be of use.
  std::optional<std::vector<wire::PlanPlace>> update(const PeerTable& peers, const Uplink& uplink,
                                                     std::uint64_t next, MonoTime now);

 private:
  struct Member {
    wire::PlanPlace place;
    bool willing = true;    // Its latest report has offered to relay.
    bool relays = true;     // It is chosen as a relay.
    bool excluded = false;  // It could not be chosen at the last update.
    bool resend = false;    // The next update() returns its place.
    // A member whose subscribers drop stays a leaf until then, if the others can spare it.
    MonoTime trial_until = MonoTime::min();
    Uplink uplink;
    std::uint64_t site = 0;
    MonoTime heard_at{};
    MonoTime placed_at{};
  };

  double share_of(PeerRef peer) const;
  void update_log_gateway(const PeerTable& peers);
  void update_relays(const Uplink& uplink, MonoTime now);
  bool infer_zones(const PeerTable& peers, std::vector<PlanShape::Node>& nodes) const;
  void reshape(const PeerTable& peers, std::uint64_t next);

  PeerRef root_;
  std::uint32_t stripes_;
  std::size_t peers_max_;
  std::map<PeerRef, Member> members_;
  Member own_;
  std::map<PeerRef, MonoTime> probation_;
  std::map<PeerRef, std::size_t> published_;
  std::map<PeerRef, double> shares_;
  std::uint64_t leading_log_gateway_ = 0;  // The boot mark that leads the vote of count_held().
  std::size_t log_gateway_lead_ = 0;       // Its lead in bytes over all others together.
  PeerRef log_gateway_;
  bool starts_at_log_gateway_ = false;
  PlanShape shape_;
  Duration distance_{};
  std::uint32_t version_ = 0;
  bool changed_ = false;  // The next update() must build the trees again.
};

}  // namespace canopy::scribe
