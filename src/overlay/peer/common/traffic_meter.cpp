#include "overlay/peer/common/traffic_meter.hpp"

#include <algorithm>

#include "base/mix.hpp"
#include "base/text.hpp"
#include "base/text/daemon_groups.hpp"
#include "overlay/interest/index.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::peer {

void TrafficMeter::count(const wire::GroupName& name, const wire::Batch& batch) {
  if (current_.length != Duration::zero() || name.creator.starts_with("$canopy-") ||
      name.name == placement_group_name)
    return;
  const std::size_t framing = batch.count > 1 ? batch.count * wire::batch_prefix_size : 0;
  if (!name.name.empty())
    return add(name.name, name.creator, batch.count, batch.body.size() - framing);
  std::string_view run;
  std::size_t messages = 0;
  std::size_t bytes = 0;
  for (wire::BatchReader reader(batch.body.view(), batch.count); !reader.done(); ++messages) {
    const wire::NamedEntry entry = wire::NamedEntry::parse(reader.next());
    if (messages != 0 && entry.name != run)
      add(run, name.creator, std::exchange(messages, 0), std::exchange(bytes, 0));
    run = entry.name;
    bytes += entry.content.size();
  }
  add(run, name.creator, messages, bytes);
}

void TrafficMeter::add(std::string_view name, const std::string& creator, std::size_t messages,
                       std::size_t bytes) {
  current_.messages += messages;
  current_.bytes += bytes;
  if (interest::is_any_inbox(name)) name = all_inboxes;
  // A long name counts for the pattern of its first segments.
  std::string shortened;
  if (name.size() > max_name_size) {
    shortened.append(name.substr(0, name.rfind('.', max_name_size - 2) + 1)).push_back('>');
    name = shortened;
  }
  if (current_.names.size() == names_max) drop_quiet_names();
  Count& count = current_.names[interest::hash_name(creator, name)];
  if (count.messages == 0) count.name = {std::string(name), creator};
  count.messages += messages;
  count.bytes += bytes;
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
  if (current_.length != Duration::zero()) return;
  if (current_.slow.size() == slow_max && !current_.slow.contains(subscriber)) return;
  Slow& slow = current_.slow[std::move(subscriber)];
  slow = {std::max(slow.state, state), slow.lost + lost};
}

void TrafficMeter::end_window(MonoTime now) {
  current_.length = std::max<Duration>(now - started_, std::chrono::milliseconds(1));
}

std::vector<std::pair<const TrafficMeter::Count*, double>> TrafficMeter::Window::sample(
    std::size_t size, std::uint64_t salt,
    const std::function<bool(const wire::GroupName&)>& admits) const {
  std::vector<std::pair<const Count*, double>> chosen;  // with their priorities at first
  for (const auto& [hash, count] : names) {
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
