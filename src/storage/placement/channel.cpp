#include "storage/placement/channel.hpp"

#include <openssl/crypto.h>

#include "base/codec/archive.hpp"
#include "base/crypto.hpp"

namespace canopy::placement {

namespace {

constexpr Duration heartbeat_interval = std::chrono::milliseconds(400);
constexpr Duration silence_max = std::chrono::seconds(2);
constexpr Duration echo_age_max = std::chrono::seconds(5);
constexpr Duration forget_after = std::chrono::minutes(1);
// Only whole frames end a silence, and TCP needs many round trips for its first large one.
constexpr std::size_t frame_data_max = std::size_t{64} << 10;
constexpr std::size_t flush_from_bytes = std::size_t{256} << 10;
constexpr std::size_t batch_bytes_max = std::size_t{96} << 20;
constexpr std::uint8_t first_frame = 1;
constexpr std::uint8_t last_frame = 2;

}  // namespace

std::string with_mac(std::string_view secret, std::string bytes) {
  const Sha256 mac = hmac_sha256(secret, bytes);
  bytes.append(view_of(mac));
  return bytes;
}

std::optional<Buffer> without_mac(std::string_view secret, const Buffer& bytes) {
  if (bytes.size() < sizeof(Sha256)) return std::nullopt;
  Buffer content = bytes.slice(0, bytes.size() - sizeof(Sha256));
  const Sha256 mac = hmac_sha256(secret, content.view());
  if (CRYPTO_memcmp(mac.data(), bytes.data() + content.size(), mac.size()) != 0)
    return std::nullopt;
  return content;
}

void Channel::watch(const GatewayAddress& gateway, MonoTime now) {
  if (gateway.id == self_ || gateway.id == 0) return;
  const auto [entry, added] = remotes_.try_emplace(gateway.id);
  entry->second.wanted = now;
  if (!added) return;
  entry->second.peer = gateway.peer;
  // The other side may remember sequences from before this side forgot it.
  entry->second.sequence_out = static_cast<std::uint64_t>(now.time_since_epoch().count());
}

bool Channel::is_reachable(GatewayId gateway, MonoTime now) const {
  const auto found = remotes_.find(gateway);
  return found != remotes_.end() && now < found->second.reachable_until;
}

std::set<GatewayId> Channel::reachable(MonoTime now) const {
  std::set<GatewayId> gateways;
  for (const auto& [id, remote] : remotes_)
    if (now < remote.reachable_until) gateways.insert(id);
  return gateways;
}

void Channel::post(GatewayId to, std::string_view message, MonoTime now) {
  const auto found = remotes_.find(to);
  if (found == remotes_.end()) return;
  found->second.outgoing.text(message);
  if (found->second.outgoing.size() >= flush_from_bytes) send_batch(to, found->second, now);
}

void Channel::flush(MonoTime now) {
  for (auto& [id, remote] : remotes_)
    if (remote.outgoing.size() > 0) send_batch(id, remote, now);
}

void Channel::tick(MonoTime now) {
  std::erase_if(remotes_,
                [now](const auto& entry) { return now - entry.second.wanted > forget_after; });
  for (auto& [id, remote] : remotes_)
    if (now - remote.sent >= heartbeat_interval) send_batch(id, remote, now);
}

void Channel::send_batch(GatewayId id, Remote& remote, MonoTime now) {
  const std::string batch = std::exchange(remote.outgoing, {}).take();
  remote.sent = now;
  std::size_t offset = 0;
  do {
    const std::string_view data = std::string_view(batch).substr(offset, frame_data_max);
    queue::ByteWriter frame;
    frame.reserve(data.size() + 128);
    frame.u64(id);
    frame.u64(self_);
    frame.u64(++remote.sequence_out);
    frame.u64(static_cast<std::uint64_t>(now.time_since_epoch().count()));
    frame.u64(remote.clock);
    frame.u8((offset == 0 ? first_frame : 0) |
             (offset + data.size() == batch.size() ? last_frame : 0));
    frame.raw(data);
    offset += data.size();
    send_(remote.peer, queue::buffer_from(with_mac(secret_, frame.take())));
  } while (offset < batch.size());
}

void Channel::receive(const Buffer& frame, MonoTime now) {
  const auto content = without_mac(secret_, frame);
  if (!content) {
    ++rejected_;
    return;
  }
  queue::ByteReader in(content->view());
  const GatewayId to = in.u64();
  const GatewayId sender = in.u64();
  const std::uint64_t sequence = in.u64();
  const std::uint64_t clock = in.u64();
  const MonoTime echo{Duration(in.u64())};
  const std::uint8_t flags = in.u8();
  if (!in.ok() || to != self_ || !remotes_.contains(sender)) return;
  Remote& remote = remotes_.at(sender);
  if (sequence <= remote.sequence_in) return;
  const bool consecutive = std::exchange(remote.sequence_in, sequence) + 1 == sequence;
  const bool fresh = echo >= now - echo_age_max;
  const bool first_contact = std::exchange(remote.clock, clock) == 0;
  if (first_contact) send_batch(sender, remote, now);
  if (!consecutive || !fresh || (flags & first_frame) != 0) remote.partial = std::string();
  if (!fresh) return;
  remote.wanted = now;
  remote.reachable_until = now + silence_max;

  if ((flags & first_frame) == 0 && remote.partial.empty()) return;
  // Copying keeps queued messages from pinning the link's receive buffers.
  remote.partial.append(in.rest());
  if ((flags & last_frame) != 0)
    deliver_batch(sender, queue::buffer_from(std::exchange(remote.partial, {})), echo);
  else if (remote.partial.size() > batch_bytes_max)
    remote.partial = std::string();
}

void Channel::deliver_batch(GatewayId from, const Buffer& batch, MonoTime sent_after) {
  queue::ByteReader in(batch.view());
  while (!in.rest().empty()) {
    const std::string_view message = in.text();
    if (!in.ok()) return;
    deliver_(from, batch.slice(batch.size() - in.rest().size() - message.size(), message.size()),
             sent_after);
  }
}

}  // namespace canopy::placement
