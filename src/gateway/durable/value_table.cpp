#include "gateway/durable/value_table.hpp"

#include <canopy/pattern.hpp>

#include "overlay/durable/epochs.hpp"
#include "overlay/peer/common/removal_header.hpp"
#include "overlay/wire/batch.hpp"
#include "overlay/wire/log_labels.hpp"
#include "overlay/wire/value_batch.hpp"

namespace canopy::durable {
namespace {

constexpr std::size_t page_values_max = 4096;

// Every name that the pattern matches starts with this.
std::string literal_prefix(const std::string& pattern) {
  return pattern.substr(0, pattern.find_first_of("*>"));
}

bool is_selected(const Call& call, std::string_view name) {
  if (call.filter().empty() || call.filter() == ">") return true;
  return pattern_matches(call.filter(), name.empty() ? call.name() : name);
}

}  // namespace

void TableChanges::add(const Chunk& chunk) {
  std::string_view names = chunk.names();
  wire::BatchReader contents(chunk.batch(), chunk.count());
  for (std::uint32_t index = 0; index < chunk.count(); ++index) {
    const std::string_view label = names.empty() ? names : wire::take_names(names, 1);
    const std::string_view content = contents.next();
    std::string_view unread = label;
    name_ = label.empty() ? label : wire::take_name(unread);
    Chunk& value = values_[name_];
    value.set_publisher(chunk.publisher());
    value.set_incarnation(chunk.incarnation());
    value.set_sequence(chunk.sequence() + index);
    value.set_position(chunk.position() + index);
    value.set_count(1);
    value.set_time(chunk.time());
    value.mutable_batch()->assign(content);
    value.mutable_names()->assign(label);
  }
}

const Chunk* TableChanges::find(const std::string& name) const {
  const auto found = values_.find(name);
  return found == values_.end() ? nullptr : &found->second;
}

void TableChanges::move_to(std::vector<queue::RecordChange>& changes) {
  const auto first = std::ssize(changes);
  for (const auto& [name, value] : std::exchange(values_, {}))
    changes.push_back({value_key(name), value.SerializeAsString()});
  // The store inserts keys faster in their order.
  std::ranges::sort(changes.begin() + first, changes.end(), {}, &queue::RecordChange::key);
}

queue::ReadRecords values_to_read(const Call& call) {
  const std::string prefix = is_selected(call, {}) ? "" : literal_prefix(call.filter());
  queue::ReadRecords read =
      read_table(value_key(std::max(prefix, call.first_name())), page_values_max);
  if (call.page_bytes() != 0)
    read.bytes_max = std::min<std::size_t>(read.bytes_max, call.page_bytes());
  // Names are printable, so none has this byte.
  read.end = value_key(prefix + '\xff');
  return read;
}

bool add_values(const Call& call, std::span<const queue::Record> stored, Answer& answer) {
  wire::BatchWriter writer;
  const auto end_batch = [&] {
    const wire::Batch batch = writer.finish();
    ValueBatch& added = *answer.add_values();
    added.mutable_body()->assign(batch.body.view());
    added.set_count(batch.count);
  };
  Chunk value;
  for (const queue::Record& record : stored) {
    const std::string_view name = name_in(record.key);
    if (!is_selected(call, name)) continue;
    // The reader checks the content.
    if (!parse(record.value, value) || value.publisher().size() != Id::byte_count) return false;
    const bool is_known = value.position() < call.position();
    const bool is_later = call.end() != 0 && value.position() >= call.end();
    const bool is_needless = !call.with_removals() && node::is_removal(value.batch());
    if (is_known || is_later || is_needless) continue;
    const wire::ValueEntry entry{
        position_in(answer.head(), value.position()).epoch,
        value.position(),
        value.time(),
        value.publisher(),
        value.incarnation(),
        {value.sequence(), name.empty() ? call.name() : name, value.batch()}};
    if (!writer.has_room_for(entry.size())) end_batch();
    entry.append_to(writer);
  }
  if (writer.count() != 0) end_batch();
  return true;
}

}  // namespace canopy::durable
