#include "storage/queue/format/service_record.hpp"

#include <algorithm>

#include "base/codec/archive.hpp"

namespace canopy::queue {

namespace {
constexpr std::uint8_t service_record_version = 1;
constexpr std::size_t origins_max = 64;

void service_fields(auto& f, auto& r) {
  f(r.queues, r.tasks, r.outbox, r.outbox_delivered, r.term, r.time, r.key_id, r.key);
}
}  // namespace

bool ServiceRecord::take(const Command& command) {
  const auto found = std::ranges::find(last_commands, command.origin, &LastCommand::origin);
  if (found == last_commands.end()) {
    if (last_commands.size() >= origins_max) last_commands.erase(last_commands.begin());
    last_commands.push_back({command.origin, command.sequence});
    return true;
  }
  if (command.sequence <= found->sequence) return false;
  found->sequence = command.sequence;
  std::rotate(found, found + 1, last_commands.end());
  return true;
}

std::string encode(const ServiceRecord& record) {
  Packer packer;
  packer(service_record_version);
  service_fields(packer, record);
  packer(record.last_commands.size());
  for (const auto& last : record.last_commands) {
    packer.out.u64(last.origin.peer);
    packer(last.origin.incarnation, last.sequence);
  }
  return packer.out.take();
}

std::optional<ServiceRecord> decode_service_record(std::string_view bytes) {
  Unpacker unpacker(bytes);
  ByteReader& in = unpacker.in;
  if (in.u8() != service_record_version) return std::nullopt;
  ServiceRecord record;
  service_fields(unpacker, record);
  for (std::size_t left = in.count(); left > 0 && in.ok(); --left) {
    ServiceRecord::LastCommand& last = record.last_commands.emplace_back();
    last.origin.peer = in.u64();
    unpacker(last.origin.incarnation, last.sequence);
  }
  return in.finished() ? std::optional(record) : std::nullopt;
}

}  // namespace canopy::queue
