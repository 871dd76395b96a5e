#include "gateway/log_usage.hpp"

#include <algorithm>

#include "node/convert/replay_text.hpp"
#include "overlay/durable/inventory.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/scribe/common/access.hpp"

namespace canopy::node {

namespace {

void add_unnamed(LogUsage::Log& others, const LogUsage::Log& log) {
  others.bytes += log.bytes;
  others.messages += log.messages;
}

void add_unnamed(LogUsage::Consumer& others, const LogUsage::Consumer& consumer) {
  others.behind = std::max(others.behind, consumer.behind);
  others.expired = std::max(others.expired, consumer.expired);
}

template <class Row>
void trim_usage(std::vector<Row>& rows, Row& others, std::uint64_t Row::*size, std::size_t slack) {
  if (rows.size() <= LogUsage::named_max + slack) return;
  std::ranges::stable_sort(rows, std::greater(), size);
  for (; rows.size() > LogUsage::named_max; rows.pop_back()) add_unnamed(others, rows.back());
}

struct LogMeasurement : std::enable_shared_from_this<LogMeasurement> {
  void add(const std::string& pool, const durable::StoredLog& stored) {
    ++usage.log_count;
    const durable::Head& head = stored.head;
    const GroupName group = to_group_name(stored.definition.name);
    const auto put = [is_secret = scribe::restricts_joining(stored.definition.access)](
                         auto row, auto& rows, auto& others) {
      is_secret ? add_unnamed(others, row) : rows.push_back(std::move(row));
    };
    put(LogUsage::Log{group, pool, head.bytes(), head.last() + 1 - head.first()}, usage.logs,
        usage.other_logs);
    for (const durable::Consumer& consumer : stored.consumers) {
      const ConsumerLag lag = consumer_lag(consumer.position(), head.first(), head.last());
      put(LogUsage::Consumer{group, pool, consumer.name(), lag.behind, lag.expired, head.last()},
          usage.consumers, usage.other_consumers);
    }
    trim(LogUsage::named_max);
  }

  void trim(std::size_t slack) {
    trim_usage(usage.logs, usage.other_logs, &LogUsage::Log::bytes, slack);
    trim_usage(usage.consumers, usage.other_consumers, &LogUsage::Consumer::behind, slack);
  }

  void read(const std::optional<Id>& after) {
    if (shelves.empty()) {
      trim(0);
      return done(std::move(usage));
    }
    shelves.back()->read(after, [this, self = shared_from_this()](durable::LogPage&& page) {
      for (const durable::StoredLog& stored : page.logs) add(shelves.back()->pool, stored);
      usage.failed |= page.failed;
      if (!page.next) shelves.pop_back();
      read(page.next);
    });
  }

  std::vector<std::shared_ptr<const durable::LogShelf>> shelves;  // that are still to be read
  std::function<void(LogUsage)> done;
  LogUsage usage;
};

}  // namespace

void measure_logs(durable::Inventory& inventory, std::function<void(LogUsage)> done) {
  const auto measurement = std::make_shared<LogMeasurement>();
  measurement->shelves = inventory.shelves();
  measurement->done = std::move(done);
  measurement->read(std::nullopt);
}

}  // namespace canopy::node
