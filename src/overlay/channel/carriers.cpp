#include "overlay/channel/carriers.hpp"

#include <algorithm>

namespace canopy::channel {
namespace {

constexpr std::size_t carriers_max = 32;
// A ring of N peers takes about N tries. With another root, a carrier still works.
constexpr int name_tries_max = 4096;
// Each load costs a frame to every peer, so it waits for more messages.
constexpr Duration load_delay_max = std::chrono::milliseconds(5);

}  // namespace

Carriers::Carrier* Carriers::find(const wire::Peers& peers) {
  if (carriers_.size() >= carriers_max && !carriers_.contains(peers)) return nullptr;
  const auto [found, is_new] = carriers_.try_emplace(peers);
  Carrier& carrier = found->second;
  carrier.used_at = host_.env.now();
  if (!is_new) return &carrier;
  carrier.id = host_.env.random().next();
  for (int tries = 0; tries < name_tries_max &&
                      !host_.pastry.is_root(scribe::group_id(carrier_group(carrier.id), Id::bits));
       ++tries)
    ++carrier.id;
  carrier.joining.insert(peers.begin(), peers.end());
  invite(carrier);
  return &carrier;
}

void Carriers::invite(Carrier& carrier) {
  interest::pb::Frame frame;
  frame.set_carry(carrier.id);
  for (const PeerRef peer : carrier.joining) host_.send(peer, frame);
  carrier.starts_by =
      host_.env.now() + 2 * host_.heartbeat() + host_.pastry.round_trips().for_answer();
}

void Carriers::on_joined(PeerRef from, std::uint64_t id) {
  for (auto& [peers, carrier] : carriers_)
    if (carrier.id == id) carrier.joining.erase(from);
}

void Carriers::doubt(PeerRef peer) {
  interest::pb::Frame frame;
  for (auto& [peers, carrier] : carriers_) {
    frame.set_carry(carrier.id);
    if (std::ranges::binary_search(peers, peer) && carrier.joining.insert(peer).second)
      host_.send(peer, frame);
  }
}

Carriers::Place Carriers::add(Carrier& carrier, const wire::NamedEntry& entry) {
  if (!carrier.writer.has_room_for(entry.size() + load_prefix_size)) seal(carrier);
  if (carrier.writer.count() == 0) {
    waiting_.insert(carrier.open_load = ++last_load_);
    carrier.opened_at = host_.env.now();
  }
  ++carried_;
  entry.append_to(carrier.writer);
  return {carrier.open_load, static_cast<std::uint16_t>(carrier.writer.count() - 1)};
}

void Carriers::seal(Carrier& carrier) {
  const wire::Batch batch = carrier.writer.finish();
  char* const to = carrier.writer.append(load_prefix_size + batch.body.size());
  wire::store_big_endian(to, carrier.open_load);
  wire::store_big_endian(to + sizeof(carrier.open_load), batch.count);
  wire::copy_bytes(batch.body.view(), to + load_prefix_size);
  carrier.unsent.emplace_back(carrier.open_load, carrier.writer.finish().body);
}

bool Carriers::flush() {
  if (carriers_.empty()) return false;
  const MonoTime now = host_.env.now();
  const std::size_t before = waiting_.size();
  for (auto& [peers, carrier] : carriers_) {
    carrier.started |= carrier.joining.empty() || now >= carrier.starts_by;
    if (now >= carrier.starts_by) invite(carrier);
    host_.env.wake_at(carrier.starts_by);
    if (!carrier.started) continue;
    if (carrier.writer.count() != 0) {
      const MonoTime due = carrier.opened_at + load_delay_max;
      now >= due ? seal(carrier) : host_.env.wake_at(due);
    }
    // If a load is lost, its receivers refuse the frames that refer to it.
    for (auto& [load, body] : std::exchange(carrier.unsent, {})) {
      host_.scribe.publish(carrier_group(carrier.id), wire::AckMode::root, std::move(body),
                           [](const scribe::PublishOutcome&) {});
      waiting_.erase(load);
    }
  }
  std::erase_if(carriers_, [&](const auto& entry) {
    const Carrier& carrier = entry.second;
    return carrier.started && now > carrier.used_at + carrier_lifetime * host_.heartbeat();
  });
  return waiting_.size() != before;
}

void Carriers::collect_peers(std::vector<PeerRef>& in_use) const {
  for (const auto& [peers, carrier] : carriers_)
    in_use.insert(in_use.end(), peers.begin(), peers.end());
}

}  // namespace canopy::channel
