#include "overlay/scribe/plan/roster.hpp"

#include <algorithm>

#include "overlay/scribe/plan/sites.hpp"
#include "overlay/scribe/state/kept_bodies.hpp"
#include "overlay/wire/env.hpp"

namespace canopy::scribe {
namespace {

constexpr std::size_t log_gateway_lead_max = std::size_t{1} << 20;
constexpr std::size_t counted_publishers_max = 64;
// With more sinks per relay than the Scribe tree has children, that tree is better than a plan.
constexpr std::size_t peers_per_relay_max = 64;
// A report that is this much later than a place and does not name it shows that it was lost.
constexpr Duration place_travel_time = std::chrono::milliseconds(300);
// A slow relay delays all peers below it. So a member whose subscribers drop starts as a leaf, for
// long enough to be found lagging, provided that the others can do the relaying.
constexpr Duration trial_time = std::chrono::seconds(3);

void add_sink(wire::PlanPlace& place, PeerRef sink, std::uint32_t stripe) {
  if (place.sinks.empty() || place.sinks.back() != sink) {
    place.sinks.push_back(sink);
    place.sink_stripes.push_back(0);
  }
  place.sink_stripes.back() |= 1U << stripe;
}

}  // namespace

void Roster::take(const wire::PlanEntry& entry, MonoTime now, MonoTime probation_end) {
  if (entry.status != wire::PlanStatus::present) {
    if (!contains(entry.peer)) return;
    if (probation_.size() < peers_max_) probation_[entry.peer] = probation_end;
    if (entry.status == wire::PlanStatus::gone) {
      members_.erase(entry.peer);
      changed_ = true;
    }
    return;
  }
  if (members_.size() >= peers_max_ && !contains(entry.peer)) return;
  const auto [found, added] = members_.try_emplace(entry.peer);
  Member& member = found->second;
  if (added) {
    changed_ = true;
    member.site = entry.site;
    if (entry.drops) member.trial_until = now + trial_time;
  }
  member.willing = entry.relays;
  member.uplink = {entry.uplink, entry.saturated};
  member.heard_at = now;
  const bool has_lost_place = entry.version != member.place.version &&
                              now >= member.placed_at + place_travel_time + 2 * distance_;
  if (has_lost_place) member.resend = true;
}

void Roster::locate(std::uint64_t site, Duration distance) noexcept {
  own_.site = site;
  distance_ = distance;
}

void Roster::expire(MonoTime heard_before) {
  const std::size_t expired = std::erase_if(
      members_, [&](const auto& member) { return member.second.heard_at < heard_before; });
  if (expired != 0) changed_ = true;
}

void Roster::count_published(PeerRef publisher, std::size_t bytes) {
  if (published_.size() < counted_publishers_max || published_.contains(publisher))
    published_[publisher] += bytes;
}

// This is a majority vote (Boyer and Moore), with a bounded lead so that it follows changes.
void Roster::count_held(std::uint64_t log_gateway, std::size_t bytes) {
  if (log_gateway == leading_log_gateway_) {
    log_gateway_lead_ = std::min(log_gateway_lead_ + bytes, log_gateway_lead_max);
  } else if (bytes < log_gateway_lead_) {
    log_gateway_lead_ -= bytes;
  } else {
    leading_log_gateway_ = log_gateway;
    log_gateway_lead_ = log_gateway == 0 ? 0 : log_gateway_lead_max;
  }
}

void Roster::update_log_gateway(const PeerTable& peers) {
  const auto found = std::ranges::find_if(members_, [&](const auto& member) {
    return is_holder(peers[member.first], leading_log_gateway_);
  });
  const PeerRef log_gateway = found == members_.end() ? PeerRef{} : found->first;
  const bool starts = log_gateway && found->second.willing && !probation_.contains(log_gateway) &&
                      share_of(root_) > 0.5;
  if (log_gateway != log_gateway_ || starts != starts_at_log_gateway_) changed_ = true;
  log_gateway_ = log_gateway;
  starts_at_log_gateway_ = starts;
}

void Roster::update_shares() {
  std::size_t total = 0;
  for (const auto& [peer, bytes] : published_) total += bytes;
  if (total == 0) return;
  shares_.clear();
  for (const auto& [peer, bytes] : std::exchange(published_, {}))
    shares_[peer] = static_cast<double>(bytes) / static_cast<double>(total);
}

double Roster::share_of(PeerRef peer) const {
  const auto found = shares_.find(peer);
  return found == shares_.end() ? 0 : found->second;
}

void Roster::update_relays(const Uplink& uplink, MonoTime now) {
  std::erase_if(probation_, [now](const auto& entry) { return entry.second <= now; });
  const auto is_on_trial = [now](const Member& member) { return now < member.trial_until; };
  const auto trials =
      std::ranges::count_if(members_, [&](const auto& one) { return is_on_trial(one.second); });
  const bool can_spare_them = 2 * trials <= std::ssize(members_);
  std::vector<RelayCandidate> candidates;
  for (auto& [peer, member] : members_) {
    const bool excluded = !member.willing || probation_.contains(peer) || peer == log_gateway_ ||
                          (can_spare_them && is_on_trial(member));
    // A peer whose exclusion ends counts as a relay again, because choose_relays() would add it
    // only for a large gain.
    const bool returns = member.excluded && !excluded;
    member.excluded = excluded;
    candidates.push_back({!excluded, member.uplink, share_of(peer), member.relays || returns});
  }
  choose_relays(candidates, uplink, stripes_);
  auto chosen = candidates.begin();
  for (auto& [peer, member] : members_) {
    if (member.relays != chosen->relays) changed_ = true;
    member.relays = chosen->relays;
    ++chosen;
  }
}

// Replaces the zones with measured sites, unless the operator has named several. Returns whether it
// has replaced them.
bool Roster::infer_zones(const PeerTable& peers, std::vector<PlanShape::Node>& nodes) const {
  std::vector<SiteReport> reports;
  for (const PlanShape::Node& node : nodes) {
    if (node.zone != nodes.front().zone) return false;
    const Member& member = node.peer == root_ ? own_ : members_.at(node.peer);
    reports.push_back({peers[node.peer].id.high64(), member.site});
  }
  const std::vector<std::uint64_t> sites = find_sites(reports);
  for (std::size_t i = 0; i < nodes.size(); ++i) nodes[i].zone = std::to_string(sites[i]);
  return true;
}

void Roster::reshape(const PeerTable& peers, std::uint64_t next) {
  std::vector<PlanShape::Node> nodes;
  nodes.reserve(members_.size() + 1);
  for (const auto& [peer, member] : members_)
    nodes.push_back({peer, peers[peer].zone, member.relays});
  nodes.push_back({root_, peers[root_].zone});
  const bool distant = distance_ >= wire::distant_round_trip;
  const bool inferred = distant && infer_zones(peers, nodes);
  PlanShape::Busy busy_zones;
  if (inferred) {
    for (const PlanShape::Node& node : nodes) busy_zones[node.zone] += share_of(node.peer);
  } else {
    for (const auto& [peer, share] : shares_) busy_zones[peers[peer].zone] += share;
  }
  const PlanShape::Node root = *std::ranges::find(
      nodes, starts_at_log_gateway_ ? log_gateway_ : root_, &PlanShape::Node::peer);
  std::erase_if(
      nodes, [this](const auto& node) { return node.peer == root_ || node.peer == log_gateway_; });
  // The order starts at the root's id. Otherwise the plans of all roots would give the same peers
  // the same stripes and extra sinks.
  if (!distant) {
    std::ranges::stable_sort(nodes, {}, [&](const PlanShape::Node& node) {
      return peers.id(node.peer).high64() - peers.id(root_).high64();
    });
  }
  auto shape = shape_.update(root, nodes, busy_zones, stripes_);
  if (distant) relieve_relays(shape, nodes, inferred ? nullptr : &root.zone);
  if (log_gateway_) shape[log_gateway_].assign(stripes_, root_);

  std::map<PeerRef, wire::PlanPlace> places;
  places[root_].sources.assign(stripes_, root_);
  for (const auto& [peer, sources] : shape) {
    places[peer].sources = sources;
    for (std::uint32_t stripe = 0; stripe < stripes_; ++stripe)
      add_sink(places[sources[stripe]], peer, stripe);
  }
  ++version_;
  for (auto& [peer, place] : places) {
    Member& member = peer == root_ ? own_ : members_.at(peer);
    place.peer = peer;
    place.version = member.place.version;
    place.from = member.place.version == 0 ? next : member.place.from;
    // A place that has not changed keeps its version, and is not sent again.
    if (place == member.place) continue;
    place.version = version_;
    member.place = std::move(place);
    member.resend = true;
  }
}

std::optional<std::vector<wire::PlanPlace>> Roster::update(const PeerTable& peers,
                                                           const Uplink& uplink, std::uint64_t next,
                                                           MonoTime now) {
  update_log_gateway(peers);
  update_relays(uplink, now);
  const auto relays = static_cast<std::size_t>(
      std::ranges::count_if(members_, [](const auto& member) { return member.second.relays; }));
  if (members_.size() > peers_per_relay_max * std::max<std::size_t>(relays / 2, 1))
    return std::nullopt;
  if (changed_) reshape(peers, next);
  changed_ = false;
  std::vector<wire::PlanPlace> places;
  const auto collect = [&](Member& member) {
    if (!member.resend) return;
    member.resend = false;
    member.placed_at = now;
    places.push_back(member.place);
  };
  collect(own_);
  for (auto& [peer, member] : members_) collect(member);
  return places;
}

}  // namespace canopy::scribe
