#include "sim/cluster/group_model.hpp"

#include <algorithm>

#include <boost/endian/conversion.hpp>
#include <fmt/format.h>

#include "overlay/peer/common/values.hpp"
#include "sim/cluster/peer_process.hpp"
#include "sim/cluster/virtual_subscriber.hpp"

namespace canopy::sim {

using namespace std::chrono_literals;

namespace {

constexpr std::size_t model_findings_max = 10;
constexpr std::size_t comparisons_at_once = 500;

GroupMode modelled_mode(std::size_t group) {
  return group % 2 == 0 ? GroupMode::ordered : GroupMode::best_effort;
}

std::uint32_t revision_in(const std::vector<TokenId>& tokens) {
  return tokens.size() == 1 ? boost::endian::load_big_u32(tokens.front().data()) : UINT32_MAX;
}

}  // namespace

GroupModel::GroupModel(PeerCluster& cluster, std::size_t groups)
    : cluster_(cluster), groups_(groups) {}

bool GroupModel::begin_change(NodeIndex node, std::size_t group) {
  if (groups_[group].attempted || groups_[group].caller != no_node) return false;
  groups_[group].caller = node;
  return true;
}

void GroupModel::end_change(std::size_t group, boost::system::error_code error) {
  Group& model = groups_[group];
  model.caller = no_node;
  if (error == errc::no_such_group) report(group, "has vanished before a change");
  if (error) return;
  model.acknowledged = *std::exchange(model.attempted, std::nullopt);
  model.was_created = true;
  ++acknowledged_;
}

AccessList GroupModel::next_list(NodeIndex node, std::size_t group) {
  groups_[group].attempted = ++last_revision_;
  groups_[group].admitted.insert(node);
  TokenId token{};
  boost::endian::store_big_u32(token.data(), last_revision_);
  return {.join = {false, {node::to_key(cluster_.simulation().id(node))}, {token}}, .manage = {}};
}

void GroupModel::define(NodeIndex node, std::size_t group) {
  if (!begin_change(node, group)) return;
  const auto done = [this, group](auto error, const auto&) { end_change(group, error); };
  if (groups_[group].acknowledged == 0) {
    const CreateOptions options{.mode = modelled_mode(group), .access = next_list(node, group)};
    return cluster_.peer(node).admin().create({name_of(group), {}}, options,
                                              promise_to<CreateResult>(done));
  }
  look_up(node, group, [=, this](const GroupDefinition& found) {
    if (!cluster_.serves(node) || !begin_change(node, group)) return;
    cluster_.peer(node).admin().set_access({name_of(group), {}}, found.access_version,
                                           next_list(node, group), {},
                                           promise_to<GroupDefinition>(done));
  });
}

void GroupModel::remove(NodeIndex node, std::size_t group) {
  if (groups_[group].acknowledged == 0 || !begin_change(node, group)) return;
  groups_[group].attempted = 0;
  cluster_.peer(node).admin().delete_group(
      {name_of(group), {}}, {},
      promise_to<>([this, group](auto error) { end_change(group, error); }));
}

void GroupModel::join(NodeIndex node, std::size_t group, const SubscriberSetup& setup) {
  if (groups_[group].was_created)
    joins_.emplace_back(group, &cluster_.subscribe(node, name_of(group), setup));
}

void GroupModel::look_up(NodeIndex node, std::size_t group,
                         const std::function<void(const GroupDefinition&)>& then) {
  groups_[group].caller = node;
  const auto check = [=, this](boost::system::error_code error, const GroupDefinition& found) {
    Group& model = groups_[group];
    model.caller = no_node;
    if (error && error != errc::no_such_group) return;
    const Revision revision = found.access ? revision_in(found.access->join.tokens) : 0;
    if (!model.allows(revision)) {
      if (revision == 0) return report(group, "has vanished");
      return report(group, model.acknowledged == 0 ? "has returned after its deletion"
                                                   : "has another access list");
    }
    if (revision != 0 && found.mode != modelled_mode(group)) report(group, "has another mode");
    cluster_.after({}, [then, found] { then(found); });
  };
  cluster_.peer(node).admin().access({name_of(group), {}}, promise_to<GroupDefinition>(check));
}

void GroupModel::await_calls() {
  const auto is_open = [this](const Group& group) {
    return group.caller != no_node && cluster_.serves(group.caller);
  };
  const MonoTime end = cluster_.now() + 5min;
  do {
    CANOPY_ASSERT(cluster_.now() < end);
    cluster_.run_for(10ms);
  } while (std::ranges::any_of(groups_, is_open));
}

std::size_t GroupModel::missing_copies() {
  Simulation& simulation = cluster_.simulation();
  std::vector<NodeIndex> lasting;
  for (NodeIndex node = 0; node < cluster_.size(); ++node)
    if (cluster_.serves(node) && !is_transient(simulation.peers()[simulation.ref(node)]))
      lasting.push_back(node);
  const std::size_t copies =
      std::min<std::size_t>(lasting.size(), simulation.overlay_config().scribe.root_replicas);
  std::size_t missing = 0;
  for (std::size_t group = 0; group < size(); ++group) {
    if (!groups_[group].was_created) continue;
    const Id id = PeerCluster::id_of(name_of(group));
    std::ranges::sort(lasting, [&](NodeIndex a, NodeIndex b) {
      return closer_to(id, simulation.id(a), simulation.id(b));
    });
    for (const NodeIndex node : std::span(lasting).first(copies)) {
      const wire::GroupState* state = simulation.peer(node).scribe().root_state(id);
      if (!state ||
          !groups_[group].allows(state->access ? revision_in(state->access->join.keys) : 0))
        ++missing;
    }
  }
  return missing;
}

Findings GroupModel::compare(NodeIndex node) {
  std::size_t matches = 0;
  for (std::size_t group = 0; group < size(); ++group) {
    if (group % comparisons_at_once == 0) await_calls();
    look_up(node, group, [&matches](const GroupDefinition&) { ++matches; });
  }
  await_calls();
  for (const auto& [group, subscriber] : joins_) {
    const SubscriberRecord& record = subscriber->record();
    if (record.joined_at != never && !groups_[group].admitted.contains(record.node))
      report(group, fmt::format("was joined without a right by node {} at {} ms", record.node,
                                record.joined_at.time_since_epoch() / 1ms));
  }
  if (findings_.empty() && matches != size())
    findings_.push_back(fmt::format("{} groups could not be looked up", size() - matches));
  return findings_;
}

void GroupModel::report(std::size_t group, std::string_view what) {
  if (findings_.size() == model_findings_max) return;
  findings_.push_back(fmt::format("{} ms: group {} {}", cluster_.now().time_since_epoch() / 1ms,
                                  name_of(group), what));
}

}  // namespace canopy::sim
