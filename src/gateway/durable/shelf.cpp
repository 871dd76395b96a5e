#include "gateway/durable/shelf.hpp"

#include "overlay/wire/state_codec.hpp"
#include "storage/dispatch/directory.hpp"
#include "storage/dispatch/request.hpp"
#include "storage/queue/format/keys.hpp"

namespace canopy::durable {

namespace {

constexpr std::size_t shelf_page_logs = 64;

struct PageRead {
  std::function<void(durable::LogPage&&)> done;
  durable::LogPage page = {};
  std::size_t pending = 0;
};

void add_summary(durable::LogPage& page, const queue::Outcome& outcome) {
  if (!outcome) {
    // A log may have been deleted or moved since it was listed.
    page.failed |= !routing::failed_with(outcome, queue::ErrorCode::queue_does_not_exist) &&
                   !routing::redirect_of(outcome);
    return;
  }
  durable::StoredLog log;
  std::optional<wire::GroupState> definition;
  for (const queue::Record& record : get<queue::Records>(*outcome).records) {
    if (record.key == definition_key) {
      if (auto state = wire::decode_state(record.value)) definition = std::move(*state);
    } else if (record.key == head_key) {
      page.failed |= !durable::parse(record.value, log.head);
    } else {
      page.failed |= !durable::parse(record.value, log.consumers.emplace_back());
    }
  }
  if (log.head.epoch() == 0) return;  // its creation has not finished
  page.failed |= !definition;
  if (!definition) return;
  log.definition = std::move(*definition);
  page.logs.push_back(std::move(log));
}

void read_summaries(const std::function<void(queue::Action, OnOutcome)>& call,
                    const queue::ListQueuesResult& listed, const std::shared_ptr<PageRead>& read) {
  std::optional<Id> last;
  for (const queue::QueueName& name : listed.queues) {
    if (name.account != account || name.region != region) break;
    // A listing has more names than a page, so one that ends sooner has passed the last log.
    if (read->pending == shelf_page_logs) {
      read->page.next = last;
      break;
    }
    last = Id::from_hex(name.name);
    queue::ReadRecords records = read_table(consumer_key(""), SIZE_MAX);
    records.keys = {head_key, definition_key};
    records.queue = name;
    ++read->pending;
    call(std::move(records), [read](queue::Outcome&& outcome) {
      add_summary(read->page, outcome);
      if (--read->pending == 0) read->done(std::move(read->page));
    });
  }
  if (read->pending == 0) read->done({});
}

}  // namespace

durable::LogShelf make_shelf(std::string pool, std::function<void(queue::Action, OnOutcome)> call) {
  auto read = [call = std::move(call)](const std::optional<Id>& after,
                                       std::function<void(durable::LogPage &&)> done) {
    const std::string first = after ? after->to_hex() + '\0' : std::string();
    call(queue::ListHiddenQueues{queue::keys::of_name_prefix(account, region, first)},
         [call,
          page = std::make_shared<PageRead>(PageRead{std::move(done)})](queue::Outcome&& outcome) {
           if (!outcome) return page->done({{}, std::nullopt, true});
           read_summaries(call, get<queue::ListQueuesResult>(*outcome), page);
         });
  };
  return {std::move(pool), std::move(read)};
}

}  // namespace canopy::durable
