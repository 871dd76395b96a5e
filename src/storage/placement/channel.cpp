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
// Frames that were sent at one instant are acknowledged together, so up to twice the window can be
// under way.
constexpr std::size_t window_bytes = std::size_t{8} << 20;
constexpr std::size_t echo_from_bytes = std::size_t{1} << 20;
constexpr std::size_t waiting_bytes_max = std::size_t{512} << 20;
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
  for (auto& [id, remote] : remotes_) {
    send_waiting(id, remote, now);
    if (now - remote.sent >= heartbeat_interval) send_heartbeat(id, remote, now);
  }
}

void Channel::send_batch(GatewayId id, Remote& remote, MonoTime now) {
  remote.waiting_bytes += remote.outgoing.size();
  remote.waiting.push_back({std::exchange(remote.outgoing, {}).take(), now, remote.clock});
  send_waiting(id, remote, now);
}

void Channel::send_waiting(GatewayId id, Remote& remote, MonoTime now) {
  while (!remote.waiting.empty()) {
    Batch& batch = remote.waiting.front();
    if (now - batch.closed > echo_age_max || remote.waiting_bytes > waiting_bytes_max) {
      ++remote.sequence_out;  // the gap tells the receiver of the loss
    } else {
      if (remote.unacknowledged_bytes >= window_bytes) return;
      const auto data = std::string_view(batch.bytes).substr(batch.sent, frame_data_max);
      const bool is_first = batch.sent == 0;
      batch.sent += data.size();
      const bool is_last = batch.sent == batch.bytes.size();
      remote.unacknowledged.emplace_back(now, data.size());
      remote.unacknowledged_bytes += data.size();
      send_frame(id, remote, now, is_last ? batch.echo : remote.clock,
                 (is_first ? first_frame : 0) | (is_last ? last_frame : 0), data);
      if (!is_last) continue;
    }
    remote.waiting_bytes -= batch.bytes.size();
    remote.waiting.pop_front();
  }
}

// As neither a first nor a last frame, it can pass between the frames of a batch.
void Channel::send_heartbeat(GatewayId id, Remote& remote, MonoTime now) {
  send_frame(id, remote, now, remote.clock, 0, {});
}

void Channel::send_frame(GatewayId id, Remote& remote, MonoTime now, std::uint64_t echo,
                         std::uint8_t flags, std::string_view data) {
  if (echo == remote.clock) {
    remote.sent = now;
    remote.unechoed_bytes = 0;
  }
  queue::ByteWriter frame;
  frame.reserve(data.size() + 128);
  frame.u64(id);
  frame.u64(self_);
  frame.u64(++remote.sequence_out);
  frame.u64(static_cast<std::uint64_t>(now.time_since_epoch().count()));
  frame.u64(echo);
  frame.u8(flags);
  frame.raw(data);
  send_(remote.peer, queue::buffer_from(with_mac(secret_, frame.take())));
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
  for (auto& sent = remote.unacknowledged; !sent.empty() && sent.front().first <= echo;
       sent.pop_front())
    remote.unacknowledged_bytes -= sent.front().second;
  remote.unechoed_bytes += in.rest().size();
  send_waiting(sender, remote, now);
  if (first_contact || remote.unechoed_bytes >= echo_from_bytes)
    send_heartbeat(sender, remote, now);
  const bool drops_data = !fresh && !(in.rest().empty() && remote.partial.empty());
  remote.has_loss |= !first_contact && (!consecutive || drops_data);
  if (!consecutive || !fresh || (flags & first_frame) != 0) remote.partial = std::string();
  if (!fresh) return;
  remote.wanted = now;
  remote.reachable_until = now + silence_max;
  if (std::exchange(remote.has_loss, false) && on_loss_) on_loss_(sender);

  if ((flags & first_frame) == 0 && remote.partial.empty()) return;
  // Copying keeps queued messages from pinning the link's receive buffers.
  remote.partial.append(in.rest());
  if ((flags & last_frame) != 0) {
    deliver_batch(sender, queue::buffer_from(std::exchange(remote.partial, {})), echo);
  } else if (remote.partial.size() > batch_bytes_max) {
    remote.partial = std::string();
    remote.has_loss = true;
  }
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
