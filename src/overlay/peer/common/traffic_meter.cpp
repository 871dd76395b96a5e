#include "overlay/peer/common/traffic_meter.hpp"

#include <algorithm>

#include <boost/container/static_vector.hpp>

#include "base/mix.hpp"
#include "base/text.hpp"
#include "base/text/daemon_groups.hpp"
#include "overlay/interest/index.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::peer {
namespace {

// `seed` is the hash of the creator. This runs for every message, so unlike interest::hash_name()
// it leaves the final mixing to the table.
[[gnu::always_inline]] inline std::uint64_t meter_key(std::string_view name,
                                                      std::uint64_t seed) noexcept {
  constexpr std::size_t word = sizeof(std::uint64_t);
  std::uint64_t hash = seed + name.size() * 0x9e3779b97f4a7c15;
  if (name.size() < word) {
    std::uint64_t bytes = 0;
    for (const char byte : name) bytes = bytes << 8 | static_cast<std::uint8_t>(byte);
    return hash ^ bytes;
  }
  const char* const last = name.data() + name.size() - word;
  for (const char* next = name.data(); next < last; next += word)
    hash = mix64(hash ^ wire::load_big_endian<std::uint64_t>(next));
  return hash ^ wire::load_big_endian<std::uint64_t>(last);
}

}  // namespace

void TrafficMeter::count(const wire::GroupName& name, const wire::Batch& batch) {
  if (!current_.is_open()) return;
  const bool is_internal =
      name.creator.starts_with("$canopy-") || name.name == placement_group_name;
  if (is_internal) return;
  const std::uint64_t seed = interest::hash_text(name.creator);
  current_.messages += batch.count;
  if (name.name.empty()) return count_named(batch, name.creator, seed);
  const std::size_t framing = batch.count > 1 ? batch.count * wire::batch_prefix_size : 0;
  Count& count = find_or_add(name.name, name.creator, seed);
  count.messages += batch.count;
  count.bytes += batch.body.size() - framing;
  current_.bytes += batch.body.size() - framing;
}

// Nearly all of the time goes into cache misses: another thread has written the batch, and the
// table is evicted between batches. With one loop to read and one to count, the misses overlap.
void TrafficMeter::count_named(const wire::Batch& batch, const std::string& creator,
                               std::uint64_t seed) {
  constexpr std::size_t lookahead = 8;  // entries, if they are all as large as the current one
  struct Item {
    std::uint64_t key;
    std::string_view name;
    std::size_t bytes;
  };
  boost::container::static_vector<Item, 64> items;
  for (wire::BatchReader reader(batch.body.view(), batch.count); !reader.done(); items.clear()) {
    while (!reader.done() && items.size() < items.capacity()) {
      const wire::NamedEntry entry = wire::NamedEntry::parse(reader.next());
      const std::size_t ahead = lookahead * (wire::batch_prefix_size + entry.size());
      __builtin_prefetch(reader.rest().data() + std::min(ahead, reader.rest().size()));
      items.push_back({meter_key(entry.name, seed), entry.name, entry.content.size()});
    }
    for (const Item& item : items) {
      const auto found = current_.names.find(item.key);
      Count& count =
          found != current_.names.end() ? found->second : find_or_add(item.name, creator, seed);
      ++count.messages;
      count.bytes += item.bytes;
      current_.bytes += item.bytes;
    }
  }
}

TrafficMeter::Count& TrafficMeter::find_or_add(std::string_view name, const std::string& creator,
                                               std::uint64_t seed) {
  if (interest::is_any_inbox(name)) name = all_inboxes;
  // A long name counts for the pattern of its first segments.
  std::string shortened;
  if (name.size() > max_name_size) {
    shortened.append(name.substr(0, name.rfind('.', max_name_size - 2) + 1));
    shortened.push_back('>');
    name = shortened;
  }
  if (current_.names.size() == names_max) drop_quiet_names();
  const auto [found, added] = current_.names.try_emplace(meter_key(name, seed));
  if (added) found->second.name = {std::string(name), creator};
  return found->second;
}

void TrafficMeter::drop_quiet_names() {
  std::vector<std::uint64_t> counts;
  counts.reserve(current_.names.size());
  for (const auto& [hash, count] : current_.names) counts.push_back(count.messages);
  const auto middle = counts.begin() + std::ssize(counts) / 2;
  std::nth_element(counts.begin(), middle, counts.end());
  boost::unordered::erase_if(current_.names,
                             [&](const auto& entry) { return entry.second.messages <= *middle; });
}

void TrafficMeter::note_slow(Subscriber subscriber, SlowState state, std::uint64_t lost) {
  if (!current_.is_open()) return;
  if (current_.slow.size() == slow_max && !current_.slow.contains(subscriber)) return;
  Slow& slow = current_.slow[std::move(subscriber)];
  slow = {std::max(slow.state, state), slow.lost + lost};
}

void TrafficMeter::end_window(MonoTime now) {
  current_.length = std::max<Duration>(now - started_, std::chrono::milliseconds(1));
}

const TrafficMeter::Count* TrafficMeter::Window::find(std::string_view creator,
                                                      std::string_view name) const {
  const auto found = names.find(meter_key(name, interest::hash_text(creator)));
  return found == names.end() ? nullptr : &found->second;
}

std::vector<std::pair<const TrafficMeter::Count*, double>> TrafficMeter::Window::sample(
    std::size_t size, std::uint64_t salt,
    const std::function<bool(const wire::GroupName&)>& admits) const {
  // The second member is a name's priority, until the last loop replaces it by the estimate.
  std::vector<std::pair<const Count*, double>> chosen;
  for (const auto& [hash, count] : names) {
    // The top 53 bits of the hash give a uniform number in (0, 1].
    const double chance = static_cast<double>((mix64(hash ^ salt) >> 11) + 1) * 0x1p-53;
    if (admits(count.name))
      chosen.emplace_back(&count, static_cast<double>(count.messages) / chance);
  }
  double threshold = 0;
  if (chosen.size() > size) {
    std::nth_element(chosen.begin(), chosen.begin() + static_cast<std::ptrdiff_t>(size),
                     chosen.end(),
                     [](const auto& one, const auto& other) { return one.second > other.second; });
    threshold = chosen[size].second;
    chosen.resize(size);
  }
  for (auto& [count, estimate] : chosen)
    estimate = std::max(static_cast<double>(count->messages), threshold);
  return chosen;
}

}  // namespace canopy::peer
