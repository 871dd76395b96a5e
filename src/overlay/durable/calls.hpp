// Builds and checks the calls to a log and their answers (proto/durable.proto). Pure functions.
#pragma once

#include "overlay/wire/durable_messages.hpp"
#include "overlay/wire/log_labels.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::durable {

Call make_call(Call::Kind kind, const wire::GroupName& group, const wire::ProofRef& proof = {});
wire::GroupName name_of(const Call& call);
Id group_of(const Call& call);
wire::ProofRef proof_of(const Call& call);
inline bool is_append(const Call& call) {
  return call.kind() == Call::APPEND || call.kind() == Call::APPEND_IF;
}

inline bool is_read(const Call& call) {
  return call.kind() == Call::READ || call.kind() == Call::READ_VALUES;
}

// A transfer has its own lane on the link, so that its window delays neither other calls nor the
// group's multicasts. Nor do the pages of a read delay the answers to appends. The arithmetic only
// derives two further ids from the group's.
inline Id link_lane_of(const Call& call) {
  if (!is_append(call) && !is_read(call)) return {};
  const Id group = group_of(call);
  return is_append(call) ? Id{} - group : group + group;
}

// For `detail`, see explained() in base/error_cause.hpp.
Answer failure(errc error, ErrorCause cause, const std::string& detail = {});
ErrorCause cause_of(const Answer& answer);
// The answer's error with its cause.
boost::system::error_code error_code_of(const Answer& answer);

// How long a reader keeps its consumer after it has last been heard of.
constexpr std::chrono::milliseconds consumer_lease_time{5000};

// A time that is further ahead of the gateway's clock is refused as being in the future.
constexpr std::uint64_t clock_skew_ms_max = 5000;

Chunk to_chunk(const wire::Publish& publish, const wire::LogLabels& labels = {});
bool is_valid(const Chunk& chunk);
// The chunk must be valid.
wire::MessageId first_id(const Chunk& chunk);

// A log remembers this many appends of each publisher, in order to recognise retries.
constexpr std::size_t appends_in_flight_max = 8;
// On request it remembers up to this many.
constexpr std::size_t appends_remembered_max = 32;

// A log's epochs derive from the time (see epochs.hpp). Those of ordered groups are larger.
constexpr std::uint64_t epoch_min = std::uint64_t{1} << 30;
constexpr std::uint64_t log_epoch_max = (std::uint64_t{1} << 40) - 1;
constexpr bool is_log_epoch(std::uint64_t epoch) {
  return epoch >= epoch_min && epoch <= log_epoch_max;
}

}  // namespace canopy::durable
