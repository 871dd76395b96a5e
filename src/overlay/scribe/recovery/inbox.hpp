// Puts each publisher's messages to one group in order at a member. It drops repeats, and holds a
// batch back while an earlier one of its stream is missing.
//
// A stream's index never decreases. Each message that the index passes is delivered, is reported as
// lost, or is not owed, because its publish failed or came before the join.
//
// No I/O. Not thread-safe.
#pragma once

#include <map>

#include <boost/container/small_vector.hpp>

#include "overlay/scribe/recovery/records.hpp"

namespace canopy::scribe::recovery {

class Inbox {
 public:
  // Gets messages and losses in the order of their stream. It must not call back into the Inbox.
  class Output {
   public:
    // Takes a batch that was held back, or else one that was fetched.
    virtual void deliver(wire::Multicast&& message, bool was_held) = 0;
    // The count is 0 if it is unknown how many of the lost messages were owed. `end` is the last.
    virtual void lose(std::uint64_t count, const Mark& end) = 0;
    // Whether a fetched batch may be delivered. If not, the hole stays open from there on.
    virtual bool takes(const KeptBatch& /*batch*/) const { return true; }

   protected:
    ~Output() = default;
  };

  enum class Verdict : std::uint8_t {
    next,    // The batch is in order, though its first messages may be repeats.
    early,   // An earlier message is missing.
    late,    // The stream has started after the batch, which has no place in the order.
    repeat,  // The member has had the batch.
    lost,    // The member may have been told of its loss, so it must not get the batch any more.
  };

  // A stream has a hole exactly while `known` is above its index, except between accept() and
  // release(). No held batch is next in order then.
  struct Hole {
    struct Held {
      wire::Multicast message;
      MonoTime since;
    };
    std::map<std::uint64_t, Held> held;  // The keys are the batches' indexes.
    std::uint64_t known = 0;             // The highest index that is known to exist.
    // When the hole opened or the stream last advanced. Receiver times the fetch and giving up from
    // here, and moves this time to hasten or postpone them.
    MonoTime progress_at;
    MonoTime asked_at = never;  // The time of the latest fetch since the stream last advanced.
  };

  struct Stream {
    StreamId id;
    std::uint64_t index = 0;  // Every message up to this one is done with.
    MonoTime heard_at = {};
    std::unique_ptr<Hole> hole = {};
    // Every message after `index` is owed. Until then, the next ones may be older than the join, so
    // their absence is not counted as a loss.
    bool started = false;
    // The latest index that was passed over as not owed.
    std::uint64_t start = 0;
    // The index of the latest message that was reported as lost.
    std::uint64_t lost_up_to = 0;
    // Returns the last index of the first missing range. The stream must have a hole.
    std::uint64_t missing_until() const;
  };

  static constexpr std::size_t streams_max = 8192;

  // `node_bytes` counts what all inboxes hold. Streams are remembered for at least `memory`.
  Inbox(std::size_t& node_bytes, Duration memory) : node_bytes_(node_bytes), memory_(memory) {}
  Inbox(const Inbox&) = delete;
  Inbox& operator=(const Inbox&) = delete;
  ~Inbox() { node_bytes_ -= held_bytes_; }

  Stream* find(const StreamId& id);
  // Finds or adds the stream. Adding one invalidates pointers to the others. Returns null if there
  // is no room.
  Stream* enter(const StreamId& id, MonoTime now, Output& output);
  std::span<Stream> streams() noexcept { return {streams_.data(), streams_.size()}; }
  bool has_holes() const noexcept { return holes_ != 0; }
  std::size_t held_bytes() const noexcept { return held_bytes_; }

  // Accepts the batch if it directly continues the only stream. This shortcut for the usual case
  // has the same effect as judge(), accept() and release().
  bool accept_next(const wire::Multicast& message, MonoTime now) noexcept {
    if (streams_.size() != 1) return false;
    Stream& stream = streams_.front();
    if (stream.index + message.count != message.chain.index || stream.hole || !stream.started ||
        stream.id.sequence != message.chain.stream || !same_publisher(stream.id, message.id))
      return false;
    stream.index = message.chain.index;
    stream.heard_at = now;
    return true;
  }
  static Verdict judge(const Stream& stream, const wire::Multicast& message);
  // The member is not owed the messages up to this index. The stream must not have started.
  void pass_over(Stream& stream, std::uint64_t index, MonoTime now, Output& output);
  // Accepts a batch that is `next`, and removes any repeats from its front. The caller must deliver
  // the rest, and then call release().
  static void accept(Stream& stream, wire::Multicast& message);
  // Delivers the held batches that are in order now, and closes the hole if nothing is missing.
  void release(Stream& stream, MonoTime now, Output& output);
  // Keeps a batch that is `early`.
  void hold(Stream& stream, wire::Multicast&& message, MonoTime now);
  // Notes that the stream has got at least this far, which opens a hole if the member has not.
  void expect(Stream& stream, std::uint64_t index, MonoTime now);
  // Delivers what the page has of the hole, and reports what the publisher has dropped. The page's
  // ages count from `made_at`. Until the stream has started, messages from before `joined_at` are
  // passed over.
  void fill(Stream& stream, const Page& page, MonoTime made_at, MonoTime joined_at, MonoTime now,
            Output& output);
  // Closes the hole: delivers the held batches, and reports the missing messages in their places.
  void give_up(Stream& stream, MonoTime now, Output& output);
  // When a congested link last dropped messages for this member.
  MonoTime congested_at = MonoTime::min();
  // When the member was last told that it may have lost messages which no stream shows.
  MonoTime warned_at = MonoTime::min();

 private:
  enum class Skipped : std::uint8_t { lost, not_owed };
  void advance(Stream& stream, std::uint64_t index, Skipped skipped, MonoTime now, Output& output);

  std::size_t holes_ = 0;                              // The number of streams with a hole.
  boost::container::small_vector<Stream, 1> streams_;  // They are sorted by id.
  std::size_t& node_bytes_;
  Duration memory_;
  std::size_t held_bytes_ = 0;
};

// Returns the index of the latest message that must come before the batch, or 0 if there is none.
// That leaves out the failed publishes just before it.
std::uint64_t predecessor_of(const auto& batch) noexcept {
  const wire::Chain& chain = batch.chain;
  return chain.index - std::min(chain.index, std::uint64_t{batch.count} + chain.skipped);
}

}  // namespace canopy::scribe::recovery
