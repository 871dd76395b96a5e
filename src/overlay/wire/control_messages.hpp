// The messages of the control socket are the classes generated from proto/control.proto, which
// describes the protocol. This file pairs them with a frame's body, and converts the fields that
// Protobuf holds as plain bytes or numbers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "base/id.hpp"
#include "control.pb.h"
#include "overlay/wire/batch.hpp"
#include "overlay/wire/content.hpp"
#include "overlay/wire/cursor.hpp"
#include "overlay/wire/frame.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::control {

// The highest `limit` of the verb `groups`.
inline constexpr std::size_t listed_groups_max = 1'000'000;

// Of a call to a queue, which is one frame, and of one part of its answer.
inline constexpr std::size_t queue_call_bytes_max =
    wire::default_max_frame - wire::max_short_header;
inline constexpr std::size_t queue_part_bytes_max = std::size_t{512} << 10;

// The body is an encoded content (content.hpp), a batch (batch.hpp), or the JSON of a queue call.
template <class Header>
struct Envelope {
  Header header;
  Buffer body = {};

  // Only for the kinds of message whose body is a content.
  wire::Content content() const { return wire::decode_content(body, body.size()).value(); }
};
using RequestEnvelope = Envelope<Request>;
using AnswerEnvelope = Envelope<Answer>;

// Maps each type in Answer's oneof to its accessors. The lite runtime has no reflection.
template <class T>
struct AnswerField;

#define CANOPY_ANSWER_FIELD(Type, name)                                    \
  template <>                                                              \
  struct AnswerField<Type> {                                               \
    static auto get(const Answer& answer) {                                \
      return answer.has_##name() ? &answer.name() : nullptr;               \
    }                                                                      \
    static auto select(Answer& answer) { return answer.mutable_##name(); } \
  }
CANOPY_ANSWER_FIELD(Nothing, done);
CANOPY_ANSWER_FIELD(Failure, failure);
CANOPY_ANSWER_FIELD(Greeting, greeting);
CANOPY_ANSWER_FIELD(Published, published);
CANOPY_ANSWER_FIELD(Joined, joined);
CANOPY_ANSWER_FIELD(Message, message);
CANOPY_ANSWER_FIELD(Gap, gap);
CANOPY_ANSWER_FIELD(Lost, lost);
CANOPY_ANSWER_FIELD(QueueAnswer, queue_answer);
CANOPY_ANSWER_FIELD(BackupChunk, backup_chunk);
CANOPY_ANSWER_FIELD(Presence, presence);
CANOPY_ANSWER_FIELD(Replied, replied);
CANOPY_ANSWER_FIELD(RequestEnded, request_ended);
CANOPY_ANSWER_FIELD(BatchOutcome, batch_outcome);
CANOPY_ANSWER_FIELD(MessageBatch, message_batch);
#undef CANOPY_ANSWER_FIELD

// Returns null if the answer is of another kind.
template <class T>
const T* get_if(const AnswerEnvelope& answer) {
  return AnswerField<T>::get(answer.header);
}

template <class T>
AnswerEnvelope make_answer(T value, Buffer body = {}) {
  AnswerEnvelope answer{{}, std::move(body)};
  *AnswerField<T>::select(answer.header) = std::move(value);
  return answer;
}

std::string to_proto(const Id& id);
GroupName to_proto(const wire::GroupName& group);
MessageId to_proto(const wire::MessageId& id);
void set_mark(Answer& answer, const wire::CursorMark& mark);
wire::CursorMark mark_of(const Answer& answer);

// These require valid fields, which every decoded message has (control_codec.hpp).
Id id_of(const std::string& bytes);
wire::GroupName from_proto(const GroupName& group);
wire::MessageId from_proto(const MessageId& id);
wire::GroupMode mode_of(std::uint32_t mode);
LossCause cause_of(std::uint32_t cause);  // `unknown` for a cause of a later version

}  // namespace canopy::control
