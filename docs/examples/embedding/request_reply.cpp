// A subscriber replies to a request. The two sides would usually be on different peers.
#include <iostream>
#include <string>

#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>

#include <canopy/node.hpp>

int main() {
  using boost::asio::use_future;
  boost::asio::thread_pool pool(1);
  canopy::Node node(pool.get_executor(), {.name = "greeter"});
  node.async_start(use_future).get();

  const auto service = canopy::GroupName::parse("greet");
  auto requests = node.async_join(service, {.requests = 1}, use_future).get();
  auto result = node.async_request(service, canopy::Payload("world"), {}, use_future);

  for (const canopy::Event& event : requests.async_receive(1, use_future).get()) {
    const auto* message = std::get_if<canopy::Message>(&event);
    if (!message || !message->request) continue;
    const canopy::Payload greeting("hello, " + std::string(message->payload.view()));
    node.async_reply(*message, greeting, {}, use_future).get();
  }
  std::cout << result.get().replies.at(0).payload.view() << "\n";
  node.async_stop(use_future).get();
}
