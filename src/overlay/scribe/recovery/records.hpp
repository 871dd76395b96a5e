// The records that the parts of recovery exchange. One of them, encoded by base/codec/archive.hpp,
// is the body of each wire::RecoveryData.
//
// Peers share no clock, so times travel as ages. An age leaves out the time in transit, and an
// event therefore seems later to the receiver than it was.
#pragma once

#include <algorithm>
#include <optional>
#include <variant>

#include "base/time.hpp"
#include "overlay/scribe/common/config.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::scribe::recovery {

// One publisher's messages to one group form a stream, which is named by the id of its first
// message. An index counts the messages of a stream from 1, and a batch has the index of its last.
using StreamId = wire::MessageId;

StreamId stream_of(const auto& message) noexcept {
  return {message.id.publisher, message.id.incarnation, message.chain.stream};
}

// Returns the stream's name in a subscriber's cursor. It is never a reserved value of CursorMark.
std::uint64_t hash_of(const StreamId& stream) noexcept;

inline std::uint32_t age_of(MonoTime time, MonoTime now) noexcept {
  const auto age = std::chrono::floor<std::chrono::milliseconds>(now - time).count();
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(age, 0, UINT32_MAX));
}
inline MonoTime time_of(std::uint32_t age_ms, MonoTime now) noexcept {
  return now - std::chrono::milliseconds(age_ms);
}

// Says that a stream has got as far as `index`, whose message is `age_ms` old.
struct Mark {
  StreamId stream = {};
  std::uint64_t index = 0;
  std::uint32_t age_ms = 0;
};

// A batch as its publisher keeps it.
struct KeptBatch {
  // The bits of `flags`. The first two are as in wire::Multicast.
  static constexpr std::uint16_t in_filters = 1;
  static constexpr std::uint16_t in_routes = 2;
  static constexpr std::uint16_t unconfirmed = 4;  // No root was asked to acknowledge the batch.

  std::uint64_t index = 0;
  std::uint64_t last_id = 0;  // The sequence in the id of its last message.
  std::uint32_t count = 0;
  std::uint16_t flags = 0;
  std::uint32_t age_ms = 0;
  Buffer body = {};
  // The position of its last message in an ordered group or a log, if the publisher knows it.
  wire::Position position = {};
};

wire::Multicast multicast_from(const StreamId& stream, const KeptBatch& batch);
// Returns a body that may be kept for long. A small one is copied, because it would pin the whole
// block that it was read into.
Buffer unpinned(const Buffer& body);

// How long a root lists a stream after its last message.
inline Duration ledger_lifetime(const Config& config) { return 2 * config.retention; }

// --- Messages: from a member up the tree to the publisher, and back ---

// Asks for the messages of a stream with indexes in (after, until].
struct Fetch {
  Id group = {};
  StreamId stream = {};
  std::uint64_t after = 0;
  std::uint64_t until = 0;
  bool repeated = false;   // The asker has asked for this range before.
  bool from_root = false;  // The fetch is on its last leg, from the root to the publisher.
};

// Answers a fetch, and accounts for every index in (after, end]. Those up to `dropped` are lost.
// Any later ones that are not among the batches belong to publishes that failed, which nobody is
// owed.
struct Page {
  StreamId stream = {};
  std::uint64_t after = 0;
  std::uint64_t dropped = 0;
  std::uint64_t end = 0;
  std::uint32_t dropped_age_ms = 0;     // The age of the newest dropped message.
  std::vector<KeptBatch> batches = {};  // Their indexes rise, and lie in (after, end].
  // Batches of at least this age were published under another access list, or to a
  // deleted group. Only those who were members then may have them.
  std::optional<std::uint32_t> sealed_age_ms = {};

  static Page all_lost(const Fetch& fetch) {
    return {fetch.stream, fetch.after, fetch.until, fetch.until};
  }
};

// --- Who has published: from a member up the tree, from the root to witnesses, and back ---

// What a ledger (ledgers.hpp) says. If it is final, it has a mark for every stream with an
// acknowledged message that is younger than both the gap and the ledger's lifetime.
struct Publishers {
  std::vector<Mark> marks = {};
  // The ledger's gap: messages of this age or older may be missing from the marks.
  std::optional<std::uint32_t> gap_age_ms = {};
  // No witness is awaited any more. In a LedgerCopy, the sender will number no further messages.
  bool is_final = false;
  // For how long this root and those before it have listed the streams.
  std::uint32_t listed_ms = 0;
  // Messages of this age or older may have gone only to routes or patterns. That concerns only the
  // subscribers that resume, because publishers report it to members themselves.
  std::optional<std::uint32_t> bypassed_age_ms = {};
};

// Asks for the root's ledger. Each sender numbers its own surveys from 1. RecoveryData::peers has
// the publishers that members below the sender have lost touch with, which become witnesses.
struct Survey {
  std::uint64_t number = 0;
};
struct SurveyReply {
  // The number of the receiver's survey, or 0 if the reply is news for the whole tree.
  std::uint64_t number = 0;
  Publishers publishers = {};
};

// A root asks a witness for a LedgerCopy.
struct LedgerRequest {};
// RecoveryData::peers has the witnesses that the sender itself still awaits.
struct LedgerCopy {
  Publishers publishers = {};
};

// --- Between a publisher and a root ---

// A publisher whose root has failed tells the next root how far its stream has got.
struct Reminder {
  Mark mark = {};
  bool is_answer = false;
  wire::Position recovered = {};  // An answer carries GroupState::recovered.
};
// A publisher checks that a root has outlived the latest batch that it was given.
struct Ping {
  bool is_answer = false;
};

// The successor of an ordered group's failed root asks how far that root had acknowledged.
struct OrderEnd {
  bool is_answer = false;
  std::optional<wire::Position> position = {};  // See Host::acknowledged_until().
};

using Record = std::variant<Fetch, Page, Survey, SurveyReply, LedgerRequest, LedgerCopy, Reminder,
                            Ping, OrderEnd>;

Buffer encode(const Record& record);
// Returns nothing if the bytes are malformed, or a batch is larger than `body_max`. In a returned
// Page, each body holds `count` messages, and no count exceeds its batch's index.
std::optional<Record> decode(const Buffer& bytes, std::size_t body_max);

}  // namespace canopy::scribe::recovery
