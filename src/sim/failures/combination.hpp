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
  nats,
  pattern,
  queue,
  responder,
  last,    // joins after the event, and asks for the last message
  bridge,  // resumes on another peer when its own has gone
};

enum class Event : std::uint8_t {
  stop,
  kill,
  new_root,
  rolling_restart,
  pause,  // this and the following ones are outages
  cut,
  stall,        // a cut whose frames arrive afterwards, as with TCP
  split,        // the peer is cut off together with two others
  blackout,     // every peer is cut off from every other
  ends_in_cut,  // the stream ends during a cut
  all_in_cut,   // it also begins during the cut
};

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
  // is a NATS client if the first is native, and the other way round.
  bool variant = false;

  bool is_outage() const { return event >= Event::pause; }
  bool begins_in_outage() const { return event == Event::all_in_cut; }
  bool ends_in_outage() const { return event >= Event::ends_in_cut; }
  bool hits_several() const { return event == Event::split || event == Event::blackout; }
  bool hits_root() const {
    return target == Target::root || event == Event::blackout ||
           (variant && (target == Target::publisher || target == Target::subscriber));
  }
  bool shares_work() const {
    return subscriber == Subscriber::queue || subscriber == Subscriber::responder;
  }

  // Such as "plain/2/busy/pause-5/root/a".
  std::string name() const;
};

const char* name_of(Subscriber subscriber);
const char* name_of(Event event);
const char* name_of(Target target);

std::vector<Combination> all_combinations();

}  // namespace canopy::sim::failures
