#include "overlay/interest/update_codec.hpp"

#include <algorithm>

#include "overlay/wire/durable_messages.hpp"

namespace canopy::interest {

std::uint32_t age_ms(MonoTime since, MonoTime now) {
  const auto age = std::chrono::ceil<std::chrono::milliseconds>(now - since).count();
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(age, 1, UINT32_MAX));
}

void write_owner(const PeerDescriptor& peer, pb::Owner& to) {
  to.set_id(durable::id_field(peer.id));
  to.set_incarnation(peer.incarnation);
  to.set_name(peer.name);
  to.set_roles(peer.roles);
  to.set_zone(peer.zone);
  for (const Endpoint& endpoint : peer.addresses) {
    pb::Address& address = *to.add_addresses();
    address.set_host(endpoint.host);
    address.set_port(endpoint.port);
  }
}

void write_filter(const Filter& filter, pb::Filter& to) {
  to.set_id(filter.id);
  to.set_creator(filter.name.creator);
  to.set_text(filter.name.name);
  to.set_literal(filter.literal);
  to.set_queue(filter.queue);
  to.set_shares_channel(filter.shares_channel);
  to.set_token_key(filter.token_key);
  to.set_token_only(filter.token_only);
  to.set_log(filter.log);
  to.set_identity(filter.identity);
  to.set_at_most_once(filter.at_most_once);
  to.set_lists_members(filter.lists_members);
  to.set_kind(static_cast<std::uint32_t>(filter.kind));
  to.set_stage(static_cast<std::uint32_t>(filter.stage));
}

FilterKind kind_of(const pb::Filter& entry) noexcept {
  if (!entry.log().empty()) return FilterKind::log_subject;
  if (entry.kind() > static_cast<std::uint32_t>(FilterKind::direct)) return FilterKind::tree;
  const auto kind = static_cast<FilterKind>(entry.kind());
  return kind == FilterKind::route_only && entry.literal() ? FilterKind::route : kind;
}

FilterStage stage_of(const pb::Filter& entry) noexcept {
  if (entry.stage() > static_cast<std::uint32_t>(FilterStage::away)) return FilterStage::inactive;
  return static_cast<FilterStage>(entry.stage());
}

Filter read_filter(const pb::Filter& entry) {
  return {.name = {entry.text(), entry.creator()},
          .literal = entry.literal(),
          .kind = kind_of(entry),
          .queue = entry.queue(),
          .token_key = entry.token_key(),
          .token_only = entry.token_only(),
          .stage = stage_of(entry),
          .id = entry.id(),
          .log = entry.log(),
          .identity = entry.identity(),
          .shares_channel = entry.shares_channel(),
          .at_most_once = entry.at_most_once(),
          .lists_members = entry.lists_members()};
}

}  // namespace canopy::interest
