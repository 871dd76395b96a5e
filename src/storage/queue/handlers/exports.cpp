#include "storage/queue/handlers/exports.hpp"

#include <algorithm>

#include "base/crypto.hpp"
#include "storage/queue/state/relocation.hpp"

namespace canopy::queue {

namespace {

constexpr std::size_t export_window_max = 256;

std::string export_prefix(const QueueName& target) {
  return keys::of(keys::exported, target) + '\0';
}

std::string export_key(const QueueName& target, std::uint64_t sequence) {
  ByteWriter key;
  key.raw(export_prefix(target));
  key.u64(sequence);
  return key.take();
}

}  // namespace

void Exports::start() {
  const std::string end = keys::after(keys::of(keys::exported));
  for (std::string from = keys::of(keys::exported);;) {
    const auto cursor = state_.reader.range(from, end);
    check(*cursor);
    if (!cursor->valid()) return;
    const std::string_view key = cursor->key();
    const QueueName target =
        keys::queue_name_of(key.substr(0, key.size() - sizeof(std::uint64_t) - 1));
    from = keys::after(export_prefix(target));
    news_.insert(target);
  }
}

void Exports::add(const QueueName& target, const Entry& entry, Millis time) {
  // Sequences follow the clock, so that a store restored from a backup does not reuse any.
  std::uint64_t& sequence = state_.service.outbox;
  sequence = std::max(sequence + 1, static_cast<std::uint64_t>(time) << 12);
  state_.tx.put(export_key(target, sequence), pack(entry));
  news_.insert(target);
}

op::Import Exports::read(const QueueName& target) const {
  op::Import window{sip_hash(state_.service.key, "exports"), {}};
  const std::string prefix = export_prefix(target);
  const auto cursor = state_.reader.range(prefix, keys::after(prefix));
  for (std::size_t bytes = 0; cursor->valid() && window.messages.size() < export_window_max &&
                              bytes < state_.config.limits.move_bytes_max;
       cursor->next()) {
    const auto entry = unpack<Entry>(Buffer::copy_of(cursor->value()));
    if (!entry) damaged("exported message");
    bytes += entry->record.size();
    window.messages.push_back({keys::last_number_of(cursor->key()), entry->record});
  }
  check(*cursor);
  return window;
}

void Exports::acknowledge(const QueueName& target, const op::AcknowledgeExports& done,
                          Millis time) {
  if (done.undeliverable) state_.remote.learn(target, {}, state_.now);
  for (const std::uint64_t sequence : done.sequences) {
    const std::string key = export_key(target, sequence);
    const auto entry = read_record<Entry>(state_.tx, key);
    if (!entry) continue;
    state_.tx.erase(key);
    const bool returning = entry->source.name.empty();
    if (done.undeliverable && returning && state_.term != 0)
      ++state_.discards[target].moves_dropped;
    if (done.undeliverable && !returning) {
      add(entry->source, {{}, entry->record}, time);
    } else if (Queue* source =
                   state_.catalogue.find(returning ? target : entry->source, state_.now)) {
      if (source->moving > 0 && --source->moving == 0) state_.stir(source->number());
    }
  }
}

}  // namespace canopy::queue
