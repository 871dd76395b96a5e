#include "storage/queue/format/receipt_handle.hpp"

#include <cstddef>

#include "base/base64.hpp"
#include "base/codec/bytes.hpp"
#include "base/crypto.hpp"

namespace canopy::queue {

namespace {

constexpr std::uint8_t receipt_handle_version = 1;
constexpr std::size_t mac_size = 8;

}  // namespace

std::string seal(const ReceiptHandle& handle, std::uint64_t key_id, const SecretKey& key) {
  ByteWriter out;
  out.reserve(64);
  out.u8(receipt_handle_version);
  out.varint(key_id);
  out.varint(handle.queue);
  out.varint(handle.shard);
  out.u64(handle.at.lane);
  out.varint(static_cast<std::uint64_t>(handle.at.time));
  out.varint(handle.at.sequence);
  out.varint(handle.term);
  out.varint(handle.receive);
  out.u64(sip_hash(key, out.view()));
  return to_base64url(out.view());
}

std::uint64_t shard_of_handle(std::string_view text) {
  const std::string bytes = from_base64url(text.substr(0, 16)).value_or("");
  ByteReader in(bytes);
  in.u8();
  in.varint();  // the key's id
  in.varint();  // the queue
  return in.varint();
}

std::optional<ReceiptHandle> open_handle(std::string_view text, const SecretKey& key) {
  const auto bytes = from_base64url(text);
  if (!bytes || bytes->size() < mac_size) return std::nullopt;
  const std::string_view sealed(bytes->data(), bytes->size() - mac_size);
  if (ByteReader(std::string_view(*bytes).substr(sealed.size())).u64() != sip_hash(key, sealed)) {
    return std::nullopt;
  }
  ByteReader in(sealed);
  ReceiptHandle handle;
  const std::uint8_t written_by = in.u8();
  in.varint();  // the key's id
  handle.queue = in.varint();
  handle.shard = in.varint();
  handle.at.lane = in.u64();
  handle.at.time = static_cast<Millis>(in.varint());
  handle.at.sequence = in.varint();
  handle.term = in.varint();
  handle.receive = in.varint();
  if (written_by != receipt_handle_version || !in.finished()) return std::nullopt;
  return handle;
}

}  // namespace canopy::queue
