// The handshake: the first frame in each direction of a link between peers.
//
// Both sides send a Hello at once, check the other's with check_compatible(),
// and answer one that does not fit with a HelloReject before they close. What
// a Hello says holds for the whole link and is not repeated. Its encoding must
// be understood by every version of the protocol, past and future: fields are
// only ever added. Plain values; no thread touches shared state here.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/peer.hpp"
#include "base/time.hpp"
#include "base/uuid.hpp"
#include "overlay/wire/frame.hpp"

namespace canopy::wire {

// The protocol versions that this build speaks.
inline constexpr std::uint16_t protocol_version_min = 1;
inline constexpr std::uint16_t protocol_version_max = 1;

// Bits of Hello::features.
namespace feature {
inline constexpr std::uint64_t flow_control = 1;  // batches and credit
inline constexpr std::uint64_t fragments = 2;     // frame_kind::link_fragment
inline constexpr std::uint64_t relay_plans = 4;
inline constexpr std::uint64_t checks = 1U << 8;  // answers a Check
inline constexpr std::uint64_t interest_table = 1U << 9;
inline constexpr std::uint64_t routes = 1U << 11;         // and loans; bit 10 is retired
inline constexpr std::uint64_t shared_rounds = 1U << 12;  // of the interest table
inline constexpr std::uint64_t passes_copies = 1U << 13;  // of root states, even if not their root
inline constexpr std::uint64_t recovery = 1U << 16;       // keeps Chain, and knows RecoveryData
// These two describe the sender, so they count even if the receiver lacks them.
inline constexpr std::uint64_t wants_settings = 1U << 20;    // see Hello::settings
inline constexpr std::uint64_t no_private_store = 1U << 21;  // no queues that only it knows of
}  // namespace feature

// A peer that has no cluster yet and takes part in the election of a founder.
struct Candidate {
  Id id = {};
  std::uint32_t age_ms = 0;  // since the peer itself sent this entry
  bool ready = false;        // it may create the cluster

  friend bool operator==(const Candidate&, const Candidate&) = default;
};
using Candidates = std::vector<Candidate>;  // the sender is first
inline constexpr std::size_t candidates_max = 128;

// A Hello can ask for a connectivity check instead of a link. Such a Hello offers only protocol
// version 0, so that peers without this feature refuse it instead of replacing a working link.
enum class Check : std::uint8_t {
  none = 0,
  one_way = 1,
  both_ways = 2,  // the receiver first connects to the sender's advertised addresses
};

struct Hello {
  Uuid cluster = {};  // nil: not a member yet, ready to join the other side's
  std::string cluster_name = {};
  PeerDescriptor peer = {};
  std::uint16_t version_min = protocol_version_min;
  std::uint16_t version_max = protocol_version_max;
  std::uint64_t features = 0;  // optional abilities; both sides' "and" is used
  std::uint8_t digit_bits = 4;
  std::uint16_t leaf_set_size = 16;
  Candidates candidates = {};  // only while `cluster` is nil
  Check check = Check::none;
  // The following are empty up to version 0.4.0.
  std::string callee = {};     // the name of the peer that the caller wants, unless any will do
  std::string seed_list = {};  // a digest of the sender's seeds
  // In the answer to a caller that wants them: the settings that must be equal on all peers.
  std::map<std::string, std::string> settings = {};

  friend bool operator==(const Hello&, const Hello&) = default;
};

// Why a link is refused. Numbers are part of the protocol.
enum class RejectCode : std::uint16_t {
  wrong_cluster = 1,   // another cluster's UUID or name
  version = 2,         // no common protocol version
  parameters = 3,      // digit bits or leaf set size differ
  duplicate_name = 4,  // another process has the same name (id)
  self = 5,            // the link leads back to its own process
  not_member = 6,      // neither side belongs to a cluster yet: try again later
  busy = 7,            // too many links: try again later
  shutting_down = 8,   // about to leave: try others
  malformed = 9,       // the first frame was no valid Hello, or its id is not that of its name
  wrong_peer = 10,     // not the peer that was wanted, or it cannot prove its name
  checked = 11,        // the answer to a Check; the text, if any, says why connecting back failed
};

struct HelloReject {
  RejectCode code = RejectCode::malformed;
  std::string text = {};       // for people; calls both peers by name
  std::string name = {};       // the sender's, with not_member and checked
  Candidates candidates = {};  // with not_member
  // With checked: the sender's release, clock and certificate (zero without TLS).
  std::string software = {};
  WallTime time = {};
  WallTime certificate_expiry = {};
  // With checked: the settings that must be equal on all peers. Empty up to release ae117b8c.
  std::map<std::string, std::string> settings = {};
  // With checked: how long before its expiry the certificate is due. Zero up to version 0.4.0.
  std::uint32_t certificate_margin_s = 0;
  // With checked: the sender cannot save groups for lack of space. False up to version 0.5.0.
  bool disk_full = false;

  friend bool operator==(const HelloReject&, const HelloReject&) = default;
};

// Nothing if the two can talk; else the refusal to send, whose text names
// exactly what differs and on which side. Both sides find the same code.
std::optional<HelloReject> check_compatible(const Hello& mine, const Hello& theirs);

EncodedFrame encode(const Hello& hello);
EncodedFrame encode(const HelloReject& reject);

// By frame.kind (FrameKind::hello, FrameKind::hello_reject).
Decoded<Hello> decode_hello(const Frame& frame);
Decoded<HelloReject> decode_hello_reject(const Frame& frame);

}  // namespace canopy::wire
