// The batches that this node has published lately, for members that have missed them.
//
// Bodies are copied into blocks of their stream, so that they pin no other memory and the budget is
// exact. When it is used up, the largest streams drop their oldest blocks. No I/O. Not thread-safe.
#pragma once

#include <list>

#include "base/find.hpp"
#include "overlay/scribe/common/config.hpp"
#include "overlay/scribe/common/id_map.hpp"
#include "overlay/scribe/recovery/records.hpp"

namespace canopy::scribe::recovery {

class SendHistory {
 public:
  struct Block {
    std::shared_ptr<char[]> bytes;
    std::uint32_t capacity = 0;
    std::uint32_t used = 0;
    std::uint64_t index = 0;  // of its newest message
    MonoTime sent_at = {};    // the same
  };
  struct Range {
    std::uint64_t after = 0;
    std::uint64_t last = 0;
  };
  struct Stream {
    Block newest;  // its index and time outlast its bytes
    std::uint64_t number = 0;
    std::size_t bytes = 0;
    std::vector<Range> failed;  // sorted, and not adjacent
    std::list<Block> older;
    std::uint64_t dropped = 0;
    MonoTime dropped_sent_at = {};
    PeerRef root;  // that acknowledged last
    wire::ProofRef proof;
  };

  explicit SendHistory(const Config& config) : config_(config) {}

  // Returns the batch's place in its stream, or none if there is no room for another stream.
  // `flags` are those of KeptBatch.
  wire::Chain add(const Id& group, std::uint64_t last_id, std::uint32_t count, std::uint16_t flags,
                  std::string_view body, MonoTime now);
  // Prefetches the memory that add() will write to.
  void prefetch_end(const Id& group) const;
  // The publish of that batch has failed, so members are to skip it.
  void withdraw(const Id& group, const wire::Chain& chain, std::uint32_t count);
  // The kept batches with indexes in (after, until], up to about `bytes_max`. Leaves Page::stream
  // empty.
  static Page read(const Stream& stream, std::uint64_t after, std::uint64_t until,
                   std::size_t bytes_max, MonoTime now);
  void expire(MonoTime now);

  Stream* find(const Id& group) { return find_mapped(streams_, group); }
  const IdMap<Stream>& streams() const noexcept { return streams_; }
  std::size_t bytes() const noexcept { return block_bytes_ + streams_.size() * stream_cost; }
  // Every message that is younger than this is kept.
  Duration coverage(MonoTime now) const;
  // Counts the kept messages that are at most this old. It reads all of them.
  std::uint64_t count(Duration age_max, MonoTime now) const;

 private:
  static constexpr std::size_t stream_cost = sizeof(Stream) + 144;  // with its map entries

  void start_block(Stream& stream, std::size_t size);
  void make_room(Stream& grown);
  Stream& choose_victim(Stream& grown);
  void drop_oldest(Stream& stream);

  const Config& config_;
  IdMap<Stream> streams_;
  std::size_t block_bytes_ = 0;
  Stream* largest_ = nullptr;                   // or nearly so
  Id hand_;                                     // where the search for a large stream goes on
  MonoTime dropped_sent_at_ = MonoTime::min();  // of the newest message that is not kept
};

}  // namespace canopy::scribe::recovery
