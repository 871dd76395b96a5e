// The route traces and ring walks that this node has in progress. Not thread-safe.
#pragma once

#include <memory>

#include "overlay/pastry/inspection.hpp"

namespace canopy::pastry {

class Inspections {
 public:
  explicit Inspections(NodeState& state) : state_(state), traces_(state) {}

  std::uint32_t begin_trace(Duration deadline, PeersHandler handler) {
    return traces_.begin(deadline, std::move(handler));
  }
  // A trace has reached this node, the root of its key.
  void on_trace(const wire::RouteTrace& trace) {
    if (trace.origin == state_.self) {
      traces_.ended_here(trace.nonce, trace.hops);
    } else {
      state_.send(trace.origin, wire::RouteTraceReply{trace.nonce, trace.hops});
    }
  }
  void on_trace_reply(const wire::RouteTraceReply& reply) { traces_.on_reply(reply); }

  bool has_room_for_walk() const noexcept { return walks_.size() < walks_max; }
  void begin_walk(Duration deadline, PeersHandler handler) {
    walks_.push_back(std::make_unique<RingWalk>(state_, deadline, std::move(handler)));
  }
  // Iterates by index, because a handler may start another walk.
  template <typename Call>
  void for_each_walk(Call call) {
    for (std::size_t i = 0; i < walks_.size(); ++i) call(*walks_[i]);
  }
  void remove_finished() {
    std::erase_if(walks_, [](const auto& walk) { return walk->finished(); });
  }

  void cancel_all() {
    traces_.cancel_all();
    for_each_walk([](RingWalk& walk) { walk.cancel(); });
  }
  void tick() {
    traces_.tick();
    for_each_walk([](RingWalk& walk) { walk.tick(); });
  }
  MonoTime deadline() const {
    MonoTime earliest = traces_.deadline();
    for (const auto& walk : walks_) earliest = std::min(earliest, walk->deadline());
    return earliest;
  }

 private:
  static constexpr std::size_t walks_max = 16;

  NodeState& state_;
  RouteTraces traces_;
  std::vector<std::unique_ptr<RingWalk>> walks_;
};

}  // namespace canopy::pastry
