// Converts the messages of relay plans to Protobuf and back.
#include "overlay.pb.h"
#include "overlay/wire/codec_messages.hpp"

namespace canopy::wire::detail {
namespace {

// Far above any real stream, so that receivers can add to chunk numbers without an overflow.
constexpr std::uint64_t chunk_number_max = std::uint64_t{1} << 62;

std::uint64_t chunk_number(Reader& reader, std::uint64_t number, std::string_view field) {
  if (number > chunk_number_max) reader.fail(fmt::format("{} is {}", field, number));
  return number;
}

bool has_plan_entries_within_limit(Reader& reader, int size, std::string_view field) {
  if (static_cast<std::size_t>(size) <= limit::peers) return true;
  reader.fail(fmt::format("{} has {} entries, more than {}", field, size, limit::peers));
  return false;
}

PlanPlace read_place(Reader& reader, const overlay::PlanPlace& from, std::uint32_t stripes) {
  PlanPlace place{reader.needed_peer(from.peer(), from.has_peer(), "peer"),
                  from.version(),
                  chunk_number(reader, from.from(), "from"),
                  reader.list<PeerRef>(from.sources(), stripes_max, "sources"),
                  reader.list<PeerRef>(from.sinks(), limit::peers, "sinks"),
                  {from.sink_stripes().begin(), from.sink_stripes().end()}};
  if (place.sources.size() != stripes || place.sinks.size() != place.sink_stripes.size())
    reader.fail("a place does not match its stripes");
  return place;
}

}  // namespace

void put_chunks(overlay::ChunkRange* to, const ChunkRange& from) {
  to->set_stream(from.stream);
  to->set_first(from.first);
  to->set_count(from.count);
}

ChunkRange read_chunks(Reader& reader, const overlay::ChunkRange& from) {
  if (from.stream() == 0) return {};
  if (from.first() == 0 || from.count() == 0 || from.count() > chunks_per_multicast_max)
    reader.fail("its range of chunks is invalid");
  return {from.stream(), chunk_number(reader, from.first(), "first chunk"), from.count()};
}

// The group's id is sent whole, because an older peer skips this message.
overlay::PlanUpdate to_proto(Writer& writer, const PlanUpdate& from) {
  overlay::PlanUpdate to;
  to.set_group(bytes_of(from.group));
  to.set_stream(from.stream);
  to.set_stripes(from.stripes);
  to.set_wants_reports(from.wants_reports);
  writer.check(from.places.size() <= limit::peers);
  for (const PlanPlace& place : from.places) {
    overlay::PlanPlace& added = *to.add_places();
    writer.put(added.mutable_peer(), place.peer);
    added.set_version(place.version);
    added.set_from(place.from);
    writer.put_list(added.mutable_sources(), place.sources, stripes_max);
    writer.put_list(added.mutable_sinks(), place.sinks, limit::peers);
    added.mutable_sink_stripes()->Add(place.sink_stripes.begin(), place.sink_stripes.end());
  }
  return to;
}

PlanUpdate from_proto(Reader& reader, const overlay::PlanUpdate& from) {
  PlanUpdate to{reader.id(from.group(), "group"), from.stream(), from.stripes(),
                from.wants_reports()};
  if (to.stripes == 0 || to.stripes > stripes_max)
    reader.fail(fmt::format("stripes is {}", to.stripes));
  if (!has_plan_entries_within_limit(reader, from.places_size(), "places")) return to;
  for (const overlay::PlanPlace& place : from.places())
    to.places.push_back(read_place(reader, place, to.stripes));
  return to;
}

overlay::PlanReport to_proto(Writer& writer, const PlanReport& from) {
  overlay::PlanReport to;
  to.set_group(bytes_of(from.group));
  to.set_stream(from.stream);
  writer.check(from.entries.size() <= limit::peers);
  for (const PlanEntry& entry : from.entries) {
    overlay::PlanEntry& added = *to.add_entries();
    writer.put(added.mutable_peer(), entry.peer);
    added.set_status(static_cast<std::uint32_t>(entry.status));
    added.set_version(entry.version);
    added.set_from(entry.from);
    added.set_invited(entry.invited);
    added.set_relays(entry.relays);
    added.set_uplink(entry.uplink);
    added.set_saturated(entry.saturated);
  }
  return to;
}

PlanReport from_proto(Reader& reader, const overlay::PlanReport& from) {
  PlanReport to{reader.id(from.group(), "group"), from.stream()};
  if (!has_plan_entries_within_limit(reader, from.entries_size(), "entries")) return to;
  for (const overlay::PlanEntry& entry : from.entries()) {
    to.entries.push_back({reader.needed_peer(entry.peer(), entry.has_peer(), "peer"),
                          reader.enumeration(entry.status(), PlanStatus::present, PlanStatus::gone),
                          entry.version(), chunk_number(reader, entry.from(), "from"),
                          entry.invited(), entry.relays(), entry.uplink(), entry.saturated()});
  }
  return to;
}

overlay::Chunk to_proto(Writer& writer, const Chunk& from) {
  overlay::Chunk to;
  writer.put_group(to, from.group);
  to.set_stream(from.stream);
  to.set_number(from.number);
  to.set_floor(from.floor);
  if (from.head) *to.mutable_head() = to_proto(writer, *from.head);
  writer.body = from.body;
  return to;
}

Chunk from_proto(Reader& reader, const overlay::Chunk& from) {
  Chunk to;
  to.group = reader.group(from);
  to.stream = from.stream();
  to.number = chunk_number(reader, from.number(), "number");
  to.floor = from.floor();
  to.body = reader.body;
  if (!from.has_head()) return to;
  to.head = std::make_shared<const Multicast>(multicast_head(reader, from.head()));
  if (to.head->group != to.group || !to.head->chunks || to.head->chunks.stream != to.stream ||
      to.head->chunks.first != to.number || to.floor > to.number)
    reader.fail("its head belongs to another chunk");
  return to;
}

overlay::ChunkRequest to_proto(Writer& writer, const ChunkRequest& from) {
  overlay::ChunkRequest to;
  to.set_group(bytes_of(from.group));
  to.set_stream(from.stream);
  to.set_from(from.from);
  writer.check(from.missing.size() <= limit::peers);
  to.mutable_missing()->Add(from.missing.begin(), from.missing.end());
  return to;
}

ChunkRequest from_proto(Reader& reader, const overlay::ChunkRequest& from) {
  ChunkRequest to{reader.id(from.group(), "group"), from.stream(),
                  chunk_number(reader, from.from(), "from")};
  if (!has_plan_entries_within_limit(reader, from.missing_size(), "missing")) return to;
  for (const std::uint64_t number : from.missing())
    to.missing.push_back(chunk_number(reader, number, "missing"));
  return to;
}

overlay::ChunkBarrier to_proto(Writer&, const ChunkBarrier& from) {
  overlay::ChunkBarrier to;
  to.set_group(bytes_of(from.group));
  to.set_stream(from.stream);
  to.set_kind(static_cast<std::uint32_t>(from.kind));
  to.set_first(from.first);
  to.set_last(from.last);
  to.set_ack_within_ms(from.ack_within_ms);
  to.set_tracked(from.tracked);
  return to;
}

ChunkBarrier from_proto(Reader& reader, const overlay::ChunkBarrier& from) {
  return {reader.id(from.group(), "group"),
          from.stream(),
          reader.enumeration(from.kind(), BarrierKind::passed, BarrierKind::overflowed),
          chunk_number(reader, from.first(), "first"),
          chunk_number(reader, from.last(), "last"),
          from.ack_within_ms(),
          chunk_number(reader, from.tracked(), "tracked")};
}

}  // namespace canopy::wire::detail
