// The lists of fields (codec_fields.hpp) of Pastry's messages.
#pragma once

#include "overlay/wire/codec_field_lists.hpp"

namespace canopy::wire::detail {

FIELDS_OF(TableRow) {
  SCALARS(row);
  codec.bound(value.row, Id::bits - 1, "row");
  LIST(peers, limit::peers);
}

FIELDS_OF(Heartbeat) { SCALARS(number, echo, lease_ms, mark); }

FIELDS_OF(Probe) { SCALARS(nonce); }

FIELDS_OF(ProbeReply) { SCALARS(nonce, tuning_s); }

FIELDS_OF(DistanceReport) { SCALARS(round_trip_us); }

FIELDS_OF(LeafProbe) {
  SCALARS(nonce, reply, active);
  LIST(leaves, limit::peers);
  LIST(failed, limit::peers);
  SCALARS(tuning_s);
  LIST(lasting, limit::peers);
}

FIELDS_OF(StateRequest) { SCALARS(nonce, part, row, column); }

FIELDS_OF(StateReply) {
  SCALARS(nonce, part, row, column);
  LIST(peers, limit::peers);
}

FIELDS_OF(RowAnnounce) { PART(row); }

FIELDS_OF(JoinRequest) {
  PART(joiner);
  SCALARS(nonce);
  LIST(rows, limit::rows);
}

FIELDS_OF(JoinReply) {
  SCALARS(nonce);
  LIST(leaves, limit::peers);
  LIST(rows, limit::rows);
}

FIELDS_OF(JoinDeferred) { SCALARS(nonce, retry_after_ms); }

FIELDS_OF(JoinDone) { SCALARS(nonce); }

FIELDS_OF(Departure) { LIST(leaves, limit::peers); }

FIELDS_OF(HopAck) { SCALARS(hop_id); }

FIELDS_OF(RouteTrace) {
  SCALARS(nonce);
  PART(origin);
  LIST(hops, limit::peers);
}

FIELDS_OF(RouteTraceReply) {
  SCALARS(nonce);
  LIST(hops, limit::peers);
}

}  // namespace canopy::wire::detail
