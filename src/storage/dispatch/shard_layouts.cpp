#include "storage/dispatch/shard_layouts.hpp"

#include "storage/queue/api/shard_name.hpp"

namespace canopy::routing {

using namespace std::chrono_literals;

ShardLayouts::ShardLayouts(Loop& loop, Dispatcher& dispatcher, Directory& directory,
                           Locator& locator)
    : loop_(loop), dispatcher_(dispatcher), directory_(directory), locator_(locator) {
  loop.every(10s, [this] {
    std::erase_if(entries_, [now = loop_.now()](const auto& entry) {
      return now - entry.second.loaded > 1min;
    });
  });
}

ShardLayout* ShardLayouts::find(const QueueName& name) {
  const auto found = entries_.find(name);
  if (found == entries_.end()) return nullptr;
  const Duration age = loop_.now() - found->second.loaded;
  if (age > 2s) return nullptr;
  if (age > 1s && !std::exchange(found->second.refreshing, true)) load(name, [](const Outcome&) {});
  return &found->second.layout;
}

void ShardLayouts::load(const QueueName& name, Reply done) {
  locator_.send(
      name, operation(name, op::Describe{}),
      [this, name, done = std::move(done)](const Outcome& described) {
        const MonoTime read_at = loop_.now();
        const std::string bytes = op::result<std::string>(described).value_or("");
        const auto definition = queue::decode_definition(bytes);
        if (!definition) return done(described.error());
        const std::uint64_t write = definition->write_shards();
        const std::uint64_t read = definition->read_shards();
        const auto known = entries_.find(name);
        const bool mirrored = known != entries_.end() && known->second.definition == bytes;
        mirror(name, bytes, mirrored ? read : 1, read, [=, this](const Outcome& outcome) {
          if (outcome) {
            ++first_turn_;
            Entry& entry =
                entries_
                    .try_emplace(
                        name, Entry{{1, 1, Rotation(first_turn_), Rotation(first_turn_)}, {}, {}})
                    .first->second;
            entry = {{write, read, entry.layout.sends, entry.layout.receives},
                     read > 1 ? bytes : "",
                     read_at};
            // The queue may have changed or gone while a shard was away.
            if (loop_.now() - read_at > 1s) return load(name, done);
          }
          done(outcome);
        });
      });
}

// One after the other, so that each new shard can avoid the places of the earlier ones.
void ShardLayouts::mirror(const QueueName& name, const std::string& definition, std::uint64_t shard,
                          std::uint64_t count, const Reply& done) {
  if (shard >= count) return done(queue::Done{});
  const QueueName hidden = queue::shard_name(name, shard);
  locator_.create(
      hidden, operation(hidden, op::Mirror{definition}),
      [=, this](const Outcome& outcome) {
        if (!outcome) return done(outcome);
        mirror(name, definition, shard + 1, count, done);
      },
      penalties(name, shard));
}

placement::Penalties ShardLayouts::penalties(const QueueName& name, std::uint64_t shard) const {
  constexpr unsigned same_owner = 100;  // outweighs any number of shards in the same partition
  placement::Penalties penalties;
  std::map<GatewayId, unsigned> of_owner;
  for (std::uint64_t sibling = 0; sibling < shard; ++sibling) {
    if (const auto home = locator_.cached(queue::shard_name(name, sibling))) {
      ++penalties[home->partition];
      of_owner[dispatcher_.owner(home->partition).id] += same_owner;
    }
  }
  for (const PartitionId& partition : directory_.partitions())
    penalties[partition] += of_owner[dispatcher_.owner(partition).id];
  return penalties;
}

}  // namespace canopy::routing
