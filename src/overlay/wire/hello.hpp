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
#include "overlay/wire/protocol_version.hpp"

namespace canopy::wire {

// A peer that has no cluster yet and takes part in the election of a founder.
struct Candidate {
  Id id = {};
  std::uint32_t age_ms = 0;  // since the peer itself sent this entry
  bool ready = false;        // it may create the cluster

  friend bool operator==(const Candidate&, const Candidate&) = default;
};
using Candidates = std::vector<Candidate>;  // the sender is first
inline constexpr std::size_t candidates_max = 128;

// A Hello can ask for a connectivity check instead of a link.
enum class Check : std::uint8_t {
  none = 0,
  one_way = 1,
  both_ways = 2,  // the receiver first connects to the sender's advertised addresses
};

struct Hello {
  Uuid cluster = {};  // nil: not a member yet, ready to join the other side's
  std::string cluster_name = {};
  PeerDescriptor peer = {};
  std::uint16_t version = protocol_version;
  std::uint8_t digit_bits = 4;
  std::uint16_t leaf_set_size = 16;
  Candidates candidates = {};  // only while `cluster` is nil
  Check check = Check::none;
  std::string callee = {};     // the name of the peer that the caller wants, unless any will do
  std::string seed_list = {};  // a digest of the sender's seeds
  // In the answer to a caller that wants them: the settings that must be equal on all peers.
  std::map<std::string, std::string> settings = {};
  bool wants_settings = false;     // the sender has yet to take them from a seed
  bool has_private_store = false;  // it stores queues that only it knows of

  friend bool operator==(const Hello&, const Hello&) = default;
};

// Why a link is refused. Numbers are part of the protocol.
enum class RejectCode : std::uint16_t {
  wrong_cluster = 1,   // another cluster's UUID or name
  version = 2,         // another protocol version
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
  // With checked: the settings that must be equal on all peers.
  std::map<std::string, std::string> settings = {};
  // With checked: how long before its expiry the certificate is due.
  std::uint32_t certificate_margin_s = 0;
  // With checked: the sender cannot save groups for lack of space.
  bool disk_full = false;
  std::uint16_t version = protocol_version;  // the sender's

  friend bool operator==(const HelloReject&, const HelloReject&) = default;
};

// The refusal to send to a peer of another protocol version. Its text says which to upgrade.
std::optional<HelloReject> check_version(const Hello& mine, const Hello& theirs);

// What a refusal from `sender` means here. If the versions differ, that is the reason, whatever
// else the refusal says.
HelloReject interpret(HelloReject reject, std::string_view sender, const Hello& mine);

// Nothing if the two can talk; else the refusal to send, whose text names
// exactly what differs and on which side. Both sides find the same code.
std::optional<HelloReject> check_compatible(const Hello& mine, const Hello& theirs);

EncodedFrame encode(const Hello& hello);
EncodedFrame encode(const HelloReject& reject);

// By frame.kind (FrameKind::hello, FrameKind::hello_reject).
Decoded<Hello> decode_hello(const Frame& frame);
Decoded<HelloReject> decode_hello_reject(const Frame& frame);

}  // namespace canopy::wire
