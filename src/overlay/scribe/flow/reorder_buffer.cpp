#include "overlay/scribe/flow/reorder_buffer.hpp"

#include <algorithm>

namespace canopy::scribe {
namespace {

template <class... Types>
bool is_message_of(const wire::Message& message) {
  return (std::holds_alternative<Types>(message) || ...);
}

// Whether a parent sends it to a child, which needs such messages in their order.
bool goes_down_tree(const wire::Message& message) {
  return is_message_of<wire::JoinAck, wire::JoinRefused, wire::Multicast, wire::StreamUpdate,
                       wire::Orphaned, wire::RootPathUpdate, wire::AccessUpdate,
                       wire::CreditRequest, wire::PresenceUpdate, wire::EpochStart>(message);
}

std::span<const wire::GroupState> handed_states(const wire::Message& message) {
  if (const auto* batch = std::get_if<wire::RootStates>(&message); batch && batch->handover)
    return batch->states;
  if (const auto* reply = std::get_if<wire::RootStateReply>(&message); reply && reply->handover)
    return reply->states;
  return {};
}

}  // namespace

void ReorderBuffer::receive(PeerRef from, wire::Message& message) {
  const Id* ahead = ahead_in(from, message);
  if (!ahead && !waits_) return handle_(from, message);
  const Id id = ahead ? *ahead : wire::lane_of(message);
  if (ahead || follows_held(id, from, message)) {
    if (hold(id, from, message)) return;
    release_all(id);
  }
  handle_(from, message);
  release_ready(id);
}

const Id* ReorderBuffer::ahead_in(PeerRef from, const wire::Message& message) const {
  if (const auto* data = std::get_if<wire::Multicast>(&message)) {
    const bool ahead = data->epoch == 0 && data->sequence >= data->count &&
                       is_ahead(data->group, from, {data->sequence - data->count});
    return ahead ? &data->group : nullptr;
  }
  if (const auto* ack = std::get_if<wire::JoinAck>(&message))
    return is_ahead(ack->group, from, ack->stream) ? &ack->group : nullptr;
  if (const auto* update = std::get_if<wire::StreamUpdate>(&message))
    return is_ahead(update->group, from, update->stream) ? &update->group : nullptr;
  // A handover can overtake multicasts even on their own link, so its sender makes no difference.
  for (const wire::GroupState& state : handed_states(message))
    if (is_ahead(state.group, {}, {state.last_number})) return &state.group;
  return nullptr;
}

bool ReorderBuffer::is_ahead(const Id& id, PeerRef from, const wire::StreamState& stream) const {
  const Group* group = table_.find(id);
  if (!group) return false;
  const PeerRef source = group->parent() ? group->parent() : group->untold_parent();
  if (!source || source == from || !core_.config.maintenance) return false;
  // A parent that fell silent may count this node for longer, and is not worth waiting for.
  if (source == group->left_parent && group->left_until > core_.now() + table_.settling_time())
    return false;
  // Ordered groups, loans and relay plans fetch what is missing.
  if (!group->losses || group->order || group->loan || group->has_plans) return false;
  return group->standing() != Standing::root && !core_.pastry.suspected(source) &&
         !core_.pastry.has_left(source) && group->losses->is_behind(stream);
}

bool ReorderBuffer::follows_held(const Id& id, PeerRef from, const wire::Message& message) const {
  const auto found = waits_->groups.find(id);
  return found != waits_->groups.end() && goes_down_tree(message) &&
         std::ranges::any_of(found->second, [from](const Held& held) {
           return held.from == from && goes_down_tree(held.message);
         });
}

bool ReorderBuffer::hold(Id id, PeerRef from, wire::Message& message) {
  const Config& config = core_.config;
  if (!waits_)
    waits_ =
        std::make_unique<Waits>(Waits{Quota(config.held_publishes_max, config.held_bytes_max)});
  const std::size_t bytes = wire::size_estimate(message);
  if (!waits_->room.has_room_for(bytes)) return false;
  waits_->room.take(bytes);
  waits_->groups[id].push_back({from, std::move(message)});
  if (!waits_->deadlines.contains(id))
    core_.start_timer(waits_->deadlines, id,
                      core_.now() + core_.answer_time(config.heartbeat_interval / 2));
  return true;
}

std::list<ReorderBuffer::Held> ReorderBuffer::take(const Id& id) {
  if (!waits_ || !waits_->groups.contains(id)) return {};
  std::list<Held> taken = std::move(waits_->groups.extract(id).mapped());
  for (const Held& held : taken) waits_->room.give_back(wire::size_estimate(held.message));
  waits_->deadlines.cancel(id);
  if (waits_->groups.empty()) waits_.reset();
  return taken;
}

// Later messages may be further ahead, or ahead in another group, and then wait again.
void ReorderBuffer::release_ready(const Id& id) {
  if (!waits_ || !waits_->groups.contains(id)) return;
  const Held& first = waits_->groups.at(id).front();
  if (const Id* ahead = ahead_in(first.from, first.message); ahead && *ahead == id) return;
  for (Held& held : take(id)) receive(held.from, held.message);
}

void ReorderBuffer::release_all(const Id& id) {
  for (Held& held : take(id)) handle_(held.from, held.message);
}

void ReorderBuffer::peer_failed(PeerRef peer) {
  if (!waits_) return;
  std::vector<Id> affected;
  for (const auto& [id, held] : waits_->groups)
    if (std::ranges::count(held, peer, &Held::from) != 0) affected.push_back(id);
  for (const Id& id : affected) release_all(id);
}

void ReorderBuffer::tick() {
  if (!waits_) return;
  for (const Id& id : waits_->deadlines.take_due(core_.now())) release_all(id);
}

void ReorderBuffer::collect_peers(std::vector<PeerRef>& in_use) const {
  if (!waits_) return;
  const auto collect = [&](const auto& message) {
    if constexpr (requires { message.root_path; })
      in_use.insert(in_use.end(), message.root_path.begin(), message.root_path.end());
    if constexpr (requires { message.loan.holder; })
      if (message.loan) in_use.push_back(message.loan.holder);
  };
  for (const auto& [id, all] : waits_->groups) {
    for (const Held& held : all) {
      in_use.push_back(held.from);
      std::visit(collect, held.message);
      std::ranges::for_each(handed_states(held.message), collect);
      if (const auto* data = std::get_if<wire::Multicast>(&held.message))
        collect_peers_of(*data, in_use);
      if (const auto* update = std::get_if<wire::PresenceUpdate>(&held.message)) {
        for (const wire::Peers* peers : {&update->changes.joined, &update->changes.left})
          in_use.insert(in_use.end(), peers->begin(), peers->end());
      }
    }
  }
}

}  // namespace canopy::scribe
