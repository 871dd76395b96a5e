// The batches that this node has published lately, for members that have missed them.
//
// Each group has one stream, whose indexes have no gaps. Every index above `Stream::dropped`
// belongs to a kept batch, which may be marked as failed.
//
// Bodies are copied into blocks of their stream, so that they pin no other memory and the budget is
// exact. When it is used up, the largest streams drop their oldest blocks. No I/O. Not thread-safe.
#pragma once

#include <functional>
#include <list>

#include "base/find.hpp"
#include "overlay/scribe/common/config.hpp"
#include "overlay/scribe/common/id_map.hpp"
#include "overlay/scribe/recovery/records.hpp"

namespace canopy::scribe::recovery {

class SendHistory {
 public:
  // Consecutive batches, each as a header and a body. Pages share the bytes, so they never change
  // once they are written.
  struct Block {
    std::shared_ptr<char[]> bytes;
    std::uint32_t capacity = 0;
    std::uint32_t used = 0;
    // The index and the time of the newest message.
    std::uint64_t index = 0;
    MonoTime sent_at = {};
  };
  // The indexes in (after, last].
  struct Range {
    std::uint64_t after = 0;
    std::uint64_t last = 0;
  };
  struct Stream {
    // Its index and time are the stream's, so they remain when its bytes are dropped.
    Block newest;
    std::uint64_t number = 0;   // This is wire::Chain::stream.
    std::size_t bytes = 0;      // The cost of all of its blocks.
    std::vector<Range> failed;  // The failed publishes. The ranges are sorted and not adjacent.
    std::list<Block> older;     // The oldest block comes first.
    std::uint64_t dropped = 0;  // Messages up to this index are no longer available.
    MonoTime dropped_sent_at = {};
    PeerRef root;          // The root that was last known to have the latest batch.
    wire::ProofRef proof;  // It shows a root this node's right to publish.
  };

  explicit SendHistory(const Config& config) : config_(config) {}

  // Keeps the batch, and returns its place in its stream. If there is no room for another stream,
  // an earlier one ends. `flags` are those of KeptBatch.
  wire::Chain add(const Id& group, std::uint64_t last_id, std::uint32_t count, std::uint16_t flags,
                  std::string_view body, MonoTime now);
  // Prefetches the memory that add() will write to.
  void prefetch_end(const Id& group) const;
  // The publish of that batch has failed, so members are to skip it.
  void withdraw(const Id& group, const wire::Chain& chain, std::uint32_t count);
  // Returns the kept batches that have messages in (after, until], up to about `bytes_max` but at
  // least one. It leaves Page::stream empty.
  static Page read(const Stream& stream, std::uint64_t after, std::uint64_t until,
                   std::size_t bytes_max, MonoTime now);
  // Drops old blocks, and ends the streams that have had no message for the retention time. A
  // stream with a pending publish goes on, because a new one could overtake that publish.
  void expire(MonoTime now, const std::function<bool(const Id&)>& has_pending);

  Stream* find(const Id& group) { return find_mapped(streams_, group); }
  const IdMap<Stream>& streams() const noexcept { return streams_; }
  std::size_t bytes() const noexcept { return block_bytes_ + streams_.size() * stream_cost; }
  // Every message that is younger than this is kept.
  Duration coverage(MonoTime now) const;
  // Counts the kept messages that are at most this old. It reads all of them.
  std::uint64_t count(Duration age_max, MonoTime now) const;

 private:
  // This includes the stream's entries in the map.
  static constexpr std::size_t stream_cost = sizeof(Stream) + 144;

  void end_any_stream();
  void start_block(Stream& stream, std::size_t size);
  void make_room(Stream& grown);
  Stream& choose_victim(Stream& grown);
  void drop_oldest(Stream& stream);

  const Config& config_;
  IdMap<Stream> streams_;
  std::size_t block_bytes_ = 0;
  Stream* largest_ = nullptr;  // This is the largest stream, or nearly so.
  Id hand_;                    // The search for a large stream goes on after this group.
  MonoTime dropped_sent_at_ = MonoTime::min();  // The time of the newest message that is not kept.
};

}  // namespace canopy::scribe::recovery
