// Whole peers publish to many names at a steady pace, over links of limited rate. It is the paced
// rows of `scripts/bench names` in virtual time.
#pragma once

#include <cstdint>
#include <functional>

#include "base/time.hpp"
#include "sim/engine/progress.hpp"

namespace canopy::sim {

class PeerCluster;

struct NamesOptions {
  std::uint64_t seed = 1;
  std::uint32_t peers = 12;
  std::uint32_t names = 200;
  std::uint32_t publishers = 1;   // the first peers; the names belong to them in turn
  std::uint32_t subscribers = 0;  // of each name; 0 means all but its publisher
  double rate_mbit = 10;
  double load = 0.6;  // of one link, from all publishers together
  std::uint32_t seconds = 16;
  std::uint32_t message_bytes = 2000;
  bool zipf = false;
  bool shared = false;  // each message has a random publisher
  bool routes = false;  // subscribers are NATS clients, and a publisher is one sender
  bool ordered = false;
  std::function<void(PeerCluster&, std::uint32_t second)> each_second = {};  // for faults
};

struct NamesResult {
  // These three leave out the first 6 s.
  double share = 0;  // the load, times the part of its messages that the slowest peer got
  Duration p99{};    // from when a message was due
  double busiest_uplink = 0;
  std::uint64_t lost = 0;       // deliveries to subscribers that have lasted
  std::uint64_t reordered = 0;  // or repeated
};

// Chooses the names, their rates, the publishers, and at least a third of the peers for each name.
NamesOptions draw_mix(NamesOptions options);

NamesResult run_names(const NamesOptions& options, const Progress& progress = {});

}  // namespace canopy::sim
