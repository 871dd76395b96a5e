#include "sim/failures/combination.hpp"

#include <array>

#include <fmt/format.h>

namespace canopy::sim::failures {
namespace {

using namespace std::chrono_literals;

constexpr std::array subscriber_names{"plain", "ordered",   "durable", "nats",  "pattern",
                                      "queue", "responder", "last",    "bridge"};
constexpr std::array event_names{"stop",     "kill",        "new-root",  "rolling-restart",
                                 "pause",    "cut",         "stall",     "split",
                                 "blackout", "ends-in-cut", "all-in-cut"};
constexpr std::array target_names{"publisher", "subscriber",       "root",
                                  "forwarder", "other-subscriber", "bystander"};

std::vector<Combination> all_events() {
  std::vector<Combination> all;
  for (std::size_t index = 0; index < target_names.size(); ++index) {
    const auto target = static_cast<Target>(index);
    const auto add = [&](Event event, std::initializer_list<Duration> lengths) {
      for (const Duration length : lengths)
        all.push_back({.event = event, .length = length, .target = target});
    };
    for (const Event event : {Event::stop, Event::kill}) add(event, {5s, 0s});
    for (const Event event : {Event::pause, Event::cut}) add(event, {2s, 5s, 20s, 0s});
    if (target == Target::other_subscriber || target == Target::bystander) continue;
    add(Event::stall, {2s, 8s, 20s});
    add(Event::split, {8s, 20s, 60s});
    add(Event::blackout, {8s, 20s});  // the target only chooses the layout
    add(Event::ends_in_cut, {3s, 20s});
    add(Event::all_in_cut, {8s, 20s, 60s});
  }
  all.push_back({.event = Event::new_root, .target = Target::root});
  // A rolling restart leaves out the clients' peers, or includes them.
  for (const Target target : {Target::root, Target::subscriber})
    all.push_back({.event = Event::rolling_restart, .length = 1s, .target = target});
  return all;
}

}  // namespace

const char* name_of(Subscriber subscriber) {
  return subscriber_names.at(static_cast<std::size_t>(subscriber));
}
const char* name_of(Event event) { return event_names.at(static_cast<std::size_t>(event)); }
const char* name_of(Target target) { return target_names.at(static_cast<std::size_t>(target)); }

std::string Combination::name() const {
  return fmt::format("{}/{}/{}/{}{}/{}/{}", name_of(subscriber), publishers,
                     busy ? "busy" : "quiet", name_of(event),
                     length == Duration::zero() ? "" : fmt::format("-{}", length / 1s),
                     name_of(target), variant ? 'b' : 'a');
}

std::vector<Combination> all_combinations() {
  std::vector<Combination> all;
  for (std::size_t subscriber = 0; subscriber < subscriber_names.size(); ++subscriber) {
    for (Combination one : all_events()) {
      one.subscriber = static_cast<Subscriber>(subscriber);
      if (one.subscriber == Subscriber::last && one.event > Event::stall) continue;
      for (unsigned choice = 0; choice < 8; ++choice) {
        one.publishers = 1 + choice / 4;
        one.busy = (choice & 2) != 0;
        one.variant = (choice & 1) != 0;
        all.push_back(one);
      }
    }
  }
  return all;
}

}  // namespace canopy::sim::failures
