#include "overlay/delivery/last_search.hpp"

#include <algorithm>

namespace canopy::delivery {
namespace {

constexpr std::size_t asked_peers_max = 8;

bool is_later(const LastSearch::Found& one, const LastSearch::Found& other) {
  if (one.message.id == other.message.id) return !one.may_be_late;
  if (wire::same_publisher(one.message.id, other.message.id))
    return one.message.id.sequence > other.message.id.sequence;
  return std::pair(one.may_be_late, one.age_ms) < std::pair(other.may_be_late, other.age_ms);
}

std::optional<LastSearch::Found> found_in(const interest::pb::Frame& frame, const Buffer& body) {
  std::optional<wire::Multicast> message = LastNames::decode(body);
  if (!message) return std::nullopt;
  return LastSearch::Found{std::move(*message), frame.last_age_ms() == 0, frame.last_age_ms()};
}

interest::pb::Frame last_of_route(const wire::GroupName& name) {
  interest::pb::Frame frame;
  frame.set_last_of_route(scribe::group_id(name, Id::bits).to_bytes().data(), Id::byte_count);
  return frame;
}

}  // namespace

// The oldest subscriptions are asked, because they have seen the most. Routes are asked even for a
// created group, because a route keeps its message when its group is created.
void LastSearch::find(const wire::GroupName& name, bool from_routes, Done done) {
  const interest::NameCounts* counts =
      index_.find_name(interest::hash_name(name.creator, name.name));
  if (!from_routes && counts && counts->created != 0) {
    done(std::nullopt);
    return;
  }
  interest::Matches matches;
  index_.match(name.creator, name.name, matches);
  std::set<std::pair<MonoTime, PeerRef>> by_age;
  for (const interest::Targets* targets : matches) {
    if (from_routes && !targets->literal) continue;
    for (const interest::Entry* filter : from_routes ? targets->routes : targets->subscribers)
      by_age.emplace(filter->since, filter->owner);
  }
  std::set<PeerRef> peers;
  for (const auto& [since, peer] : by_age)
    if (peers.size() < asked_peers_max) peers.insert(peer);
  if (peers.empty()) {
    done(std::nullopt);
    return;
  }
  interest::pb::Frame frame;
  interest::pb::LastRequest& request = *frame.mutable_last_request();
  request.set_number(++last_call_);
  request.set_creator(name.creator);
  request.set_name(name.name);
  calls_[last_call_] = {
      host_.env.wake_after(host_.heartbeat() + host_.pastry.round_trips().for_answer()),
      std::move(done), peers.size(), from_routes ? std::optional(name) : std::nullopt};
  for (const PeerRef peer : peers) send_(peer, frame, {});
}

// The tree has had all messages if it had another native member than the one that asks.
bool LastSearch::is_tree_later(const wire::GroupName& name, const wire::Multicast& in_tree,
                               const wire::Multicast& routed) const {
  if (wire::same_publisher(in_tree.id, routed.id)) return in_tree.id.sequence > routed.id.sequence;
  const interest::NameCounts* counts =
      index_.find_name(interest::hash_name(name.creator, name.name));
  return counts && counts->readers > 1;
}

void LastSearch::send_message(PeerRef to, interest::pb::Frame frame, std::uint64_t name_hash) {
  const std::string_view record = names_.find(name_hash);
  // The age stays 0 if the message may have been delayed.
  if (!record.empty() && names_.arrived_at(name_hash) > notices_.late_until())
    frame.set_last_age_ms(interest::age_ms(names_.arrived_at(name_hash), host_.env.now()));
  send_(to, frame, Buffer::copy_of(record));
}

// A message is known to be the last one only while a subscription that received it is still
// running.
void LastSearch::forget_if_stale(const wire::GroupName& name) {
  const std::uint64_t hash = interest::hash_name(name.creator, name.name);
  if (names_.find(hash).empty()) return;
  interest::Matches matches;
  index_.match(name.creator, name.name, matches);
  for (const interest::Targets* targets : matches) {
    for (const interest::Entry* filter : targets->literal ? targets->routes : targets->subscribers)
      if (filter->owner == host_.self() && filter->since <= names_.arrived_at(hash)) return;
  }
  names_.forget(hash);
}

// Scribe's knowledge is preferred, because the table cannot tell a created group's root from its
// replicas.
PeerRef LastSearch::root_of(const wire::GroupName& name) const {
  const interest::NameCounts* counts =
      index_.find_name(interest::hash_name(name.creator, name.name));
  if (!counts || !counts->root) return {};
  const PeerRef root = host_.scribe.root_of(scribe::group_id(name, Id::bits));
  return root ? root : counts->root;
}

void LastSearch::leave_to_root(const wire::GroupName& name) {
  forget_if_stale(name);
  const std::uint64_t hash = interest::hash_name(name.creator, name.name);
  if (const PeerRef root = root_of(name); root && !names_.find(hash).empty())
    send_message(root, last_of_route(name), hash);
  names_.forget(hash);
}

// Takes the last message of a route that has ended, at the group's root. Any peer can send one, so
// a group with an access list does not take it. An empty `found` says that a route has failed. A
// root that is not bypassed sees the messages itself, and may have a later one.
void LastSearch::keep(std::string_view group, std::optional<Found> found) {
  Id::Bytes bytes{};
  if (group.size() != bytes.size()) return;
  std::ranges::copy(group, bytes.begin());
  const Id id = Id::from_bytes(bytes);
  const wire::GroupState* state = host_.scribe.root_state(id);
  if (!state || state->access || state->deleted() || state->mode != wire::GroupMode::best_effort)
    return;
  const interest::NameCounts* counts =
      index_.find_name(interest::hash_name(state->name.creator, state->name.name));
  if (!found) {
    host_.scribe.doubt_last(id, counts ? counts->bypassed_until : MonoTime::min());
    return;
  }
  wire::Multicast& message = found->message;
  message.group = id;
  const std::optional<wire::Multicast> known = host_.scribe.kept_last(message.group);
  const bool replaces =
      !known || (wire::same_publisher(known->id, message.id)
                     ? known->id.sequence < message.id.sequence
                     : counts && counts->bypassed_until == never && !found->may_be_late);
  if (replaces) host_.scribe.keep_last(std::move(message));
}

bool LastSearch::on_frame(PeerRef from, const interest::pb::Frame& frame, const Buffer& body) {
  if (frame.has_last_of_route()) {
    keep(frame.last_of_route(), found_in(frame, body));
  } else if (frame.has_last_request()) {
    const interest::pb::LastRequest& request = frame.last_request();
    forget_if_stale({request.name(), request.creator()});
    interest::pb::Frame reply;
    reply.set_last_reply(request.number());
    send_message(from, reply, interest::hash_name(request.creator(), request.name()));
  } else if (!frame.has_last_reply()) {
    return false;
  } else if (const auto entry = calls_.find(frame.last_reply()); entry != calls_.end()) {
    Call& call = entry->second;
    if (auto found = found_in(frame, body); found && (!call.best || is_later(*found, *call.best)))
      call.best = std::move(found);
    --call.unanswered;
    if (call.unanswered == 0) {
      const auto ended = calls_.extract(entry);
      ended.mapped().done(ended.mapped().best);
    }
  }
  return true;
}

// A silent route may have had a later message than the root, which the caller asks next. So the
// root is told to doubt its own.
void LastSearch::give_up(const Call& call) {
  if (const PeerRef root = call.routed && !call.best ? root_of(*call.routed) : PeerRef{}) {
    const interest::pb::Frame frame = last_of_route(*call.routed);
    if (root == host_.self()) {
      keep(frame.last_of_route(), std::nullopt);
    } else {
      send_(root, frame, {});
    }
  }
  call.done(call.best);
}

void LastSearch::tick() {
  while (!calls_.empty() && calls_.begin()->second.deadline <= host_.env.now())
    give_up(calls_.extract(calls_.begin()).mapped());
  if (!calls_.empty()) host_.env.wake_at(calls_.begin()->second.deadline);
}

}  // namespace canopy::delivery
