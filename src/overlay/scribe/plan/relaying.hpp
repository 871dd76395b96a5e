// Moves chunks along the edges of a plan.
//
// A node asks each of its sources for a stripe, starting with the first chunk that it lacks. The
// source sends what it has stored and then whatever arrives, but only to peers that the root has
// named as its sinks. The same request therefore starts an edge, moves it and repairs it.
// Not thread-safe.
#pragma once

#include <boost/container/flat_map.hpp>

#include "overlay/scribe/plan/plan_table.hpp"

namespace canopy::scribe {

class Relaying {
 public:
  Relaying(Environment& core, PlanTable& table) : core_(core), table_(table) {}

  // Adopts the place unless a newer one has come, serves its sinks, and asks its new sources.
  void take_place(PlanStream& stream, const wire::PlanPlace& place);
  // Stores and forwards the chunk, except to its `log_gateway`. Returns whether it is new.
  bool on_chunk(PlanStream& stream, PeerRef from, const wire::Chunk& chunk,
                PeerRef log_gateway = {});
  // The peer wants the stripe of chunk `first`, starting there.
  void on_request(PlanStream& stream, PeerRef from, std::uint64_t first);

  // Asks again for missing chunks. Returns the sources that seem to have failed.
  wire::Peers review(PlanStream& stream);
  // Takes a sample of the links to the sinks of all streams.
  void measure_uplink();
  bool has_backlog(const PlanStream& stream) const;

 private:
  struct LinkSample {
    std::uint64_t delivered = 0;
    bool backlogged = false;
  };

  void serve_unasked(PlanStream& stream);
  bool has_lost(const PlanStream& stream, PlanStream::Sink& sink) const;
  void ask(PlanStream& stream, std::uint32_t stripe);
  void ask_for_earlier(PlanStream& stream, std::uint32_t stripe);
  // Sends the sink's stripe from Sink::from up to, but not including, `end`. A log gateway gets the
  // chunks that it was to cut itself only with `again`.
  void send_stored(const PlanStream& stream, const PlanStream::Sink& sink,
                   std::uint64_t end = UINT64_MAX, bool again = false);
  void send(PeerRef to, const wire::Chunk& chunk);
  void make_room(PlanStream& stream) const;

  Environment& core_;
  PlanTable& table_;
  boost::container::flat_map<PeerRef, LinkSample> samples_;
  MonoTime sampled_at_{};
};

}  // namespace canopy::scribe
