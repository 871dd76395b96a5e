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
  // A range of a stream's indexes. It ends with its key in Stream::parts.
  struct Part {
    enum class Kind : std::uint8_t {
      batch,   // which ends the range; the rest are failed publishes
      failed,  // publishes, which nobody gets
      lost,
    };
    Kind kind = Kind::batch;
    std::uint64_t after = 0;
    MonoTime sent_at = {};  // of its last message
    wire::Multicast message = {};
  };

  struct Stream {
    std::uint64_t hash = 0;
    std::uint64_t end = 0;  // the highest index that is known to exist
    MonoTime end_sent_at = MonoTime::min();
    std::map<std::uint64_t, Part> parts;
    // The lowest index whose successor a reader has missed since the last take_fetches().
    std::optional<std::uint64_t> wanted_after;
    // The fetch that has no answer yet.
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

  void note_end(const StreamId& stream, std::uint64_t index, MonoTime sent_at);
  void add(const wire::Multicast& live, MonoTime now);
  // The page's ages count from `made_at`.
  void add(const Page& page, MonoTime made_at, MonoTime now);

  // The fetches that are due for what readers want. A range counts as lost once it has been asked
  // for in vain for `patience`.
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
  void fill_gaps(const StreamId& stream, std::uint64_t last, Part part, MonoTime now);
  void erase(Stream& stream, std::uint64_t key);

  std::map<StreamId, Stream> streams_;
  Fifo<Added> added_;
  std::size_t& node_bytes_;
  std::size_t bytes_ = 0;
};

}  // namespace canopy::scribe::recovery
