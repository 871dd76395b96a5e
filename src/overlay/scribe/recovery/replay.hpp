// The messages of one group that this node's resuming subscribers have yet to get.
//
// It has the fetched pages, and the live batches that came meanwhile. All of the subscribers read
// from it (resumption.hpp), so a message is fetched and held once for any number of them. Whatever
// it drops can be fetched again. No I/O. Not thread-safe.
#pragma once

#include <map>

#include "base/fifo.hpp"
#include "overlay/scribe/recovery/records.hpp"

namespace canopy::scribe::recovery {

class Replay {
 public:
  // A range of a stream's indexes. It begins after `after`, and ends with its key in Stream::parts.
  struct Part {
    enum class Kind : std::uint8_t {
      batch,   // `message` ends the range. Any indexes before it are failed publishes.
      failed,  // The range has only failed publishes, which nobody is owed.
      lost,    // The messages cannot be fetched, or must not be replayed.
    };
    Kind kind = Kind::batch;
    std::uint64_t after = 0;
    MonoTime sent_at = {};  // The time of its last message.
    wire::Multicast message = {};
  };

  struct Stream {
    std::uint64_t hash = 0;  // The stream's name in a cursor.
    std::uint64_t end = 0;   // The highest index that is known to exist.
    MonoTime end_sent_at = MonoTime::min();
    std::map<std::uint64_t, Part> parts;
    // The lowest index whose successor a reader has missed since the last take_fetches(). Readers
    // set it on each attempt, so nothing is fetched for one that has gone.
    std::optional<std::uint64_t> wanted_after;
    // Where the fetch begins that has no answer yet. The two times below belong to it.
    std::optional<std::uint64_t> asked_after;
    MonoTime first_asked_at = never;
    MonoTime asked_at = never;
  };

  // `node_bytes` counts what all replays hold.
  explicit Replay(std::size_t& node_bytes) : node_bytes_(node_bytes) {}
  Replay(const Replay&) = delete;
  Replay& operator=(const Replay&) = delete;
  ~Replay() { node_bytes_ -= bytes_; }

  std::map<StreamId, Stream>& streams() noexcept { return streams_; }

  // Notes that the stream has got at least this far. Pages count only for streams that are known.
  void note_end(const StreamId& stream, std::uint64_t index, MonoTime sent_at);
  void add(const wire::Multicast& live, MonoTime now);
  // The page's ages count from `made_at`.
  void add(const Page& page, MonoTime made_at, MonoTime now);

  // Returns the fetches that are due for what readers want. A range counts as lost once it has been
  // asked for in vain for `patience`.
  std::vector<Fetch> take_fetches(const Id& group, MonoTime now, Duration retry, Duration patience);
  // Drops the parts that were added before `oldest`, and further ones while all replays together
  // have more than `bytes_max`.
  void trim(MonoTime oldest, std::size_t bytes_max);

 private:
  struct Added {
    StreamId stream;
    std::uint64_t key = 0;
    MonoTime at;
  };

  void put(const StreamId& stream, std::uint64_t last, Part part, MonoTime now);
  void put_where_absent(const StreamId& stream, std::uint64_t last, Part part, MonoTime now);
  void erase(Stream& stream, std::uint64_t key);

  std::map<StreamId, Stream> streams_;
  Fifo<Added> added_;  // It has the order in which trim() drops parts, and may name replaced ones.
  std::size_t& node_bytes_;
  std::size_t bytes_ = 0;
};

}  // namespace canopy::scribe::recovery
