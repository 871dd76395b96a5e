// Records and messages that are serialised by position keep the bytes that they had in releases.
#include "compat/recorded_bytes.hpp"
#include "compat/released_members.hpp"
#include "storage/queue/format/receive_note.hpp"

namespace canopy::compat {
namespace {

// Decodes the bytes and encodes the result.
using Recode = std::string (*)(const Buffer&);

void check_bytes(const std::string& name, const Sampler& sampler, const std::string& encoded,
                 Recode recode) {
  if (record_bytes(name, encoded)) return;
  const std::string released = released_bytes(name);
  EXPECT_EQ(hex_of(recode(Buffer::copy_of(released))), hex_of(encoded)) << "reading " << name;
  EXPECT_GE(encoded.size(), released.size()) << "writing " << name;
  if (!sampler.has_grown()) {
    EXPECT_EQ(hex_of(encoded), hex_of(released)) << "writing " << name;
  }
}

template <class T>
T sample(Sampler& sampler) {
  T value{};
  sampler.fill(value);
  return value;
}

// Checks a sample of each type, which are numbered in the order given.
template <class... T, class Encode>
void check_alternatives(const std::string& name, Encode encode, Recode recode) {
  int index = 0;
  const auto check = [&](auto value) {
    Sampler sampler;
    sampler.fill(value);
    const std::string encoded = encode(sampler, std::move(value));
    check_bytes(name + '.' + std::to_string(index++), sampler, encoded, recode);
  };
  (check(T{}), ...);
}

template <class T>
std::string repack(const Buffer& bytes) {
  return queue::pack(queue::unpack<T>(bytes).value());
}

template <class T>
void check_packed(const std::string& name) {
  Sampler sampler;
  const std::string encoded = queue::pack(sample<T>(sampler));
  check_bytes(name, sampler, encoded, &repack<T>);
}

std::string recode_forwarded(const Buffer& bytes) {
  const auto [id, content] = placement::decode_forwarded(bytes);
  if (const auto* call = std::get_if<placement::ForwardedCall>(&content))
    return placement::encode_call(id, call->partition, call->caller, call->action);
  if (const auto* outcome = std::get_if<queue::Outcome>(&content))
    return placement::encode_answer(id, *outcome);
  if (const auto* back = std::get_if<placement::GiveBack>(&content))
    return placement::encode_give_back(*back);
  const auto* cancel = std::get_if<placement::Cancel>(&content);
  return cancel ? placement::encode_cancel(id, cancel->withdraws) : "";
}

constexpr std::uint64_t call_id = 300;

TEST(PackedBytes, ForwardedCalls) {
  const auto encode = [](Sampler& sampler, const queue::Action& action) {
    const auto partition = sample<queue::PartitionId>(sampler);
    return placement::encode_call(call_id, partition, sample<queue::Caller>(sampler), action);
  };
  check_alternatives<
      queue::CreateQueue, queue::DeleteQueue, queue::GetQueueUrl, queue::ListQueues,
      queue::GetQueueAttributes, queue::SetQueueAttributes, queue::PurgeQueue, queue::TagQueue,
      queue::UntagQueue, queue::ListQueueTags, queue::AddPermission, queue::RemovePermission,
      queue::SendMessage, queue::SendMessageBatch, queue::ReceiveMessage, queue::PeekMessage,
      queue::DeleteMessage, queue::DeleteMessageBatch, queue::ChangeMessageVisibility,
      queue::ChangeMessageVisibilityBatch, queue::ListDeadLetterSourceQueues,
      queue::StartMessageMoveTask, queue::CancelMessageMoveTask, queue::ListMessageMoveTasks,
      queue::AddBridge, queue::RemoveBridge, queue::ListBridges, queue::SendMulticasts,
      queue::ExtensionCall, queue::ReadRecords, queue::WriteRecords, queue::ListHiddenQueues>(
      "call", encode, &recode_forwarded);

  Sampler sampler;
  check_bytes("cancel", sampler, placement::encode_cancel(call_id), &recode_forwarded);
  const std::string back = placement::encode_give_back(sample<placement::GiveBack>(sampler));
  check_bytes("give_back", sampler, back, &recode_forwarded);
}

TEST(PackedBytes, ForwardedAnswers) {
  const auto encode = [](Sampler&, const queue::Result& result) {
    return placement::encode_answer(call_id, result);
  };
  check_alternatives<queue::Done, queue::CreateQueueResult, queue::GetQueueUrlResult,
                     queue::ListQueuesResult, queue::GetQueueAttributesResult,
                     queue::ListQueueTagsResult, queue::Sent, queue::SendMessageBatchResult,
                     queue::ReceiveMessageResult, queue::BatchResult,
                     queue::StartMessageMoveTaskResult, queue::CancelMessageMoveTaskResult,
                     queue::ListMessageMoveTasksResult, queue::Bridge, queue::ListBridgesResult,
                     queue::ExtensionResult, queue::Records>("result", encode, &recode_forwarded);

  Sampler sampler;
  const std::string error = placement::encode_answer(call_id, sample<queue::Error>(sampler));
  check_bytes("error", sampler, error, &recode_forwarded);
}

std::string encode_operation(const op::Any& operation) {
  return std::string(get<queue::ExtensionCall>(op::call({}, operation)).body.view());
}

TEST(PackedBytes, PartitionOperations) {
  check_alternatives<op::Describe, op::DescribeSources, op::Learn, op::LearnSources, op::ListNames,
                     op::Poll, op::ReadExports, op::Import, op::AcknowledgeExports, op::Mirror,
                     op::BeginCopy, op::ReadCopy, op::Freeze, op::Commit, op::Resolve,
                     op::BeginArrival, op::Copy, op::EndArrival, op::Vacate, op::Forget, op::Seal>(
      "operation", [](Sampler&, const op::Any& operation) { return encode_operation(operation); },
      [](const Buffer& bytes) { return encode_operation(op::decode(bytes).value()); });
  check_packed<op::NamePage>("name_page");
  check_packed<op::Work>("work");
  check_packed<std::vector<BridgeInfo>>("bridges");
}

TEST(PackedBytes, MigrationRecords) {
  check_packed<queue::RedirectRecord>("redirect");
  check_packed<queue::ArrivalRecord>("arrival");
  check_packed<op::Handover>("handover");
  check_packed<Flights>("flights");
  check_packed<queue::Exports::Entry>("export");

  Sampler sampler;
  const std::string definition = queue::encode(sample<queue::Definition>(sampler));
  check_bytes("queue_definition", sampler, definition, [](const Buffer& bytes) {
    return queue::encode(queue::decode_definition(bytes.view()).value());
  });
}

TEST(PackedBytes, PlacementRecords) {
  check_packed<queue::Home>("home");
  check_packed<placement::GatewayAddress>("gateway_address");
  check_packed<std::map<std::string, KnownStore>>("queue_homes");
  check_alternatives<routing::GatewayNotice, routing::MoveNotice, routing::RemovalNotice>(
      "notice", [](Sampler&, const routing::Notice& notice) { return queue::pack(notice); },
      &repack<routing::Notice>);
}

template <class T>
void check_topic_record(const std::string& name) {
  Sampler sampler;
  const std::string encoded = topic::encode(sample<T>(sampler));
  check_bytes(name, sampler, encoded, [](const Buffer& bytes) {
    return topic::encode(topic::Codec<T>::decode(bytes.view()));
  });
}

TEST(PackedBytes, TopicRecords) {
  check_topic_record<std::uint64_t>("topic_counter");
  check_topic_record<topic::Definition>("topic_definition");
  check_topic_record<topic::SubscriptionRecord>("topic_subscription");
  check_topic_record<topic::Message>("topic_job");
  check_topic_record<topic::Delivery>("topic_delivery");
  check_topic_record<topic::Original>("topic_original");
}

std::string encode_command(Sampler& /*sampler*/, queue::CommandBody body) {
  queue::Command record;
  record.time = 1'700'000'000'000;
  record.origin = {.peer = 2, .incarnation = 3};
  record.sequence = 4;
  record.body = std::move(body);
  return std::string(queue::encode(record).view());
}

std::string recode_command(const Buffer& bytes) {
  return std::string(queue::encode(queue::decode_command(bytes).value()).view());
}

TEST(PackedBytes, LogRecords) {
  check_alternatives<command::Begin, command::CreateQueue, command::DeleteQueue,
                     command::SetAttributes, command::SetTags, command::AddPermission,
                     command::RemovePermission, command::Purge, command::Send, command::Receive,
                     command::Remove, command::SetVisibility, command::NoteReceives,
                     command::PlaceGroup, command::MoveOut, command::Deliver, command::Delivered,
                     command::Housekeeping, command::StartTask, command::EndTask,
                     command::AddBridge, command::RemoveBridge, command::SendMulticasts,
                     command::PartitionOp, command::WriteRecords>("command", &encode_command,
                                                                  &recode_command);
}

// Checks a sample that also has the given members, which were appended after 8ee1399.
template <class T, class... Member>
void check_appended(const std::string& name, Member T::*... appended) {
  Sampler sampler;
  T value = sample<T>(sampler);
  (sampler.fill(value.*appended), ...);
  check_bytes(name, sampler, queue::pack(value), &repack<T>);
}

TEST(PackedBytesOf97d2126f, ForwardedCalls) {
  check_appended("list_queues.with_counts", &queue::ListQueues::with_counts);
  check_appended("list_queues_result.counts", &queue::ListQueuesResult::counts);
  check_appended("receive_message.bytes_max", &queue::ReceiveMessage::bytes_max);
  check_bytes("cancel.withdraws", {}, placement::encode_cancel(call_id, true), &recode_forwarded);
}

TEST(PackedBytesOf97d2126f, ReceivesInFlight) {
  check_appended("flight.hold", &Flight::term, &Flight::hold_noted);

  Sampler sampler;
  auto noted = sample<command::NoteReceives>(sampler);
  sampler.fill(noted.notes.at(0).hold);
  check_bytes("note_receives.hold", sampler, encode_command(sampler, noted), &recode_command);
  check_bytes("receive_note.hold", sampler, queue::encode(noted.notes[0]), [](const Buffer& bytes) {
    return queue::encode(queue::decode_receive_note({}, bytes.view()));
  });
}

}  // namespace
}  // namespace canopy::compat
