#include "overlay/scribe/plan/planner.hpp"

#include <algorithm>

#include <boost/container/small_vector.hpp>

#include "base/boot_mark.hpp"
#include "base/rare.hpp"
#include "overlay/scribe/common/crowding.hpp"
#include "overlay/scribe/common/housekeeping.hpp"
#include "overlay/scribe/common/receiver_rules.hpp"
#include "overlay/scribe/plan/sites.hpp"

namespace canopy::scribe {
namespace {

// In a larger plan, peers report only every few rounds.
constexpr std::size_t reports_per_round = 256;
constexpr std::size_t shared_rounds_max = 8;
constexpr int missed_reports_max = 4;
// Each plan has its own signalling, so a hundred of them would fill a slow link.
constexpr std::size_t heavy_groups_max = 32;

// Small chunks cost processor time, and large ones delay each hop. A chunk takes about 4 ms at the
// stream's rate, or up to 10 ms on an uplink that the stream shares with others. Both rates are in
// bytes per second.
std::size_t chunk_bytes_for(const Config& config, std::uint64_t stream_rate, std::uint64_t uplink) {
  const std::size_t smallest = config.plan_chunk_bytes;
  const std::size_t for_uplink = std::min<std::size_t>(uplink / 100, smallest * 11 / 4);
  return std::clamp(std::max<std::size_t>(stream_rate / 250, for_uplink), smallest, 8 * smallest);
}

// With twelve stripes, each relay of a small site serves whole stripes, so a stripe takes one hop
// in each site. A long link then carries many small flows, and a pause of one costs little.
constexpr std::uint32_t site_stripes = 12;

// Whether some children are distant, and much farther than others or in another zone.
bool spans_sites(const Environment& core, const Group& group) {
  const PeerTable& peers = core.env.peers();
  Duration nearest = Duration::max();
  Duration farthest{};
  bool foreign = false;
  for (const Child& child : group.children) {
    const Duration round_trip = core.pastry.link_status(child.peer).round_trip;
    nearest = std::min(nearest, round_trip);
    farthest = std::max(farthest, round_trip);
    foreign |= peers[child.peer].zone != peers[core.self].zone;
  }
  return farthest >= wire::distant_round_trip && (foreign || farthest > 4 * nearest);
}

// Whether the first plan should wait longer for a child's report. On a crowded link the
// announcement is merely late, and each child that is left out costs a copy.
bool awaits_children(const Environment& core, const FlowControl& flow, const Id& id,
                     const Group& group, const Roster& roster) {
  return is_crowded(core) && std::ranges::any_of(group.children, [&](const Child& child) {
           return !roster.contains(child.peer) && !core.pastry.suspected(child.peer) &&
                  !flow.is_lagging(id, child.peer);
         });
}

std::uint64_t access_mark_of(const Group& group) { return mark_of(group.list()) + group.life(); }

}  // namespace

GroupLoad& Planner::load_of(const Id& id) {
  const MonoTime now = core_.now();
  if (now >= sweep_at_) {
    sweep_at_ = now + table_.times().expiry;
    boost::unordered::erase_if(loads_, [&](const auto& load) {
      return now >= load.second.sent_at() + table_.times().expiry && !plans_.contains(load.first);
    });
    not_before_.take_due(now, SIZE_MAX);
  }
  return loads_.try_emplace(id, now).first->second;
}

// Within one machine, relaying would only add work for the same processors.
GroupLoad::Audience Planner::audience_of(const Group& group, const wire::Publish& publish) {
  const PeerTable& peers = groups_.peers();
  GroupLoad::Audience audience;
  std::map<std::string_view, std::size_t> zones;
  std::size_t links = 0;
  for (const Child& child : group.children) {
    const std::string& zone = peers[child.peer].zone;
    const bool foreign = zone != peers[core_.self].zone;
    const bool remote = is_remote(core_.config, core_.pastry.link_status(child.peer),
                                  peers[core_.self], peers[child.peer]);
    if (!remote || !signalling_.may_invite(group, child)) continue;
    // A lagging peer takes no part in a plan.
    if (child.below.members <= 1 && flow_.is_lagging(publish.group, child.peer)) continue;
    const std::size_t receivers = std::max<std::size_t>(child.below.members, 1);
    audience.receivers += receivers;
    if (foreign) {
      std::size_t& in_zone = zones[zone];
      in_zone += receivers;
      if (in_zone > 1) audience.share_zones = true;
    }
    ++links;
  }
  const std::uint64_t rate =
      loads_.at(publish.group).average_rate(core_.now()) + publish.body.size() / 2;
  audience.is_heavy = is_carrier(publish.name) || is_heavy(publish.group, rate * links);
  return audience;
}

bool Planner::is_heavy(const Id& id, std::uint64_t copy_rate) const {
  if (!is_crowded(core_)) return false;
  const std::uint64_t fair_share = core_.crowding->copy_rate() / heavy_groups_max;
  const bool has_room = plans_.size() < heavy_groups_max || plans_.contains(id);
  return copy_rate > (has_room ? fair_share / 8 : 2 * fair_share);
}

// Returns the group's plan, after ending one that is no longer valid. A new access list ends it at
// once, because the relays know nothing of rights.
Planner::Plan* Planner::current_plan(const Id& id) {
  const auto found = plans_.find(id);
  if (found == plans_.end()) return nullptr;
  const Group* group = groups_.find(id);
  if (table_.find(id, found->second.stream) && group->standing() == Standing::root &&
      access_mark_of(*group) == found->second.access_mark)
    return &found->second;
  plans_.erase(found);
  return nullptr;
}

bool Planner::admits(const Group& group, const wire::Publish& publish) {
  const Config& config = core_.config;
  if (group.children.empty() || !config.uses_windows || !config.maintenance) return true;
  // The interest table's group is busy when the ring is overloaded, and a plan would then add links
  // and delay.
  if (publish.group == table_group_id()) return true;
  const MonoTime now = core_.now();
  GroupLoad& load = load_of(publish.group);
  if (load.wants_audience(is_carrier(publish.name) ? config.body_max : publish.body.size(), now))
    load.set_audience(audience_of(group, publish), now);
  const bool has_plan = current_plan(publish.group) != nullptr;
  if (!has_plan && load.is_busy(config, publish.body.size(), now)) start(group, publish);
  const auto plan = plans_.find(publish.group);
  return plan == plans_.end() || !plan->second.preparing;
}

void Planner::start(const Group& group, const wire::Publish& publish) {
  const Config& config = core_.config;
  const MonoTime now = core_.now();
  const MonoTime barred = not_before_.deadline_of(publish.group);
  if (core_.departing || (barred != never && now < barred)) return;
  const PeerDescriptor& self = groups_.peers()[core_.self];
  ++streams_started_;
  // The lowest bit is set because 0 stands for no stream.
  const std::uint64_t id = mix64(boot_mark(self.id, self.incarnation) + streams_started_) | 1;
  const Duration distance = if_distant(flow_.distance_of(group));
  const std::uint32_t stripes = spans_sites(core_, group) ? site_stripes : config.plan_stripes;
  PlanStream* stream = table_.add(publish.group, id, stripes);
  if (!stream) return;
  stream->own = true;
  Plan& plan = plans_
                   .emplace(publish.group, Plan{id, Chunker(id, stripes),
                                                Roster(core_.self, stripes, config.plan_peers_max),
                                                access_mark_of(group), now,
                                                now + table_.times().preparation + 3 * distance})
                   .first->second;
  plan.roster.locate(site_mark(core_.self, core_.pastry.neighborhood_set(), groups_.peers()),
                     distance);
  plan.roster.count_published(publish.origin, 1);
  plan.roster.count_held(publish.holder, 1);
  announce(plan, *stream);
  plan.unanswered = stream->invited;
  table_.wake_at(plan.update_at);
}

void Planner::announce(Plan& plan, PlanStream& stream) {
  const MonoTime now = core_.now();
  // The plans that this peer takes part in stand for those of its members.
  const std::size_t plans = std::min(table_.plans.size(), shared_rounds_max);
  const std::size_t size = plan.roster.size();
  const std::size_t wanted =
      1 + std::max(size, std::min(size, reports_per_round) * plans) / reports_per_round;
  plan.spacing = std::max(plan.spacing, static_cast<std::int64_t>(wanted));
  plan.announce_at = now + table_.times().round;
  plan.roster.update_shares();
  // After a stall of this node, the peers' reports may still be waiting to be read.
  if (!core_.clock.is_stale(now))
    plan.roster.expire(now - missed_reports_max * plan.spacing * table_.times().round);
  const bool wants_reports = plan.rounds % static_cast<std::uint64_t>(plan.spacing) == 0;
  ++plan.rounds;
  signalling_.announce(stream, wants_reports);
}

void Planner::on_entry(const PlanStream& stream, const wire::PlanEntry& entry) {
  const auto found = plans_.find(stream.group);
  if (found == plans_.end() || found->second.stream != stream.id) return;
  Plan& plan = found->second;
  const MonoTime now = core_.now();
  const bool present = entry.status == wire::PlanStatus::present;
  const bool news = present != plan.roster.contains(entry.peer);
  if (news && present) plan.unanswered += std::int64_t{entry.invited} - 1;
  if (news && !present) ++core_.counters.plan_peers_lost;
  plan.roster.take(entry, now, now + table_.times().probation);
  // The first plan is made as soon as all have reported, and later ones when a peer comes or goes.
  const bool needs_update = plan.preparing ? plan.unanswered <= 0 : news;
  if (!needs_update) return;
  plan.update_at =
      std::min(plan.update_at, now + (plan.preparing ? Duration() : table_.times().gathering));
  table_.wake_at(plan.update_at);
}

void Planner::send_chunks(const Group& group, wire::Multicast& message,
                          const wire::Publish& publish) {
  const Config& config = core_.config;
  const auto load = loads_.find(message.group);
  if (load == loads_.end()) return;
  load->second.add(config, message.body.size(), core_.now());
  if (load->second.is_wide() && !is_carrier(publish.name)) {
    boost::container::small_vector<PeerRef, 64> children;
    for (const Child& child : group.children) {
      if (child.below.drops == 1) crowding_of(core_).note_dropping(child.peer);
      children.push_back(child.peer);
    }
    crowding_of(core_).count({children.data(), children.size()}, message.body.size());
  }
  Plan* plan = current_plan(message.group);
  if (!plan || plan->preparing) return;
  PlanStream& stream = *table_.find(message.group, plan->stream);
  plan->roster.count_published(publish.origin, message.body.size());
  plan->roster.count_held(publish.holder, message.body.size());
  // Peers that have not returned credit may need a window, and those that have just lost their
  // parent are waited for by nobody.
  stream.chunks.keep_newest(2 * (flow_.in_flight(message.group) + group.unmarked_bytes) +
                            2 * config.window_min);
  const std::size_t chunk_bytes = chunk_bytes_for(
      config, load->second.rate(),
      table_.uplink.estimate(core_.now()).rate * config.plan_stripes / stream.stripes());
  std::vector<wire::Chunk> chunks = plan->chunker.cut(message, chunk_bytes);
  chunks.front().floor = stream.chunks.floor();
  PeerRef log_gateway = plan->roster.log_gateway();
  if (log_gateway && !is_holder(groups_.peers()[log_gateway], publish.holder)) log_gateway = {};
  if (log_gateway) {
    wire::Chunk header = chunks.front();
    header.head = std::make_shared<const wire::Multicast>(without_body(message));
    header.body = {};
    core_.send(log_gateway, std::move(header));
  }
  for (const wire::Chunk& chunk : chunks)
    relaying_.on_chunk(stream, core_.self, chunk, log_gateway);
}

// Returns whether the plan goes on.
bool Planner::review(const Id& id, Plan& plan, PlanStream& stream) {
  const MonoTime now = core_.now();
  const MonoTime busy_at = plan.preparing ? now : std::max(load_of(id).busy_at(), plan.began);
  if (now >= busy_at + table_.times().quiet && flow_.in_flight(id) == 0) {
    stream.last_mark = flow_.mark(*groups_.find(id), id);
    return false;
  }
  if (now >= plan.announce_at) announce(plan, stream);
  if (now < plan.update_at) return true;
  plan.update_at = now + table_.times().review;
  if (plan.preparing && plan.unanswered > 0 && now < plan.began + table_.times().quiet &&
      awaits_children(core_, flow_, id, *groups_.find(id), plan.roster))
    return true;
  const auto places = plan.roster.update(groups_.peers(), table_.uplink.estimate(now),
                                         plan.chunker.next_number(), now);
  if (!places || (plan.preparing && plan.roster.size() < 2)) {
    rare<"plans: too few peers take part">();
    not_before_.schedule(id, now + (places ? table_.times().quiet : table_.times().probation));
    return false;
  }
  if (plan.preparing) ++core_.counters.plans_started;
  plan.preparing = false;
  core_.counters.plan_places_sent += places->size();
  signalling_.hand_out(stream, *places);
  return true;
}

void Planner::tick() {
  std::vector<Id> ids;
  ids.reserve(plans_.size());
  for (const auto& [id, plan] : plans_) ids.push_back(id);
  for (const Id& id : ids) {
    Plan* plan = current_plan(id);
    const bool goes_on = plan != nullptr && review(id, *plan, *table_.find(id, plan->stream));
    if (goes_on) {
      table_.wake_at(plan->update_at);
    } else {
      plans_.erase(id);
    }
  }
}

std::uint64_t Planner::stream_of(const Id& group) const {
  const auto found = plans_.find(group);
  return found == plans_.end() || found->second.preparing ? 0 : found->second.stream;
}

}  // namespace canopy::scribe
