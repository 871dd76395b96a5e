// The body of a wire::RecoveryData (base/codec/archive.hpp). Fields and alternatives may only be
// appended. Times travel as ages, so an event seems later to the receiver than it was.
#pragma once

#include <algorithm>
#include <optional>
#include <variant>

#include "base/time.hpp"
#include "overlay/scribe/common/config.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::scribe::recovery {

// One publisher's messages to one group are a stream, which is named by the id of its first.
using StreamId = wire::MessageId;

StreamId stream_of(const auto& message) noexcept {
  return {message.id.publisher, message.id.incarnation, message.chain.stream};
}

// Its name in a subscriber's cursor.
std::uint64_t hash_of(const StreamId& stream) noexcept;

inline std::uint32_t age_of(MonoTime time, MonoTime now) noexcept {
  const auto age = std::chrono::floor<std::chrono::milliseconds>(now - time).count();
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(age, 0, UINT32_MAX));
}
inline MonoTime time_of(std::uint32_t age_ms, MonoTime now) noexcept {
  return now - std::chrono::milliseconds(age_ms);
}

// How far a stream has got.
struct Mark {
  StreamId stream = {};
  std::uint64_t index = 0;
  std::uint32_t age_ms = 0;
  bool is_numbered = false;  // otherwise the latest messages may still wait at their publisher
};

struct KeptBatch {
  static constexpr std::uint16_t in_filters = 1;  // as in wire::Multicast
  static constexpr std::uint16_t in_routes = 2;
  static constexpr std::uint16_t unconfirmed = 4;  // the root was not asked for its verdict
  static constexpr std::uint16_t stored = 8;       // by a log

  std::uint64_t index = 0;
  std::uint64_t last_id = 0;
  std::uint32_t count = 0;
  std::uint16_t flags = 0;
  std::uint32_t age_ms = 0;
  Buffer body = {};
  // Since 0.6.0: that of its last message in an ordered group or a log, if the publisher knows it.
  wire::Position position = {};
};

wire::Multicast multicast_from(const StreamId& stream, const KeptBatch& batch);
// A small body is copied, because it would pin the block that it was read into.
Buffer unpinned(const Buffer& body);

// How long a root lists a stream after its last message.
inline Duration ledger_lifetime(const Config& config) { return 2 * config.retention; }

// --- Messages: from a member up the tree to the publisher, and back ---

struct Fetch {
  Id group = {};
  StreamId stream = {};
  std::uint64_t after = 0;
  std::uint64_t until = 0;
  bool repeated = false;
  bool from_root = false;
};

// Covers the indexes in (after, end]. Those up to `dropped` are lost. Any later ones that are not
// among the batches belong to publishes that failed.
struct Page {
  StreamId stream = {};
  std::uint64_t after = 0;
  std::uint64_t dropped = 0;
  std::uint64_t end = 0;
  std::uint32_t dropped_age_ms = 0;
  std::vector<KeptBatch> batches = {};
  // Since 0.6.0. Batches of at least this age were published under another access list, or to a
  // deleted group. Only those who were members then may have them.
  std::optional<std::uint32_t> sealed_age_ms = {};

  static Page all_lost(const Fetch& fetch) {
    return {fetch.stream, fetch.after, fetch.until, fetch.until};
  }
};

// --- Who has published: from a member up the tree, from the root to witnesses, and back ---

struct Publishers {
  std::vector<Mark> marks = {};
  std::optional<std::uint32_t> gap_age_ms = {};  // messages up to that time may be unlisted
  bool is_final = false;
  // Since 0.6.0: for how long this root and those that have handed over to it have kept the list.
  std::optional<std::uint32_t> known_ms = {};
};

// The frame's peers are the former roots of the members below the sender.
struct Survey {
  std::uint64_t number = 0;
};
struct SurveyReply {
  std::uint64_t number = 0;  // 0 if it is news for the whole tree
  Publishers publishers = {};
};

struct LedgerRequest {};
// The frame's peers are the sender's own witnesses.
struct LedgerCopy {
  Publishers publishers = {};
  // Since 0.6.0, as in Ledgers::Ledger.
  std::vector<std::uint64_t> covered_roots = {};
};

// --- Between a publisher and a root ---

struct Reminder {
  Mark mark = {};
  bool is_answer = false;
  wire::Position recovered = {};  // in an answer, as in wire::GroupState
};
struct Ping {
  bool is_answer = false;
};

using Record =
    std::variant<Fetch, Page, Survey, SurveyReply, LedgerRequest, LedgerCopy, Reminder, Ping>;

Buffer encode(const Record& record);
// Returns nothing if the bytes are malformed, or a batch is larger than `body_max`.
std::optional<Record> decode(const Buffer& bytes, std::size_t body_max);

}  // namespace canopy::scribe::recovery
