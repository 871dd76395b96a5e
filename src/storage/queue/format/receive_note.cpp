#include "storage/queue/format/receive_note.hpp"

#include "base/codec/archive.hpp"
#include "storage/queue/format/transaction.hpp"

namespace canopy::queue {

std::string encode(const command::ReceiveNote& note) {
  Packer packer;
  packer(note.count, note.first_received);
  const command::Hold& hold = note.hold;
  if (hold.until != 0) packer(hold.until, hold.received_at, hold.term, hold.receive);
  return packer.out.take();
}

command::ReceiveNote decode_receive_note(const Position& at, std::string_view bytes) {
  Unpacker unpacker(bytes);
  command::ReceiveNote note{at};
  unpacker(note.count, note.first_received);
  command::Hold& hold = note.hold;
  if (!unpacker.finished()) unpacker(hold.until, hold.received_at, hold.term, hold.receive);
  if (!unpacker.ok()) damaged("receives of a message");
  return note;
}

}  // namespace canopy::queue
