// Does for one local partition what its machine cannot: it carries exported messages to their
// targets, fetches facts about other queues, and ends the migrations that arrive there.
#pragma once

#include "storage/dispatch/locator.hpp"

namespace canopy::routing {

// Work stops when the last shared_ptr goes. The partition's service must last until then.
class ExportSender : public std::enable_shared_from_this<ExportSender> {
 public:
  ExportSender(Loop& loop, Dispatcher& dispatcher, Locator& locator, PartitionId partition,
               gateway::Service& service)
      : loop_(loop),
        dispatcher_(dispatcher),
        locator_(locator),
        partition_(std::move(partition)),
        service_(service) {}

  void poll();

 private:
  Reply while_alive(Reply reply);
  void after_pause(Loop::Task task);
  void call_own(const QueueName& name, const op::Any& what, Reply reply);
  void take(const op::Work& work);
  void acknowledge(const QueueName& target, const op::AcknowledgeExports& done);
  void start_again(const QueueName& target);
  void carry(const QueueName& target, MonoTime basis);
  void deliver(const QueueName& target, const op::Import& window, RequestPtr import);

  Loop& loop_;
  Dispatcher& dispatcher_;
  Locator& locator_;
  const PartitionId partition_;
  gateway::Service& service_;
  std::map<QueueName, bool> carrying_;  // whether more has come since the last read
};

}  // namespace canopy::routing
