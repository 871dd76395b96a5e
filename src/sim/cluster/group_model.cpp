#include "sim/cluster/group_model.hpp"

#include <algorithm>
#include <numeric>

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

AccessList list_for(const std::string& token) {
  const Grant grant =
      token.empty() ? Grant{} : Grant{false, {}, {node::token_key(token)->public_key()}};
  return {.publish = grant, .join = grant, .manage = {}};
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
  if (error == errc::no_such_group && is_whole_) report(group, "has vanished before a change");
  if (error) return;
  model.changes.back().in_force_at = cluster_.now();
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

CreateOptions GroupModel::attempt(NodeIndex node, std::size_t group,
                                  const std::optional<GroupVersion>& wish) {
  Group& model = groups_[group];
  const GroupVersion before = version(group);
  GroupVersion next = wish.value_or(GroupVersion{modelled_mode(group)});
  next.created_at = cluster_.now();
  if (model.acknowledged != 0)
    next = {before.mode, next.token, before.has_subjects, before.created_at};
  CreateOptions options{.mode = next.mode,
                        .access = wish ? list_for(next.token) : next_list(node, group)};
  if (next.has_subjects) options.subjects = {name_of(group) + ".*"};
  model.mode = next.mode;
  model.attempted = revision_in(options.access.join.tokens);
  model.changes.push_back({.version = next, .begun_at = cluster_.now()});
  return options;
}

void GroupModel::define(NodeIndex node, std::size_t group,
                        const std::optional<GroupVersion>& wish) {
  if (!begin_change(node, group)) return;
  const auto done = [this, group](auto error, const auto&) { end_change(group, error); };
  if (groups_[group].acknowledged == 0) {
    // A peer that has missed the deletion of an open group finds that one, and creates nothing.
    const auto created = [this, group](auto error, const CreateResult& result) {
      end_change(group, !error && result.existed ? errc::conflict : error);
    };
    return cluster_.peer(node).admin().create({name_of(group), {}}, attempt(node, group, wish),
                                              promise_to<CreateResult>(created));
  }
  look_up(node, group, [=, this](const GroupDefinition& found) {
    if (!cluster_.serves(node) || !begin_change(node, group)) return;
    cluster_.peer(node).admin().set_access({name_of(group), {}}, found.access_version,
                                           attempt(node, group, wish).access, {},
                                           promise_to<GroupDefinition>(done));
  });
}

void GroupModel::remove(NodeIndex node, std::size_t group) {
  if (groups_[group].acknowledged == 0 || !begin_change(node, group)) return;
  groups_[group].attempted = 0;
  groups_[group].changes.push_back({.begun_at = cluster_.now()});
  cluster_.peer(node).admin().delete_group(
      {name_of(group), {}}, {},
      promise_to<>([this, group](auto error) { end_change(group, error); }));
}

void GroupModel::create_as_stranger(NodeIndex node, std::size_t group) {
  if (version(group).token.empty() || !begin_change(node, group)) return;
  const auto done = [=, this](auto error, const CreateResult&) {
    groups_[group].caller = no_node;
    if (!error) report(group, fmt::format("was opened by a stranger's create on node {}", node));
  };
  cluster_.peer(node).admin().create(
      {name_of(group), {}},
      {.mode = groups_[group].mode, .access = list_for({}), .own_settings = {"access"}},
      promise_to<CreateResult>(done));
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
    const Grant join = found.access.value_or(AccessList{}).join;
    const Revision revision = found.created || !join.everybody ? revision_in(join.tokens) : 0;
    if (!model.allows(revision)) {
      if (!is_whole_) return;
      if (revision == 0) return report(group, "has vanished");
      return report(group, model.acknowledged == 0 ? "has returned after its deletion"
                                                   : "has another access list");
    }
    if (revision != 0 && found.mode != model.mode && is_whole_) report(group, "has another mode");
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

// --- What each peer must know ---

std::size_t GroupModel::ring_size(NodeIndex node) const {
  return cluster_.size() -
         static_cast<std::size_t>(std::ranges::count(together_since_[node], never));
}

bool GroupModel::surely_exists(std::size_t group) const {
  return groups_[group].acknowledged != 0 && !groups_[group].attempted;
}

const GroupVersion& GroupModel::version(std::size_t group, std::size_t age) const {
  const Group& model = groups_[group];
  const std::size_t latest = model.changes.size() - (model.attempted ? 2 : 1);
  return model.changes[latest - std::min(age, latest)].version;
}

std::vector<GroupVersion> GroupModel::possible_versions(std::size_t group, MonoTime from,
                                                        MonoTime until) const {
  const std::vector<Change>& changes = groups_[group].changes;
  std::vector<GroupVersion> versions;
  for (std::size_t i = 0; i < changes.size() && changes[i].begun_at <= until; ++i) {
    if (i + 1 == changes.size() || changes[i + 1].in_force_at >= from)
      versions.push_back(changes[i].version);
  }
  return versions;
}

void GroupModel::observe() {
  observe_rings();
  for (std::size_t group = 0; group < size(); ++group) {
    Group& model = groups_[group];
    if (model.caller != no_node && cluster_.simulation().stopped(model.caller))
      model.caller = no_node;
  }
}

// Two peers are in one ring if a chain of leaves with working links connects them.
void GroupModel::observe_rings() {
  Simulation& simulation = cluster_.simulation();
  std::vector<NodeIndex> rings(cluster_.size());
  std::iota(rings.begin(), rings.end(), 0);
  for (NodeIndex node = 0; node < rings.size(); ++node) {
    if (!cluster_.serves(node)) continue;
    for (const pastry::Leaf& leaf : cluster_.peer(node).pastry().leaf_set().all()) {
      const NodeIndex other = simulation.node_of(leaf.peer);
      if (rings[other] != rings[node] && leaf.peer == simulation.ref(other) &&
          cluster_.reaches(node, other))
        std::ranges::replace(rings, NodeIndex{rings[other]}, NodeIndex{rings[node]});
    }
  }
  together_since_.resize(rings.size(), std::vector(rings.size(), never));
  for (NodeIndex node = 0; node < rings.size(); ++node) {
    for (NodeIndex other = 0; other < rings.size(); ++other) {
      MonoTime& since = together_since_[node][other];
      since = rings[node] == rings[other] ? std::min(since, cluster_.now()) : never;
    }
  }
  is_whole_ = std::ranges::max(together_since_.front()) <= cluster_.now() - learning_time;
}

// --- Results ---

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
