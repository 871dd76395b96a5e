// The members and enumerators that serialised types had in 8ee1399. Stored data and forwarded calls
// depend on their order. If a type moves or a member is renamed, follow it here, and change nothing
// else.
#pragma once

#include <canopy/bridge.hpp>

#include "compat/numbered_from.hpp"
#include "compat/sampler.hpp"
#include "gateway/cluster/placement_group.hpp"
#include "storage/dispatch/ring_directory.hpp"
#include "storage/placement/call_codec.hpp"
#include "storage/placement/ownership.hpp"
#include "storage/queue/format/command.hpp"
#include "storage/queue/format/definition.hpp"
#include "storage/queue/handlers/exports.hpp"
#include "storage/queue/state/relocation.hpp"
#include "storage/queue/state/standard_messages.hpp"
#include "storage/topic/state/records.hpp"

namespace canopy::compat {

namespace command = queue::command;
namespace op = queue::op;

// Two stored types are private. An explicit instantiation may name them nevertheless.
struct FlightsTag {
  friend auto private_type(FlightsTag);
};
struct KnownStoreTag {
  friend auto private_type(KnownStoreTag);
};
template <class Tag, class T>
struct NamePrivateType {
  friend auto private_type(Tag) { return T(); }
};
template struct NamePrivateType<FlightsTag, queue::StandardMessages::Flights>;
template struct NamePrivateType<KnownStoreTag, routing::RingDirectory::Store>;
using Flights = decltype(private_type(FlightsTag()));
using Flight = Flights::mapped_type;
using KnownStore = decltype(private_type(KnownStoreTag()));

using Code = queue::ErrorCode;
static_assert(numbered_from(
    0, Code::access_denied, Code::batch_entry_ids_not_distinct, Code::batch_request_too_long,
    Code::empty_batch_request, Code::internal_failure, Code::invalid_attribute_name,
    Code::invalid_attribute_value, Code::invalid_batch_entry_id, Code::invalid_message_contents,
    Code::invalid_parameter_value, Code::message_not_inflight, Code::missing_parameter,
    Code::over_limit, Code::purge_queue_in_progress, Code::queue_deleted_recently,
    Code::queue_does_not_exist, Code::queue_name_exists, Code::receipt_handle_is_invalid,
    Code::request_throttled, Code::resource_not_found, Code::service_unavailable,
    Code::too_many_entries_in_batch_request, Code::unsupported_operation));
using WriteKind = store::Batch::Kind;
static_assert(numbered_from(0, WriteKind::put, WriteKind::erase, WriteKind::erase_put_once,
                            WriteKind::erase_range));
using FlightState = decltype(Flight::state);
static_assert(numbered_from(0, FlightState::in_flight, FlightState::returned,
                            FlightState::removing));
static_assert(numbered_from(0, topic::MessageType::notification,
                            topic::MessageType::subscription_confirmation,
                            topic::MessageType::unsubscribe_confirmation));
using SubscriptionState = topic::SubscriptionRecord::State;
static_assert(numbered_from(0, SubscriptionState::pending, SubscriptionState::confirmed,
                            SubscriptionState::deactivated));

// Parts of several records
RELEASED_MEMBERS(Endpoint, host, port)
RELEASED_MEMBERS(PeerDescriptor, id, incarnation, name, addresses, roles, zone)
RELEASED_MEMBERS(Uuid, bytes)
RELEASED_MEMBERS(StreamPosition, epoch, sequence)
RELEASED_MEMBERS(GroupName, name, creator)
RELEASED_MEMBERS(BridgeCounts, sent, duplicates, late, unseen, lost, refused, encoded,
                 headers_left_out)
RELEASED_MEMBERS(BridgeInfo, group, queue, queue_url, joined, problem, counts)
RELEASED_MEMBERS(store::Batch::Write, kind, key, value, retired)
RELEASED_MEMBERS(queue::Position, lane, time, sequence)
RELEASED_MEMBERS(queue::Error, code, message, log_hint, not_executed, redirect)

// Forwarded calls and their results
RELEASED_MEMBERS(queue::QueueName, region, account, name)
RELEASED_MEMBERS(queue::Caller, account, principal, source_ip, secure_transport, local, source_arn)
RELEASED_MEMBERS(queue::MessageAttribute, type, binary, value)
RELEASED_MEMBERS(queue::CreateQueue, queue, attributes, tags)
RELEASED_MEMBERS(queue::CreateQueueResult, queue)
RELEASED_MEMBERS(queue::DeleteQueue, queue)
RELEASED_MEMBERS(queue::GetQueueUrl, queue)
RELEASED_MEMBERS(queue::GetQueueUrlResult, queue)
RELEASED_MEMBERS(queue::ListQueues, region, account, prefix, results_max, next_token,
                 containing_messages_only)
RELEASED_MEMBERS(queue::ListQueuesResult, queues, next_token)
RELEASED_MEMBERS(queue::GetQueueAttributes, queue, names)
RELEASED_MEMBERS(queue::GetQueueAttributesResult, attributes)
RELEASED_MEMBERS(queue::SetQueueAttributes, queue, attributes)
RELEASED_MEMBERS(queue::PurgeQueue, queue)
RELEASED_MEMBERS(queue::TagQueue, queue, tags)
RELEASED_MEMBERS(queue::UntagQueue, queue, keys)
RELEASED_MEMBERS(queue::ListQueueTags, queue)
RELEASED_MEMBERS(queue::ListQueueTagsResult, tags)
RELEASED_MEMBERS(queue::AddPermission, queue, label, accounts, actions)
RELEASED_MEMBERS(queue::RemovePermission, queue, label)
RELEASED_MEMBERS(queue::SendEntry, id, body, attributes, trace_header, delay_seconds,
                 deduplication_id, group_id, trace_of_request)
RELEASED_MEMBERS(queue::Sent, id, message_id, body_md5, attributes_md5, system_attributes_md5,
                 sequence_number)
RELEASED_MEMBERS(queue::BatchFailure, id, error)
RELEASED_MEMBERS(queue::SendMessage, queue, entry)
RELEASED_MEMBERS(queue::SendMessageBatch, queue, entries)
RELEASED_MEMBERS(queue::SendMessageBatchResult, successful, failed)
RELEASED_MEMBERS(queue::ReceiveMessage, queue, messages_max, visibility_timeout, wait_time_seconds,
                 attempt_id, system_attribute_names, message_attribute_names)
RELEASED_MEMBERS(queue::Message, message_id, receipt_handle, body, body_md5, attributes,
                 message_attributes, attributes_md5)
RELEASED_MEMBERS(queue::ReceiveMessageResult, messages)
RELEASED_MEMBERS(queue::PeekMessage, queue, messages_max, show_invisible, show_delayed, any_region)
RELEASED_MEMBERS(queue::DeleteEntry, id, receipt_handle)
RELEASED_MEMBERS(queue::DeleteMessage, queue, receipt_handle)
RELEASED_MEMBERS(queue::DeleteMessageBatch, queue, entries)
RELEASED_MEMBERS(queue::VisibilityEntry, id, receipt_handle, visibility_timeout)
RELEASED_MEMBERS(queue::ChangeMessageVisibility, queue, receipt_handle, visibility_timeout)
RELEASED_MEMBERS(queue::ChangeMessageVisibilityBatch, queue, entries)
RELEASED_MEMBERS(queue::BatchResult, successful, failed)
RELEASED_MEMBERS(queue::ListDeadLetterSourceQueues, queue, results_max, next_token)
RELEASED_MEMBERS(queue::StartMessageMoveTask, source_arn, destination_arn, messages_per_second_max)
RELEASED_MEMBERS(queue::StartMessageMoveTaskResult, task_handle)
RELEASED_MEMBERS(queue::CancelMessageMoveTask, task_handle)
RELEASED_MEMBERS(queue::CancelMessageMoveTaskResult, moved)
RELEASED_MEMBERS(queue::ListMessageMoveTasks, source_arn, results_max)
RELEASED_MEMBERS(queue::MessageMoveTask, task_handle, status, source_arn, destination_arn,
                 messages_per_second_max, moved, to_move, failure_reason, started_ms)
RELEASED_MEMBERS(queue::ListMessageMoveTasksResult, tasks)
RELEASED_MEMBERS(queue::BridgedGroup, name, creator)
RELEASED_MEMBERS(queue::BridgeName, queue, group)
RELEASED_MEMBERS(queue::Bridge, name, counts, position)
RELEASED_MEMBERS(queue::AddBridge, bridge)
RELEASED_MEMBERS(queue::RemoveBridge, bridge)
RELEASED_MEMBERS(queue::ListBridgesResult, bridges)
RELEASED_MEMBERS(queue::MulticastId, publisher, incarnation, sequence)
RELEASED_MEMBERS(queue::Multicast, id, headers, body)
RELEASED_MEMBERS(queue::SendMulticasts, bridge, shown_group, multicasts, lost, position)
RELEASED_MEMBERS(queue::ExtensionCall, extension, queue, body, creates)
RELEASED_MEMBERS(queue::ExtensionResult, bodies)
RELEASED_MEMBERS(queue::Record, key, value)
RELEASED_MEMBERS(queue::RecordChange, key, value, end)
RELEASED_MEMBERS(queue::WriteRecords, queue, number, changes)
RELEASED_MEMBERS(queue::ReadRecords, first, end, count_max, bytes_max, keys, queue, number)
RELEASED_MEMBERS(queue::Records, records, next, number)
RELEASED_MEMBERS(queue::ListHiddenQueues, next_token)
RELEASED_MEMBERS(queue::PartitionId, pool, index)
RELEASED_MEMBERS(queue::Home, partition, generation)
RELEASED_MEMBERS(placement::GiveBack, partition, queue, handles)

// Partition operations and migration
RELEASED_MEMBERS(op::Learn, definition)
RELEASED_MEMBERS(op::LearnSources, definitions)
RELEASED_MEMBERS(op::NameInfo, name, generation, created)
RELEASED_MEMBERS(op::NamePage, names, more, has_arrivals, has_exports)
RELEASED_MEMBERS(op::StalledArrival, name, session, source)
RELEASED_MEMBERS(op::Work, export_targets, wanted_facts, arrivals)
RELEASED_MEMBERS(op::ExportedMessage, sequence, record)
RELEASED_MEMBERS(op::Import, sender, messages)
RELEASED_MEMBERS(op::AcknowledgeExports, sequences, undeliverable)
RELEASED_MEMBERS(op::Mirror, definition)
RELEASED_MEMBERS(op::BeginCopy, session)
RELEASED_MEMBERS(op::ReadCopy, session)
RELEASED_MEMBERS(op::Freeze, session)
RELEASED_MEMBERS(op::Commit, session, home)
RELEASED_MEMBERS(op::Resolve, session)
RELEASED_MEMBERS(op::BeginArrival, session, source)
RELEASED_MEMBERS(op::Handover, definition, counters, bridges, flights, term, receives, tasks, time,
                 generation)
RELEASED_MEMBERS(op::Copy, session, writes, messages, caught_up, handover)
RELEASED_MEMBERS(op::EndArrival, session, committed)
RELEASED_MEMBERS(op::Vacate, target)
RELEASED_MEMBERS(op::Forget, generation)
RELEASED_MEMBERS(op::Seal, sealed)
RELEASED_MEMBERS(queue::RedirectRecord, home, session)
RELEASED_MEMBERS(queue::ArrivalRecord, session, source, number, handover)
RELEASED_MEMBERS(queue::ClusterTraits, generation, handle_key, handle_number, term_offset, shards,
                 revision)
RELEASED_MEMBERS(queue::Definition, number, name, created, modified, attributes, tags,
                 scope_changed, cluster)
RELEASED_MEMBERS(queue::Exports::Entry, source, record)
RELEASED_MEMBERS(Flight, state, since, received_at, first_received, receive, count, count_noted)

// Placement
RELEASED_MEMBERS(placement::GatewayAddress, id, peer)
RELEASED_MEMBERS(routing::GatewayNotice, gateway, version)
RELEASED_MEMBERS(routing::MoveNotice, name, home)
RELEASED_MEMBERS(routing::RemovalNotice, pool)
RELEASED_MEMBERS(KnownStore, queues, removed)

// Topics
RELEASED_MEMBERS(topic::Definition, attributes, tags, data_protection_policy, bridged)
RELEASED_MEMBERS(topic::Original, id, number, time)
RELEASED_MEMBERS(topic::SubscriptionRecord, number, arn, owner, principal, protocol, endpoint,
                 attributes, state, since, token, token_expiry, authenticated,
                 authenticate_on_unsubscribe, trusted)
RELEASED_MEMBERS(topic::Message, type, number, id, time, content, subject, structured, base_url,
                 trail, recipient, token)
RELEASED_MEMBERS(topic::Delivery, type, message_id, time, content, raw, trail, failures)

// Log records
RELEASED_MEMBERS(command::Begin, secret)
RELEASED_MEMBERS(command::CreateQueue, queue, attributes, tags, may_shard)
RELEASED_MEMBERS(command::DeleteQueue, queue)
RELEASED_MEMBERS(command::SetAttributes, queue, changes)
RELEASED_MEMBERS(command::SetTags, queue, set, removed, tags_max)
RELEASED_MEMBERS(command::PolicyLimits, bytes_max, statements_max)
RELEASED_MEMBERS(command::AddPermission, queue, label, accounts, actions, limits)
RELEASED_MEMBERS(command::RemovePermission, queue, label)
RELEASED_MEMBERS(command::Purge, queue)
RELEASED_MEMBERS(command::NewMessage, lane, due, group, deduplication, id, record)
RELEASED_MEMBERS(command::Send, queue, messages)
RELEASED_MEMBERS(command::ReceivedMessage, group, sequence, receive, count, first_received)
RELEASED_MEMBERS(command::Receive, queue, visible_at, head, messages, attempt)
RELEASED_MEMBERS(command::MessagePlace, at, group)
RELEASED_MEMBERS(command::Remove, queue, head, messages)
RELEASED_MEMBERS(command::NewVisibility, group, sequence, receive, visible_at, undo)
RELEASED_MEMBERS(command::SetVisibility, queue, messages)
RELEASED_MEMBERS(command::ReceiveNote, at, count, first_received)
RELEASED_MEMBERS(command::NoteReceives, queue, notes)
RELEASED_MEMBERS(command::PlaceGroup, queue, group, available)
RELEASED_MEMBERS(command::MovedMessage, from, target, record)
RELEASED_MEMBERS(command::MoveOut, queue, head, task, messages, exported)
RELEASED_MEMBERS(command::Delivery, sequence, message)
RELEASED_MEMBERS(command::Deliver, queue, source, messages)
RELEASED_MEMBERS(command::Delivered, through)
RELEASED_MEMBERS(command::Housekeeping, queue, next, forget_before)
RELEASED_MEMBERS(command::StartTask, queue, destination_arn, messages_per_second_max, to_move)
RELEASED_MEMBERS(command::EndTask, queue, task, status, reason)
RELEASED_MEMBERS(command::AddBridge, queue, group)
RELEASED_MEMBERS(command::RemoveBridge, queue, group)
RELEASED_MEMBERS(command::BridgedMessage, id, message)
RELEASED_MEMBERS(command::SendMulticasts, queue, group, counted, messages, position)
RELEASED_MEMBERS(command::PartitionOp, queue, operation)
RELEASED_MEMBERS(command::WriteRecords, queue, changes)

// Types that 97d2126f added
RELEASED_MEMBERS(command::Hold, until, received_at, term, receive)

}  // namespace canopy::compat
