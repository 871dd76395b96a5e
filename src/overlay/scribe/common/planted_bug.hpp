// Bugs planted on purpose, to test that the simulator's checkers find them.
//
// A program of the tests (tests/sim/planted) is built with CANOPY_PLANTED_BUGS
// defined and chooses one of the values below; everything else is built without, and
// the branches vanish.
#pragma once

namespace canopy::scribe {

enum class PlantedBug {
  none = 0,
  leave_not_pruned = 1,   // a forwarder stays when its last child has left
  gap_not_told = 2,       // a member of an ordered group is not told what it misses
  lost_forgotten = 3,     // a lost child is not missing in tracked multicasts
  word_not_repeated = 4,  // a word of members that got lost stays lost
  last_not_fetched = 5,   // a new root does not ask its children for a later message
  right_not_checked = 6,  // access lists keep nobody out
  anycast_retaken = 7,    // a member does not know what it has taken
  moves_forgotten = 8,    // numbers of members are complete while some are on the move
  drop_not_told = 9,     // a subscription's queue does not report the part of a batch that it drops
  refusal_ignored = 10,  // a log reader moves past what a full queue has refused
  share_not_queued =
      11,  // a queue member confirms messages that another has handed back, and drops them
  route_not_drained = 13,     // messages leave for the tree while earlier ones are on a route
  frame_overtakes = 14,       // a carried frame goes ahead of the one that waits before it
  copies_not_passed_on = 15,  // only roots send states to other peers
  transients_counted = 16,    // transient peers count towards the copies of a state
  hole_ignored = 20,          // a member takes a batch although the one before it is missing
  tail_not_fetched = 21,      // a member ignores how far the root says that a stream has got
  welcome_ignored = 23,       // a member does not fetch what a direct path has sent without it
  stamp_ignored = 30,         // a pattern gets the restricted messages that share its tree
};

#ifdef CANOPY_PLANTED_BUGS
extern const PlantedBug planted_bug;
#else
inline constexpr PlantedBug planted_bug = PlantedBug::none;
#endif

}  // namespace canopy::scribe
