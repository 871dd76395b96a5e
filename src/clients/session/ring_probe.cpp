#include "clients/session/ring_probe.hpp"

#include <algorithm>
#include <memory>

#include "io/clock.hpp"

namespace canopy::clients {
namespace {

constexpr std::size_t probed_peers_max = 1000;
constexpr std::size_t concurrent_probes_max = 8;
constexpr auto probing_time_max = std::chrono::seconds(3);

struct RingProbe {
  Node& node;
  std::vector<PeerInfo> peers;
  std::function<void(const std::vector<PeerHealth>&)> done;
  std::vector<PeerHealth> health = std::vector<PeerHealth>(peers.size());
  MonoTime deadline = net::mono_now() + probing_time_max;
  std::size_t next = 0;
  std::size_t running = 0;
};

void continue_probing(const std::shared_ptr<RingProbe>& probe) {
  const MonoTime started = net::mono_now();
  const std::size_t end =
      started < probe->deadline ? std::min(probe->peers.size(), probed_peers_max) : 0;
  for (; probe->next < end && probe->running < concurrent_probes_max; ++probe->running) {
    const std::size_t index = probe->next++;
    probe->node.async_route(
        probe->peers[index].id,
        [probe, index, started](boost::system::error_code error, const Route& route) {
          const Key reached = route.hops.empty() ? probe->node.self().id : route.hops.back().id;
          if (!error && reached == route.key)
            probe->health[index] = {"ok", net::mono_now() - started, route.hops.size()};
          else if (!error || error == errc::timed_out)
            probe->health[index].state = "unreachable";
          --probe->running;
          continue_probing(probe);
        });
  }
  if (probe->running == 0) probe->done(probe->health);
}

}  // namespace

void probe_peers(Node& node, const std::vector<PeerInfo>& peers,
                 std::function<void(const std::vector<PeerHealth>&)> done) {
  continue_probing(std::make_shared<RingProbe>(RingProbe{node, peers, std::move(done)}));
}

}  // namespace canopy::clients
