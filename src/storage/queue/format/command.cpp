#include "storage/queue/format/command.hpp"

#include <algorithm>
#include <utility>

#include "base/codec/archive.hpp"

namespace canopy::queue {

namespace {

constexpr std::uint8_t command_version = 1;

// --- What each struct is made of: one description for both directions. ---

void fields(auto& f, command::Begin& c) { f(c.secret); }
void fields(auto& f, command::CreateQueue& c) {
  f(c.queue, c.attributes, c.tags);
  f.added(c.may_shard, c.may_shard);
}
void fields(auto& f, command::DeleteQueue& c) { f(c.queue); }
void fields(auto& f, command::SetAttributes& c) { f(c.queue, c.changes); }
void fields(auto& f, command::SetTags& c) {
  f(c.queue, c.set, c.removed);
  f.added(c.tags_max, c.tags_max.has_value());
}
void fields(auto& f, command::AddPermission& c) {
  f(c.queue, c.label, c.accounts, c.actions);
  f.added(c.limits, c.limits.has_value());
}
void fields(auto& f, command::RemovePermission& c) { f(c.queue, c.label); }
void fields(auto& f, command::Purge& c) { f(c.queue); }
void fields(auto& f, command::Send& c) { f(c.queue, c.messages); }
void fields(auto& f, command::Receive& c) {
  f(c.queue, c.visible_at, c.head, c.messages);
  f.added(c.attempt);
}
void fields(auto& f, command::Remove& c) { f(c.queue, c.head, c.messages); }
void fields(auto& f, command::SetVisibility& c) { f(c.queue, c.messages); }
void fields(auto& f, command::NoteReceives& c) {
  f(c.queue, c.notes);
  // The holds come last, and a stored command may end before them.
  const bool held =
      std::ranges::any_of(c.notes, [](const auto& note) { return note.hold.until != 0; });
  for (command::ReceiveNote& note : c.notes) f.added(note.hold, held);
}
void fields(auto& f, command::PlaceGroup& c) { f(c.queue, c.group, c.available); }
void fields(auto& f, command::MoveOut& c) {
  f(c.queue, c.head, c.task, c.messages);
  f.added(c.exported, c.exported);
}
void fields(auto& f, command::Deliver& c) { f(c.queue, c.source, c.messages); }
void fields(auto& f, command::Delivered& c) { f(c.through); }
void fields(auto& f, command::PartitionOp& c) { f(c.queue, c.operation); }
void fields(auto& f, command::Housekeeping& c) { f(c.queue, c.next, c.forget_before); }
void fields(auto& f, command::StartTask& c) {
  f(c.queue, c.destination_arn, c.messages_per_second_max, c.to_move);
}
void fields(auto& f, command::EndTask& c) { f(c.queue, c.task, c.status, c.reason); }
void fields(auto& f, command::AddBridge& c) {
  f(c.queue, c.group);
  f.added(c.position, c.position != StreamPosition{});
  f.added(c.cursor, c.position != StreamPosition{});
}
void fields(auto& f, command::RemoveBridge& c) { f(c.queue, c.group); }
void fields(auto& f, command::SendMulticasts& c) {
  f(c.queue, c.group, c.counted, c.messages);
  f.added(c.position, c.position != StreamPosition{});
  f.added(c.cursor, c.position != StreamPosition{} && !c.cursor.empty());
}

void fields(auto& f, command::WriteRecords& c) { f(c.queue, c.changes); }
void fields(auto& f, RecordChange& c) { f(c.key, c.value, c.end); }
void fields(auto& f, command::PolicyLimits& l) { f(l.bytes_max, l.statements_max); }
void fields(auto& f, StreamPosition& p) { f(p.epoch, p.sequence); }
void fields(auto& f, QueueName& n) { f(n.region, n.account, n.name); }
void fields(auto& f, Position& p) { f(p.lane, p.time, p.sequence); }
void fields(auto& f, command::NewMessage& m) {
  f(m.lane, m.due, m.group, m.deduplication, m.id, m.record);
}
void fields(auto& f, command::ReceivedMessage& m) {
  f(m.group, m.sequence, m.receive, m.count, m.first_received);
}
void fields(auto& f, command::MessagePlace& m) { f(m.at, m.group); }
void fields(auto& f, command::NewVisibility& m) {
  f(m.group, m.sequence, m.receive, m.visible_at, m.undo);
}
void fields(auto& f, command::ReceiveNote& n) { f(n.at, n.count, n.first_received); }
void fields(auto& f, command::Hold& h) { f(h.until, h.received_at, h.term, h.receive); }
void fields(auto& f, command::MovedMessage& m) { f(m.from, m.target, m.record); }
void fields(auto& f, command::Delivery& d) { f(d.sequence, d.message); }
void fields(auto& f, BridgedGroup& g) { f(g.name, g.creator); }
void fields(auto& f, BridgeCounts& c) {
  for_each_count([&](const char*, auto count) { f(c.*count); });
}
void fields(auto& f, MulticastId& i) { f(i.publisher, i.incarnation, i.sequence); }
void fields(auto& f, command::BridgedMessage& m) { f(m.id, m.message); }

void fields(auto& f, Uuid& u) { f(u.bytes); }

struct CommandLists {};
using Encoder = Packer<CommandLists>;
using Decoder = Unpacker<CommandLists>;

}  // namespace

Buffer encode(const Command& command) {
  Encoder encoder;
  std::size_t expected_bytes = 256;
  if (const auto* send = get_if<command::Send>(&command.body))
    for (const command::NewMessage& message : send->messages)
      expected_bytes += sizeof message + message.record.size();
  if (const auto* write = get_if<command::WriteRecords>(&command.body))
    for (const RecordChange& change : write->changes)
      expected_bytes +=
          sizeof change + change.key.size() + (change.value ? change.value->size() : 0);
  encoder.out.reserve(expected_bytes);
  encoder(command_version, command.body.index(), command.time);
  encoder.out.u64(command.origin.peer);
  encoder(command.origin.incarnation, command.sequence);
  visit(encoder, command.body);
  return buffer_from(encoder.out.take());
}

std::optional<Command> decode_command(const Buffer& record) {
  Decoder decoder(record);
  if (decoder.in.u8() != command_version) return std::nullopt;
  const std::uint8_t kind = decoder.in.u8();
  Command command;
  command.time = decoder.in.zigzag();
  command.origin.peer = decoder.in.u64();
  command.origin.incarnation = decoder.in.varint();
  command.sequence = decoder.in.varint();
  if (!command.body.emplace_at(kind)) return std::nullopt;
  visit(decoder, command.body);
  // A later version may have appended fields.
  if (!decoder.in.ok()) return std::nullopt;
  return command;
}

}  // namespace canopy::queue
