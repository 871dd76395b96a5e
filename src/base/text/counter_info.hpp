// The declaration of a counter. `canopy status --counters`, /metrics, `canopy doctor` and the
// reference are all derived from it. Every name is a promised metric, so add a counter only if an
// operator would act on it.
//
// A layer with a struct of counters declares them in a list, which also defines the fields:
//
//   #define CANOPY_RING_COUNTERS(COUNTER) COUNTER(evictions, {"ring.evictions", "Dead peers."})
//
// Any other value is declared where it is reported: `add(peers.size(), {"node.peers", ...})`.
#pragma once

#include <cstdint>
#include <functional>

namespace canopy {

// How to interpret a counter. The default is a total whose rise is normal.
struct CounterKind {
  const char* gauge_name = nullptr;
  const char* check = nullptr;  // the check of `canopy doctor` that warns of a rise
  const char* event = nullptr;  // what has happened
  const char* remedy = nullptr;
};

// A value that can fall. Its metric has this name, whereas the total "a.b" becomes "a_b_total".
constexpr CounterKind as_gauge(const char* name) { return {name}; }

// A total of lost messages, or of work that a limit has refused or degraded. It must not rise in
// routine events, such as a restart.
constexpr CounterKind warns(const char* check, const char* event, const char* remedy) {
  return {nullptr, check, event, remedy};
}

// All texts are literals.
struct CounterInfo {
  const char* name = nullptr;
  const char* help = nullptr;
  CounterKind kind = {};
};

using CounterSink = std::function<void(std::uint64_t value, const CounterInfo& info)>;

// Advice that several counters share.
namespace remedies {
inline constexpr const char* path =
    "Look for failed or lagging peers in the log. Use a durable group for messages that must not "
    "be lost.";
inline constexpr const char* files = "Raise the limit on open files.";
inline constexpr const char* links =
    "Let programs connect to daemons as clients, so that fewer peers use one group.";
inline constexpr const char* load = "Check the network, and the load of the other peers.";
inline constexpr const char* rate =
    "Slow the publisher down, or raise --limit-publish-messages and --limit-publish-bytes.";
inline constexpr const char* waiting =
    "Check the speed of the storage, add gateways, or raise --limit-requests-waiting.";
}  // namespace remedies

}  // namespace canopy

#define CANOPY_COUNTER_FIELD(field, ...) std::uint64_t field = 0;
// Passes the fields of `counters` to `sink`.
#define CANOPY_REPORT_COUNTERS(LIST, counters, sink) \
  [](const auto& from, const CounterSink& to) { LIST(CANOPY_REPORT_COUNTER) }(counters, sink)
#define CANOPY_REPORT_COUNTER(field, ...) to(from.field, __VA_ARGS__);
