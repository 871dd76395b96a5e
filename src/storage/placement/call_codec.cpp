#include "storage/placement/call_codec.hpp"

#include <algorithm>

namespace canopy::placement {

namespace {
enum class Kind : std::uint8_t { call = 1, result, error, cancel, give_back };
constexpr Duration basis_age_max = std::chrono::hours(24 * 365);
}  // namespace

std::string encode_call(std::uint64_t id, const queue::PartitionId& partition,
                        const queue::Caller& caller, const queue::Action& action,
                        std::optional<Duration> basis_age) {
  std::string bytes = queue::pack(Kind::call, id, partition, caller, action);
  if (basis_age) bytes += queue::pack(static_cast<std::uint64_t>(basis_age->count()));
  return bytes;
}

std::string encode_answer(std::uint64_t id, const queue::Outcome& outcome) {
  return outcome ? queue::pack(Kind::result, id, *outcome)
                 : queue::pack(Kind::error, id, outcome.error());
}

std::string encode_cancel(std::uint64_t id, bool withdraws) {
  return withdraws ? queue::pack(Kind::cancel, id, true) : queue::pack(Kind::cancel, id);
}

std::string encode_give_back(const GiveBack& back) {
  return queue::pack(Kind::give_back, 0U, back);
}

Forwarded decode_forwarded(const Buffer& message) {
  queue::Unpacker read(message);
  Kind kind{};
  Forwarded decoded;
  read(kind);
  read(decoded.id);
  switch (kind) {
    case Kind::call: {
      auto& call = decoded.content.emplace<ForwardedCall>();
      read(call.partition);
      read(call.caller);
      read(call.action);
      if (read.ok() && !read.finished()) {
        std::uint64_t age = 0;
        read(age);
        call.basis_age = Duration(std::min<std::uint64_t>(age, basis_age_max.count()));
      }
      if (!read.ok()) decoded.content.emplace<UnknownCall>();
      return decoded;
    }
    case Kind::result: read(*decoded.content.emplace<queue::Outcome>()); break;
    case Kind::error: {
      queue::Error error;
      read(error);
      if (error.code > queue::ErrorCode::unsupported_operation)
        error.code = queue::ErrorCode::internal_failure;
      decoded.content.emplace<queue::Outcome>(std::move(error));
      break;
    }
    case Kind::cancel: read.added(decoded.content.emplace<Cancel>().withdraws); break;
    case Kind::give_back: read(decoded.content.emplace<GiveBack>()); break;
  }
  if (read.ok()) return decoded;
  if (kind != Kind::result && kind != Kind::error) return {};
  // Repeating the call would bring the same answer, so this is not service_unavailable.
  decoded.content.emplace<queue::Outcome>(
      queue::Error{queue::ErrorCode::internal_failure,
                   "This gateway cannot read the answer of the queue's owner."});
  return decoded;
}

}  // namespace canopy::placement
