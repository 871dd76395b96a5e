// Serves an SQS queue that a group feeds, and publishes each line of standard input to the group.
// The optional argument is a data directory, which makes the queue durable.
#include <iostream>
#include <string>

#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>

#include <canopy/gateway.hpp>
#include <canopy/node.hpp>

int main(int argc, char** argv) {
  using boost::asio::use_future;
  boost::asio::thread_pool pool(1);
  canopy::Node node(pool.get_executor(),
                    {.name = "gateway", .data_directory = argc > 1 ? argv[1] : ""});
  node.async_start(use_future).get();
  {
    canopy::Gateway gateway(
        node, {.listen = "127.0.0.1:0", .allow_anonymous = true, .queues = {{.name = "jobs"}}});
    const auto orders = canopy::GroupName::parse("orders");
    const canopy::BridgeInfo bridge = gateway.async_add_bridge(orders, "jobs", use_future).get();
    std::cout << "queue at " << bridge.queue_url << std::endl;

    for (std::string line; std::getline(std::cin, line);)
      node.async_publish(orders, canopy::Payload(line), {}, use_future).get();
  }
  node.async_stop(use_future).get();
}
