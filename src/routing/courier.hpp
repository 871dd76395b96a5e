// Does for one local partition what its machine cannot: it carries exported messages to their
// targets, fetches facts about other queues, and settles migrations that lost their driver.
#pragma once

#include "routing/locator.hpp"

namespace canopy::routing {

// Work stops when the last shared_ptr goes. The partition's service must last until then.
class Courier : public std::enable_shared_from_this<Courier> {
 public:
  Courier(Loop& loop, Dispatcher& dispatcher, Locator& locator, PartitionId partition,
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
  void take(const op::Work& work);
  void carry(const QueueName& target);
  void deliver(const QueueName& target, const op::Import& window);

  Loop& loop_;
  Dispatcher& dispatcher_;
  Locator& locator_;
  const PartitionId partition_;
  gateway::Service& service_;
  std::map<QueueName, bool> carrying_;  // whether more has come since the last read
};

}  // namespace canopy::routing
