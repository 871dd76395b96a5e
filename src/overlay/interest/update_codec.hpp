// Converts between the table's types and the messages of proto/interest.proto. The messages have a
// flag for each property that a release has added, so this is the only code that knows which flags
// make up a FilterKind or a FilterStage.
#pragma once

#include "overlay/interest/entry.hpp"
#include "overlay/wire/interest_messages.hpp"

namespace canopy::interest {

// What an owner says about the ring, besides its entries.
struct Restrictions {
  bool sees_older_peer = false;  // It is linked to a peer that does not keep the table.
  bool forbids_routes = false;   // It limits publish rates, or is linked to a peer without routes.
  bool needs_single_updates = false;  // It is linked to a peer that ignores shared rounds.

  friend bool operator==(const Restrictions&, const Restrictions&) = default;
};

// Returns at least 1, because an age of 0 marks an entry as a change that has just been made.
std::uint32_t age_ms(MonoTime since, MonoTime now);
std::string id_text(const Id& id);

void write_restrictions(const Restrictions& restrictions, pb::Update& to);
void write_owner(const PeerDescriptor& peer, pb::Owner& to);
// Neither this function nor read_filter() converts Filter::owner and Filter::since.
void write_filter(const Filter& filter, pb::Filter& to);

// No release sets flags that contradict each other. These functions give one result even then.
FilterKind kind_of(const pb::Filter& entry) noexcept;
FilterStage stage_of(const pb::Filter& entry) noexcept;
Filter read_filter(const pb::Filter& entry);

}  // namespace canopy::interest
