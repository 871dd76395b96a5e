// Tracks how far one subscriber has read a log, when it must fetch from the gateway, and whether
// the log has gone back. No I/O. The owner calls tick() once a second, and has one fetch at a time.
//
// While multicasts arrive without a hole, the log is ahead only by those that are still on their
// way. Fetching them would send each message twice, so the subscriber neither polls nor fetches.
#pragma once

#include <algorithm>
#include <cstdint>

#include "overlay/durable/epochs.hpp"

namespace canopy::durable {

class ReadProgress {
 public:
  // Starts at `next` in the log that `head` describes.
  ReadProgress(const Head& head, std::uint64_t next);

  std::uint64_t next() const { return next_; }
  void advance_to(std::uint64_t next) { next_ = next; }
  const Head& head() const { return head_; }

  // Whether a multicast that starts here belongs to the known history, and leaves no hole.
  bool continues(const StreamPosition& first) const;
  // A multicast that ends at `last` has been delivered or was a repeat (`used`), or was dropped.
  void on_multicast(const StreamPosition& last, bool used);
  // The multicasts before this one will not come.
  void on_hole_before(const StreamPosition& first);
  void tick();
  // Asks for one fetch, whatever the multicasts show.
  void poll() { request_fetch(FetchRequest::ordinary); }

  // The last position that is known to be in the log and is not expected as a multicast.
  std::uint64_t last_wanted() const;
  // Returns true if the owner must now fetch from next().
  bool begin_fetch();
  // Whether that fetch only checks an idle log, and should be small. If a stream has just begun,
  // its multicasts get until the next tick. Otherwise every subscriber would fetch it as well.
  bool is_checking() const { return checking_; }
  // Takes the head of a fetch's answer, and returns how many known messages the log has lost. If
  // there are any, next() is within the surviving history, and the answer's messages do not apply.
  std::uint64_t on_fetched(const Head& head, bool has_messages);

 private:
  // A reason to fetch although no message is known to be missing. A later value overrides an
  // earlier one, and begin_fetch() clears it.
  enum class FetchRequest : std::uint8_t {
    none,
    idle_check,  // A tick has passed without a usable multicast. The fetch may be small.
    ordinary,    // poll() has asked for an ordinary fetch.
  };

  void request_fetch(FetchRequest request) { request_ = std::max(request_, request); }
  std::uint64_t known_length() const { return std::max(known_.sequence, next_ - 1); }

  Head head_;
  std::uint64_t next_;
  StreamPosition known_;               // The latest message that is known to have been stored.
  std::uint64_t length_at_fetch_ = 0;  // The known_length() when the latest fetch began.
  // The last positions of the multicasts that were dropped since that fetch began, and before it.
  std::uint64_t dropped_ = 0;
  std::uint64_t dropped_earlier_ = 0;
  FetchRequest request_ = FetchRequest::none;
  bool live_ = false;      // Multicasts are expected to bring the rest of the log.
  bool heard_ = false;     // A multicast has been used since the last tick.
  bool stalled_ = false;   // The last fetch brought nothing, so repeating it would not help.
  bool checking_ = false;  // See is_checking().
};

}  // namespace canopy::durable
