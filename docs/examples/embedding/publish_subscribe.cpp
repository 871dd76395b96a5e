// Two peers form a cluster. One subscribes to a group, and the other publishes to it.
#include <iostream>

#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>

#include <canopy/node.hpp>

int main() {
  using boost::asio::use_future;
  boost::asio::thread_pool pool(1);

  canopy::Node subscriber(pool.get_executor(), {.name = "subscriber"});
  subscriber.async_start(use_future).get();  // get() throws on failure
  canopy::Node publisher(pool.get_executor(),
                         {.name = "publisher", .join = subscriber.self().addresses});
  publisher.async_start(use_future).get();

  const auto prices = canopy::GroupName::parse("prices");
  auto subscription = subscriber.async_join(prices, {}, use_future).get();
  publisher.async_publish(prices, canopy::Payload("ACME 12.50"), {}, use_future).get();

  for (const canopy::Event& event : subscription.async_receive(1, use_future).get()) {
    if (const auto* message = std::get_if<canopy::Message>(&event))
      std::cout << "received " << message->payload.view() << "\n";
  }
  publisher.async_stop(use_future).get();
  subscriber.async_stop(use_future).get();
}
