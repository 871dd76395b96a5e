#include "overlay/wire/hello.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include <canopy/error.hpp>

#include "base/text.hpp"
#include "overlay.pb.h"
#include "overlay/wire/codec_state.hpp"
#include "overlay/wire/proto_frame.hpp"

namespace canopy::wire {

namespace {

constexpr std::size_t max_reject_text = 1024;

// At most so many bytes, of whole UTF-8 characters.
std::string front_of(const std::string& text, std::size_t max) {
  if (text.size() <= max) return text;
  while (max > 0 && (static_cast<std::uint8_t>(text[max]) & 0xc0) == 0x80) --max;
  return text.substr(0, max);
}

Malformed malformed(std::string_view what, std::string_view problem) {
  return {errc::protocol, fmt::format("{}: {}", what, problem)};
}

template <class Proto>
void put_candidates(Proto& to, const Candidates& candidates) {
  for (const Candidate& candidate : candidates) {
    overlay::Candidate& entry = *to.add_candidates();
    entry.set_id(detail::bytes_of(candidate.id));
    entry.set_age_ms(candidate.age_ms);
    entry.set_ready(candidate.ready);
  }
}

template <class Proto>
Candidates read_candidates(detail::Reader& reader, const Proto& from) {
  Candidates candidates;
  for (const overlay::Candidate& entry : from.candidates()) {
    if (candidates.size() == candidates_max) break;
    candidates.push_back({reader.id(entry.id(), "candidate"), entry.age_ms(), entry.ready()});
  }
  return candidates;
}

template <class Proto>
void put_settings(Proto& to, const std::map<std::string, std::string>& settings) {
  for (const auto& [name, value] : settings) {
    overlay::Setting& setting = *to.add_settings();
    setting.set_name(name);
    setting.set_value(value);
  }
}

template <class Proto>
std::map<std::string, std::string> read_settings(detail::Reader& reader, const Proto& from) {
  std::map<std::string, std::string> settings;
  for (const overlay::Setting& setting : from.settings())
    settings[reader.text(setting.name(), "setting")] = reader.text(setting.value(), "setting");
  return settings;
}

// A message without a version is of version 1.
template <class Proto>
std::uint16_t read_version(detail::Reader& reader, const Proto& from) {
  std::uint16_t version = 0;
  reader.get(version, std::max(from.version(), 1U), "version");
  return version;
}

WallTime read_wall_time(std::uint64_t ms) {
  constexpr std::uint64_t end_of_year_9999 = 253'402'300'799'000;
  return WallTime(std::chrono::milliseconds(std::min(ms, end_of_year_9999)));
}

// Texts call both peers by name, so that they read the same on either side.
std::string name_of(const Hello& hello) {
  return hello.peer.name.empty() ? hello.peer.id.to_hex() : hello.peer.name;
}

// The id decides the place on the ring: nobody may choose it apart from the name.
std::optional<HelloReject> check_identity(const Hello& theirs) {
  if (!is_valid_name(theirs.peer.name))
    return HelloReject{
        RejectCode::malformed,
        fmt::format("{} has no valid name: give it one with --name", theirs.peer.id.to_hex())};
  if (theirs.peer.id == Id::hash_of(theirs.peer.name)) return std::nullopt;
  return HelloReject{RejectCode::malformed, fmt::format("the id of {} is {}, not its name's SHA-1",
                                                        theirs.peer.name, theirs.peer.id.to_hex())};
}

std::optional<HelloReject> check_cluster(const Hello& mine, const Hello& theirs) {
  if (theirs.cluster_name != mine.cluster_name) {
    return HelloReject{
        RejectCode::wrong_cluster,
        fmt::format("{} belongs to the cluster '{}', but {} to the cluster '{}': check --cluster "
                    "and --join",
                    name_of(mine), mine.cluster_name, name_of(theirs), theirs.cluster_name)};
  }
  if (mine.cluster.is_nil() && theirs.cluster.is_nil()) {
    return HelloReject{RejectCode::not_member,
                       fmt::format("neither {} nor {} belongs to a cluster yet: try again later",
                                   name_of(mine), name_of(theirs)),
                       mine.peer.name, mine.candidates};
  }
  if (mine.cluster.is_nil() || theirs.cluster.is_nil() || mine.cluster == theirs.cluster) {
    return std::nullopt;
  }
  return HelloReject{
      RejectCode::wrong_cluster,
      fmt::format("two separate clusters have the name '{}': {} has the UUID {}, but {} has {}. To "
                  "move a peer, restart it with --leave-cluster and its current UUID",
                  mine.cluster_name, name_of(mine), mine.cluster.to_string(), name_of(theirs),
                  theirs.cluster.to_string())};
}

std::optional<HelloReject> check_parameters(const Hello& mine, const Hello& theirs) {
  if (theirs.digit_bits != mine.digit_bits) {
    return HelloReject{
        RejectCode::parameters,
        fmt::format("{} has digits of {} bits, but {} uses {}: all peers of a cluster need the "
                    "same --digit-bits",
                    name_of(mine), mine.digit_bits, name_of(theirs), theirs.digit_bits)};
  }
  if (theirs.leaf_set_size != mine.leaf_set_size) {
    return HelloReject{
        RejectCode::parameters,
        fmt::format("{} has leaf sets of {}, but {} uses {}: all peers of a cluster need the same "
                    "--leaf-set",
                    name_of(mine), mine.leaf_set_size, name_of(theirs), theirs.leaf_set_size)};
  }
  return std::nullopt;
}

}  // namespace

std::optional<HelloReject> check_version(const Hello& mine, const Hello& theirs) {
  if (theirs.version == mine.version) return std::nullopt;
  // In protocol version 1, this code in the answer to a check says that its sender is outdated.
  const RejectCode code =
      theirs.check == Check::none ? RejectCode::version : RejectCode::wrong_peer;
  return HelloReject{
      .code = code,
      .text = version_mismatch({name_of(mine), mine.version}, {name_of(theirs), theirs.version}),
      .name = mine.peer.name,
      .version = mine.version};
}

HelloReject interpret(HelloReject reject, std::string_view sender, const Hello& mine) {
  if (reject.version == mine.version) return reject;
  if (!reject.name.empty()) sender = reject.name;
  return {.code = RejectCode::version,
          .text = version_mismatch({sender, reject.version}, {name_of(mine), mine.version}),
          .version = reject.version};
}

std::optional<HelloReject> check_compatible(const Hello& mine, const Hello& theirs) {
  if (auto reject = check_version(mine, theirs)) return reject;
  if (auto reject = check_identity(theirs)) return reject;
  const bool same_id = theirs.peer.id == mine.peer.id;
  if (same_id && theirs.peer.incarnation == mine.peer.incarnation) {
    return HelloReject{RejectCode::self,
                       fmt::format("the address leads back to {} itself", name_of(mine))};
  }
  if (auto reject = check_cluster(mine, theirs)) return reject;
  if (auto reject = check_parameters(mine, theirs)) return reject;
  if (!same_id) return std::nullopt;
  return HelloReject{RejectCode::duplicate_name,
                     fmt::format("two running peers have the name {} and so the same id: give one "
                                 "of them another --name",
                                 name_of(mine))};
}

EncodedFrame encode(const Hello& hello) {
  overlay::Hello to;
  if (!hello.cluster.is_nil()) {
    to.set_cluster(hello.cluster.bytes.data(), hello.cluster.bytes.size());
  }
  to.set_cluster_name(hello.cluster_name);
  detail::put_descriptor(to.mutable_peer(), hello.peer);
  to.set_version(hello.version);
  to.set_version_again(hello.version);
  to.set_digit_bits(hello.digit_bits);
  to.set_leaf_set_size(hello.leaf_set_size);
  put_candidates(to, hello.candidates);
  to.set_check(static_cast<std::uint32_t>(hello.check));
  to.set_callee(hello.callee);
  to.set_seed_list(hello.seed_list);
  put_settings(to, hello.settings);
  to.set_wants_settings(hello.wants_settings);
  to.set_has_private_store(hello.has_private_store);
  return frame_of(frame_kind::hello, to);
}

EncodedFrame encode(const HelloReject& reject) {
  overlay::HelloReject to;
  to.set_code(static_cast<std::uint32_t>(reject.code));
  to.set_text(front_of(reject.text, max_reject_text));
  to.set_name(reject.name);
  put_candidates(to, reject.candidates);
  to.set_software(reject.software);
  to.set_time_ms(reject.time.time_since_epoch().count());
  to.set_certificate_expiry_ms(reject.certificate_expiry.time_since_epoch().count());
  put_settings(to, reject.settings);
  to.set_certificate_margin_s(reject.certificate_margin_s);
  to.set_disk_full(reject.disk_full);
  to.set_version(reject.version);
  return frame_of(frame_kind::hello_reject, to);
}

Decoded<Hello> decode_hello(const Frame& frame) {
  overlay::Hello from;
  if (frame.kind != frame_kind::hello) {
    return malformed("Hello", fmt::format("unexpected frame of kind {}", frame.kind));
  }
  if (!parse_header(frame, from)) return malformed("Hello", "its header is not valid Protobuf");

  PeerTable no_peers;
  detail::Reader reader(no_peers, nullptr, {});
  Hello to;
  if (from.cluster().size() == to.cluster.bytes.size()) {
    std::copy(from.cluster().begin(), from.cluster().end(), to.cluster.bytes.begin());
  } else if (!from.cluster().empty()) {
    reader.fail(fmt::format("cluster is a UUID of {} bytes", from.cluster().size()));
  }
  to.cluster_name = reader.text(from.cluster_name(), "cluster name");
  to.peer = reader.descriptor(from.peer(), "peer");
  to.version = read_version(reader, from);
  reader.get(to.digit_bits, from.digit_bits(), "digit_bits");
  reader.get(to.leaf_set_size, from.leaf_set_size(), "leaf_set_size");
  to.candidates = read_candidates(reader, from);
  reader.bound(from.check(), UINT8_MAX, "check");
  to.check = static_cast<Check>(from.check());
  to.callee = reader.text(from.callee(), "callee");
  to.seed_list = reader.text(from.seed_list(), "seed list");
  to.settings = read_settings(reader, from);
  to.wants_settings = from.wants_settings();
  to.has_private_store = from.has_private_store();
  if (!reader.problem().empty()) return malformed("Hello", reader.problem());
  return to;
}

Decoded<HelloReject> decode_hello_reject(const Frame& frame) {
  overlay::HelloReject from;
  if (frame.kind != frame_kind::hello_reject) {
    return malformed("HelloReject", fmt::format("unexpected frame of kind {}", frame.kind));
  }
  if (!parse_header(frame, from) || from.code() > UINT16_MAX) {
    return malformed("HelloReject", "its header is malformed");
  }
  const bool presentable = from.text().size() <= max_reject_text && is_printable(from.text());
  PeerTable no_peers;
  detail::Reader reader(no_peers, nullptr, {});
  HelloReject to{static_cast<RejectCode>(from.code()),
                 presentable ? from.text() : "(a reason that cannot be printed)"};
  to.name = reader.text(from.name(), "name");
  to.candidates = read_candidates(reader, from);
  to.software = reader.text(from.software(), "software");
  to.time = read_wall_time(from.time_ms());
  to.certificate_expiry = read_wall_time(from.certificate_expiry_ms());
  to.settings = read_settings(reader, from);
  to.certificate_margin_s = from.certificate_margin_s();
  to.disk_full = from.disk_full();
  to.version = read_version(reader, from);
  if (!reader.problem().empty()) return malformed("HelloReject", reader.problem());
  return to;
}

}  // namespace canopy::wire
