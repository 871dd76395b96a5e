#include "overlay/peer/common/values.hpp"

#include <algorithm>
#include <map>

#include "base/options/option_value.hpp"
#include "base/process.hpp"
#include "base/sha1.hpp"

namespace canopy {

Key Key::of(std::string_view text) { return {sha1(text)}; }

std::optional<Key> Key::from_hex(std::string_view hex) noexcept {
  std::optional<Id> id = Id::from_hex(hex);
  if (!id) return std::nullopt;
  return node::to_key(*id);
}

std::string Key::to_hex() const { return node::to_id(*this).to_hex(); }

GroupName GroupName::parse(std::string_view text) {
  std::size_t at = text.rfind('@');
  if (at == std::string_view::npos) return {std::string(text), {}};
  return {std::string(text.substr(0, at)), std::string(text.substr(at + 1))};
}

std::string GroupName::to_string(std::string_view default_creator) const {
  // A name that holds an '@' itself needs its creator, or it would be read as another group.
  bool ambiguous = name.find('@') != std::string::npos;
  if (!ambiguous && (creator.empty() || creator == default_creator)) return name;
  return name + "@" + creator;
}

Payload::Payload(std::string_view bytes) {
  if (bytes.empty()) return;
  auto owner = std::make_shared<const std::string>(bytes);
  bytes_ = *owner;
  owner_ = std::move(owner);
}

const char* to_string(GroupMode mode) noexcept {
  if (mode == GroupMode::durable) return "durable";
  return mode == GroupMode::ordered ? "ordered" : "best-effort";
}

const char* to_string(SyncState state) noexcept {
  switch (state) {
    case SyncState::caught_up: return "caught_up";
    case SyncState::reset: return "reset";
    case SyncState::behind: return "behind";
    case SyncState::daemon_unreachable: return "daemon_unreachable";
    case SyncState::no_majority: return "no_majority";
    case SyncState::log_unreachable: break;
  }
  return "log_unreachable";
}

const char* to_string(NodeState state) noexcept {
  switch (state) {
    case NodeState::created: return "created";
    case NodeState::joining: return "joining";
    case NodeState::active: return "active";
    case NodeState::departing: return "departing";
    case NodeState::stopped: return "stopped";
  }
  return "unknown";
}

namespace node {

Key to_key(const Id& id) noexcept { return {id.to_bytes()}; }

Id to_id(const Key& key) noexcept { return Id::from_bytes(key.bytes); }

Payload to_payload(const Buffer& buffer) { return {buffer.slab(), buffer.view()}; }

PeerInfo to_peer_info(const PeerDescriptor& descriptor) {
  PeerInfo info;
  info.id = to_key(descriptor.id);
  info.name = descriptor.name;
  for (const Endpoint& address : descriptor.addresses)
    info.addresses.push_back(format_endpoint(address));
  info.incarnation = descriptor.incarnation;
  info.zone = descriptor.zone;
  return info;
}

MessageId to_message_id(const wire::MessageId& id) noexcept {
  return {to_key(id.publisher), id.incarnation, id.sequence};
}

GroupName to_group_name(const wire::GroupName& name) { return {name.name, name.creator}; }

wire::GroupName to_wire(const GroupName& name, std::string_view default_creator) {
  return {name.name, name.creator.empty() ? std::string(default_creator) : name.creator};
}

wire::Grant to_wire(const Grant& grant) {
  wire::Grant out{grant.everybody, {}, grant.tokens};
  for (const Key& peer : grant.peers) out.peers.push_back(to_id(peer));
  return out;
}

Grant to_grant(const wire::Grant& grant) {
  Grant out{grant.everybody, {}, grant.keys};
  for (const Id& peer : grant.peers) out.peers.push_back(to_key(peer));
  return out;
}

wire::AccessRef to_wire(const AccessList& list) {
  return std::make_shared<const wire::AccessList>(
      wire::AccessList{to_wire(list.publish), to_wire(list.join), to_wire(list.manage), 0, {}});
}

AccessList to_access_list(const wire::AccessList& list) {
  return {to_grant(list.publish), to_grant(list.join), to_grant(list.manage)};
}

scribe::TokenKey token_key(std::string_view token) {
  if (token.empty()) return nullptr;
  // Deriving a key takes far longer than publishing a batch with it.
  constexpr std::size_t cached_keys_max = 1024;
  auto& cached = per_thread<std::map<Sha256, scribe::TokenKey>>();
  const Sha256 seed = sha256(token);
  if (const auto found = cached.find(seed); found != cached.end()) return found->second;
  if (cached.size() == cached_keys_max) cached.clear();
  return cached[seed] = std::make_shared<const SigningKey>(seed);
}

}  // namespace node
}  // namespace canopy
