#include "gateway/durable/renaming.hpp"

#include "overlay/durable/bridge_progress.hpp"
#include "overlay/wire/state_codec.hpp"

namespace canopy::durable {
namespace {

// Bridges stay with the old name. Their consumers would keep the copy from ever being deleted.
bool is_bridge_consumer(const std::string& key) {
  return key.starts_with(consumer_key(std::string(bridge_consumer_prefix)));
}

class LogRenaming : public std::enable_shared_from_this<LogRenaming> {
 public:
  LogRenaming(const Partition& partition, const queue::QueueName& log, durable::Call call,
              OnOutcome done)
      : partition_(partition),
        from_(log),
        to_(log),
        call_(std::move(call)),
        done_(std::move(done)) {}

  void start() {
    run(queue::ReadRecords{.keys = {definition_key, head_key}, .queue = from_},
        &LogRenaming::create_copy);
  }

 private:
  using Step = void (LogRenaming::*)(queue::Result&);

  OnOutcome then(Step step) {
    return [self = shared_from_this(), step](queue::Outcome&& outcome) {
      outcome ? (*self.*step)(*outcome) : self->done_(std::move(outcome));
    };
  }
  void run(queue::Action action, Step step) { partition_.call(std::move(action), then(step)); }

  void create_copy(queue::Result& result) {
    const auto& found = get<queue::Records>(result);
    const auto renamed = wire::decode_state(call_.definition());
    if (!renamed || found.records.size() != 2 || !is_meant_by(call_, found.records[0].value))
      return done_(queue::Error{queue::ErrorCode::queue_does_not_exist, "The log does not exist."});
    head_ = found.records[1].value;
    to_.name = renamed->group.to_hex();
    run(queue::CreateQueue{to_, {}, {}}, &LogRenaming::clear_copy);
  }

  void clear_copy(queue::Result& /*result*/) {
    run(queue::WriteRecords{to_, 0, {{"a", std::nullopt, "z"}}}, &LogRenaming::read_page);
  }

  void read_page(queue::Result& /*result*/) {
    constexpr std::size_t page_records_max = 4096;
    if (!partition_.has_room()) return run(queue::DeleteQueue{to_}, &LogRenaming::report_no_room);
    queue::ReadRecords read = read_table(next_, page_records_max);
    read.end = std::string(1, 'z');
    read.queue = from_;
    run(std::move(read), &LogRenaming::write_page);
  }

  void write_page(queue::Result& result) {
    auto& page = get<queue::Records>(result);
    queue::WriteRecords write{to_, 0, {}};
    for (queue::Record& record : page.records)
      if (record.key != head_key && record.key != definition_key && !is_bridge_consumer(record.key))
        write.changes.push_back({std::move(record.key), std::move(record.value)});
    next_ = page.next;
    if (next_.empty()) {
      write.changes.push_back({definition_key, call_.definition()});
      write.changes.push_back({head_key, head_});
    }
    run(std::move(write), next_.empty() ? &LogRenaming::leave_catalogue : &LogRenaming::read_page);
  }

  void leave_catalogue(queue::Result& result) {
    if (!partition_.copy_definition) return delete_original(result);
    partition_.copy_definition(from_.name, {}, then(&LogRenaming::delete_original));
  }

  void delete_original(queue::Result& /*result*/) {
    partition_.call(queue::DeleteQueue{from_}, done_);
  }

  void report_no_room(queue::Result& /*result*/) {
    done_(queue::Error{queue::ErrorCode::over_limit, "There is no room for a copy of the log."});
  }

  const Partition& partition_;
  const queue::QueueName from_;
  queue::QueueName to_;
  const durable::Call call_;
  const OnOutcome done_;
  std::string head_;
  std::string next_ = "a";
};

}  // namespace

void rename_log(const Partition& partition, const queue::QueueName& log, const durable::Call& call,
                OnOutcome done) {
  std::make_shared<LogRenaming>(partition, log, call, std::move(done))->start();
}

}  // namespace canopy::durable
