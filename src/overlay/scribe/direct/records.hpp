// The contents of a wire::DirectData. Its header is a series of records (base/codec/archive.hpp),
// and its body has the bodies of the Batch records in their order.
#pragma once

#include "base/codec/archive.hpp"
#include "overlay/scribe/recovery/records.hpp"
#include "overlay/wire/batch.hpp"
#include "overlay/wire/direct_messages.hpp"

namespace canopy::scribe::direct {

// This tag selects the fields() functions below for the archive.
struct Lists;

// --- From a publisher ---

// Consecutive messages of one path.
struct Batch {
  // These two flags are as in wire::Multicast.
  static constexpr std::uint32_t in_filters = 1;
  static constexpr std::uint32_t in_routes = 2;
  static constexpr std::uint32_t unhurried = 4;            // Nobody waits for the receipt.
  static constexpr std::uint32_t ignores_subscribers = 8;  // This is as in wire::GroupState.
  static constexpr std::uint32_t skips = 16;  // The member is not to wait for earlier batches.
  // Some of those were left out for want of room. Others that are missing can be recovered.
  static constexpr std::uint32_t after_congestion = 32;

  std::uint32_t serial = 0;   // This identifies the path among those of its publisher.
  std::uint64_t index = 0;    // This counts the path's batches from 0.
  std::uint64_t last_id = 0;  // The sequence of the last message's id.
  std::uint32_t count = 1;
  std::uint32_t flags = 0;
  std::size_t size = 0;
  wire::Chain chain = {};

  friend bool operator==(const Batch&, const Batch&) = default;
};

// The member is to get the batches from `first` on, and has been sent those before `end`.
struct Sync {
  std::uint32_t serial = 0;
  std::uint64_t first = 0;
  std::uint64_t end = 0;
  recovery::Mark before = {};  // The stream had got this far before `first`.
  std::uint32_t probe = 0;     // If this is set, a member that lacks one of the batches returns it.
  bool closed = false;         // No batch follows.
};

// Ranges of serials, each given by its first one and its length.
using Serials = std::vector<std::pair<std::uint32_t, std::uint32_t>>;

// The paths in which the receiver takes part.
struct Beat {
  Serials as_root = {};
  Serials as_member = {};
};

// --- To a publisher ---

struct Receipt {
  std::uint32_t serial = 0;
  std::uint64_t next = 0;          // The member needs no batch before this index.
  bool full = false;               // Its subscribers ask for a pause.
  std::uint32_t failed_probe = 0;  // The Sync::probe that found a batch missing, or 0.
};

// Answers a Beat with the paths that the sender does not know in that role.
struct Echo {
  Beat unknown = {};
};

void fields(auto& codec, Batch& r) {
  codec(r.serial, r.index, r.last_id, r.count, r.flags, r.size);
  codec(r.chain.stream, r.chain.index, r.chain.skipped);
}
void fields(auto& codec, Sync& r) {
  codec(r.serial, r.first, r.end, r.probe, r.closed, r.before.stream.sequence, r.before.index,
        r.before.age_ms);
}
void fields(auto& codec, Beat& r) { codec(r.as_root, r.as_member); }
void fields(auto& codec, Receipt& r) { codec(r.serial, r.next, r.full, r.failed_probe); }
void fields(auto& codec, Echo& r) { codec(r.unknown); }

using Record = std::variant<Batch, Sync, Beat, Receipt, Echo>;

// This limit keeps a Beat within a frame's header.
inline constexpr std::size_t serials_per_beat_max = 8192;

inline void add_serial(Serials& serials, std::uint32_t serial) {
  if (serials.empty() || serials.back().first + serials.back().second != serial)
    serials.emplace_back(serial, 0);
  ++serials.back().second;
}

void for_each_serial(const Serials& serials, const auto& visit) {
  std::size_t left = serials_per_beat_max;
  for (const auto& [first, count] : serials)
    for (std::uint32_t offset = 0; offset < count && left != 0; ++offset, --left)
      visit(first + offset);
}

// Encodes consecutive records into one slab. Most members get the same record.
class BatchEncoder {
 public:
  // The reference is valid until the next call. A copy of the Buffer stays valid.
  const Buffer& encode(const Batch& batch) {
    if (batch == latest_) return encoded_;
    latest_ = batch;
    packer_.out.clear();
    packer_(Record(batch));
    const std::string_view bytes = packer_.out.view();
    if (bytes.size() > left_) {
      slab_ = std::make_shared_for_overwrite<char[]>(slab_bytes);
      left_ = slab_bytes;
    }
    left_ -= bytes.size();  // The slab is filled from its end.
    wire::copy_bytes(bytes, slab_.get() + left_);
    encoded_ = Buffer(slab_, left_, bytes.size());
    return encoded_;
  }

 private:
  static constexpr std::size_t slab_bytes = 960;
  queue::Packer<Lists> packer_;
  std::shared_ptr<char[]> slab_;
  std::size_t left_ = 0;
  Batch latest_;
  Buffer encoded_;
};

// Collects records for one wire::DirectData. It is empty again after finish().
class RecordWriter {
 public:
  std::size_t size() const noexcept { return header_.out.size() + body_.size(); }

  void add(const Record& record, std::string_view body = {}) {
    header_(record);
    body_.append(body);
  }

  void add_encoded(std::string_view record, std::string_view body) {
    header_.out.raw(record);
    body_.append(body);
  }

  wire::DirectData finish() {
    wire::DirectData data{Buffer::copy_of(header_.out.take()), Buffer::copy_of(body_)};
    body_.clear();
    return data;
  }

 private:
  queue::Packer<Lists> header_;
  std::string body_;
};

// Calls `visit(record, body)` for each record up to the first malformed one. Returns whether there
// was none.
bool for_each_record(const wire::DirectData& data, const auto& visit) {
  queue::Unpacker<Lists> header(data.header);
  std::size_t offset = 0;
  for (Record record; !header.finished();) {
    header(record);
    if (!header.ok()) return false;
    Buffer body;
    if (const auto* batch = std::get_if<Batch>(&record)) {
      if (batch->size > data.body.size() - offset) return false;
      body = data.body.slice(offset, batch->size);
      offset += batch->size;
      if (batch->count == 0 || batch->count > wire::batch_count_max ||
          batch->last_id < batch->count || !wire::is_batch(body.view(), batch->count))
        return false;
    }
    visit(record, std::move(body));
  }
  return true;
}

}  // namespace canopy::scribe::direct
