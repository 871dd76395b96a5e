// The combinations of one subscriber, one event and the peer that it hits, which
// `canopy-sim failures` goes through. Plain values.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/time.hpp"

namespace canopy::sim::failures {

enum class Subscriber : std::uint8_t {
  plain,
  ordered,
  durable,
  no_positions,
  pattern,
  queue,
  responder,
  last,    // joins after the event, and asks for the last message
  bridge,  // resumes on another peer when its own has gone
};

enum class Event : std::uint8_t { stop, kill, pause, cut, new_root, rolling_restart };

enum class Target : std::uint8_t {
  publisher,
  subscriber,
  root,
  forwarder,
  other_subscriber,
  bystander,
};

struct Combination {
  Subscriber subscriber = Subscriber::plain;
  unsigned publishers = 1;
  bool busy = false;
  Event event = Event::stop;
  Duration length = {};  // until the peer returns; zero if it does not
  Target target = Target::root;
  // The second layout of each target. The publisher's or the subscriber's peer is also the root,
  // and the bystander is the root of the interest table. A root that is hit has only one
  // subscriber, unless it is the publisher's peer. For the other targets, the other subscriber
  // makes the opposite choice about positions.
  bool variant = false;

  // Such as "plain/2/busy/pause-5/root/a".
  std::string name() const;
};

const char* name_of(Subscriber subscriber);
const char* name_of(Event event);
const char* name_of(Target target);

std::vector<Combination> all_combinations();

}  // namespace canopy::sim::failures
