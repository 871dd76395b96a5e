// Puts each publisher's messages to one group in order at a member. It drops repeats, and holds a
// batch back while an earlier one of its stream is missing. No I/O. Not thread-safe.
#pragma once

#include <map>

#include <boost/container/small_vector.hpp>

#include "overlay/scribe/recovery/records.hpp"

namespace canopy::scribe::recovery {

class Inbox {
 public:
  class Output {
   public:
    // A batch that was held back, or else fetched.
    virtual void deliver(wire::Multicast&& message, bool was_held) = 0;
    virtual void lose(std::uint64_t count) = 0;

   protected:
    ~Output() = default;
  };

  enum class Verdict : std::uint8_t {
    next,    // it is in order, though its front may be a repeat
    early,   // an earlier one is missing
    late,    // it is from before the member's start, and has no place in the order
    repeat,  // the member has had it
    lost,    // the member may have been told of its loss
  };

  struct Hole {
    struct Held {
      wire::Multicast message;
      MonoTime since;
    };
    std::map<std::uint64_t, Held> held;  // by index
    std::uint64_t known = 0;             // the highest index that exists
    MonoTime progress_at;
    MonoTime asked_at = never;  // since then
  };

  struct Stream {
    StreamId id;
    std::uint64_t index = 0;  // everything up to it is done with
    MonoTime heard_at = {};
    std::unique_ptr<Hole> hole = {};
    bool started = false;  // otherwise it is not known yet which messages precede the join
    bool loose = false;    // its next batch is accepted whatever lies before it
    std::uint64_t start = 0;
    std::uint64_t numbered_before_join = 0;  // at least up to this index
    std::uint64_t lost_up_to = 0;
    std::uint64_t first_fetched_id = UINT64_MAX;
    std::uint64_t last_fetched_id = 0;

    bool was_fetched(const wire::MessageId& message) const noexcept {
      return first_fetched_id <= message.sequence && message.sequence <= last_fetched_id;
    }
    // The end of the first missing range.
    std::uint64_t missing_until() const;
  };

  static constexpr std::size_t streams_max = 8192;

  // `node_bytes` counts what all inboxes hold. Streams are remembered for at least `memory`.
  Inbox(std::size_t& node_bytes, Duration memory) : node_bytes_(node_bytes), memory_(memory) {}
  Inbox(const Inbox&) = delete;
  Inbox& operator=(const Inbox&) = delete;
  ~Inbox() { node_bytes_ -= held_bytes_; }

  Stream* find(const StreamId& id);
  // Finds or adds the stream, which invalidates the others. Null if there is no room.
  Stream* enter(const StreamId& id, MonoTime now, Output& output);
  std::span<Stream> streams() noexcept { return {streams_.data(), streams_.size()}; }
  bool has_holes() const noexcept { return holes_ != 0; }
  std::size_t held_bytes() const noexcept { return held_bytes_; }

  // A shortcut for the usual case: accepts the batch if it directly continues the only stream.
  bool accept_next(const wire::Multicast& message, MonoTime now) noexcept {
    if (streams_.size() != 1) return false;
    Stream& stream = streams_.front();
    if (stream.index + message.count != message.chain.index || stream.hole || stream.loose ||
        !stream.started || stream.id.sequence != message.chain.stream ||
        !same_publisher(stream.id, message.id))
      return false;
    stream.index = message.chain.index;
    stream.heard_at = now;
    return true;
  }
  static Verdict judge(const Stream& stream, const wire::Multicast& message);
  // The member is not owed the messages up to this index.
  static void start_after(Stream& stream, std::uint64_t index);
  // For a batch that is `next`. Removes its repeated front. The caller delivers the rest, and then
  // calls release().
  void accept(Stream& stream, wire::Multicast& message);
  void release(Stream& stream, MonoTime now, Output& output);
  // For a batch that is `early`.
  void hold(Stream& stream, wire::Multicast&& message, MonoTime now);
  // The stream has got at least this far.
  void expect(Stream& stream, std::uint64_t index, MonoTime now);
  // The page's ages count from `made_at`. Until the stream has started, older messages than
  // `joined_at` are passed over.
  void fill(Stream& stream, const Page& page, MonoTime made_at, MonoTime joined_at, MonoTime now,
            Output& output);
  void give_up(Stream& stream, MonoTime now, Output& output);
  // Makes the stream loose, and leaves it to the root's numbers to count what is missing.
  void loosen(Stream& stream, MonoTime now, Output& output);

  // The messages that were fetched or reported as lost, and have not come through the tree.
  std::uint64_t accounted = 0;
  void unaccount(std::uint64_t count) noexcept { accounted -= std::min(accounted, count); }
  MonoTime gap_at = MonoTime::min();     // messages up to then may have been passed over uncounted
  MonoTime loose_at = MonoTime::min();   // when a loss last could not be traced to its stream
  MonoTime calm_at = MonoTime::min();    // when a message last came while none seemed to be missing
  MonoTime warned_at = MonoTime::min();  // of a loss of unknown size
  std::uint64_t start_survey = 0;  // the number of the survey that has asked where streams start
  std::uint64_t resumed_at = 0;    // the root's latest number when a subscriber first resumed

 private:
  void advance(Stream& stream, std::uint64_t index, bool is_loss, MonoTime now, Output& output);

  std::size_t holes_ = 0;
  boost::container::small_vector<Stream, 1> streams_;  // sorted
  std::size_t& node_bytes_;
  Duration memory_;
  std::size_t held_bytes_ = 0;
};

// The index of the latest message that must come before the batch.
std::uint64_t predecessor_of(const auto& batch) noexcept {
  const wire::Chain& chain = batch.chain;
  return chain.index - std::min(chain.index, std::uint64_t{batch.count} + chain.skipped);
}

}  // namespace canopy::scribe::recovery
