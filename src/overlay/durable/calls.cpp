#include "overlay/durable/calls.hpp"

#include <cstring>

#include "base/error_cause.hpp"
#include "base/text.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/wire/batch.hpp"
#include "overlay/wire/split.hpp"

namespace canopy::durable {

Call make_call(Call::Kind kind, const wire::GroupName& group, const wire::ProofRef& proof) {
  Call call;
  call.set_kind(kind);
  call.set_name(group.name);
  call.set_creator(group.creator);
  if (proof) {
    call.mutable_proof()->append(proof->key.begin(), proof->key.end());
    call.mutable_proof()->append(proof->signature.begin(), proof->signature.end());
  }
  return call;
}

wire::GroupName name_of(const Call& call) { return {call.name(), call.creator()}; }

Id group_of(const Call& call) { return scribe::group_id(name_of(call), Id::bits); }

wire::ProofRef proof_of(const Call& call) {
  wire::Proof proof;
  const std::string& bytes = call.proof();
  if (bytes.size() != proof.key.size() + proof.signature.size()) return nullptr;
  std::memcpy(proof.key.data(), bytes.data(), proof.key.size());
  std::memcpy(proof.signature.data(), bytes.data() + proof.key.size(), proof.signature.size());
  return std::make_shared<const wire::Proof>(proof);
}

Answer failure(errc error, ErrorCause cause, const std::string& detail) {
  Answer answer = failure(error);
  answer.set_cause(static_cast<std::uint32_t>(cause));
  answer.set_detail(detail);
  return answer;
}

ErrorCause cause_of(const Answer& answer) { return static_cast<ErrorCause>(answer.cause()); }

boost::system::error_code error_code_of(const Answer& answer) {
  if (answer.error() == 0) return {};
  return explained(error_of(answer), cause_of(answer),
                   is_valid_name(answer.detail()) ? answer.detail() : std::string());
}

Chunk to_chunk(const wire::Publish& publish, const wire::LogLabels& labels) {
  Chunk chunk;
  chunk.set_publisher(id_field(publish.id.publisher));
  chunk.set_incarnation(publish.id.incarnation);
  chunk.set_sequence(wire::first_id(publish).sequence);
  chunk.set_count(publish.count);
  chunk.mutable_batch()->assign(publish.body.view());
  chunk.set_ids(labels.ids);
  chunk.set_first_number(labels.first_number);
  chunk.set_names(labels.names);
  chunk.set_in_routes(publish.in_routes);
  return chunk;
}

bool is_valid(const Chunk& chunk) {
  constexpr std::size_t id_size = sizeof(wire::IdHash);
  const std::size_t ids = chunk.ids().size();
  // The chunk has either at most one id for each message, or the id of a numbered series.
  const bool has_valid_ids = chunk.first_number() == 0
                                 ? ids % id_size == 0 && ids / id_size <= chunk.count()
                                 : ids == id_size && chunk.first_number() <= UINT64_MAX / 2;
  if (!has_valid_ids) return false;
  if (!chunk.names().empty() && !wire::has_names(chunk.names(), chunk.count())) return false;
  return chunk.publisher().size() == Id::byte_count && chunk.sequence() != 0 &&
         wire::is_batch(chunk.batch(), chunk.count()) &&
         wire::has_valid_contents(chunk.batch(), chunk.count(), chunk.batch().size());
}

wire::MessageId first_id(const Chunk& chunk) {
  Id::Bytes publisher{};
  std::memcpy(publisher.data(), chunk.publisher().data(), publisher.size());
  return {Id::from_bytes(publisher), chunk.incarnation(), chunk.sequence()};
}

}  // namespace canopy::durable
