// One coroutine answers requests, and another asks. `coroutines URL TOKEN_FILE` is the client of a
// daemon, and needs the rights work and publish. Without arguments, it is a peer that runs alone.
#include <exception>
#include <iostream>
#include <string>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_awaitable.hpp>

#include <canopy/node.hpp>

namespace {

using boost::asio::awaitable;
using boost::asio::use_awaitable;

void rethrow(const std::exception_ptr& failure) {
  if (failure) std::rethrow_exception(failure);
}

awaitable<void> ask(canopy::Node& node, canopy::GroupName service) {
  const canopy::Payload name("world");
  const canopy::RequestOptions options;
  const auto result = co_await node.async_request(service, name, options, use_awaitable);
  std::cout << result.replies.at(0).payload.view() << "\n";
}

awaitable<void> answer_one(canopy::Node& node, canopy::Subscription requests) {
  const canopy::ReplyOptions options;
  for (;;) {
    const auto events = co_await requests.async_receive(1, use_awaitable);
    const auto* message = std::get_if<canopy::Message>(&events.at(0));
    if (!message || !message->request) continue;
    const canopy::Payload greeting("hello, " + std::string(message->payload.view()));
    co_await node.async_reply(*message, greeting, options, use_awaitable);
    co_return;
  }
}

awaitable<void> start(canopy::Node& node) {
  const auto service = canopy::GroupName::parse("greet");
  const canopy::JoinOptions options{.requests = 1};
  co_await node.async_start(use_awaitable);
  auto requests = co_await node.async_join(service, options, use_awaitable);
  co_spawn(node.get_executor(), answer_one(node, std::move(requests)), rethrow);
  co_spawn(node.get_executor(), ask(node, service), rethrow);
}

}  // namespace

int main(int argc, char** argv) try {
  canopy::NodeOptions options{.name = "greeter"};
  if (argc > 2) options.client = {.servers = {argv[1]}, .token_file = argv[2]};
  boost::asio::io_context io;
  canopy::Node node(io.get_executor(), options);
  co_spawn(io, start(node), rethrow);
  io.run();  // until all coroutines have ended

  co_spawn(io, node.async_stop(use_awaitable), rethrow);
  io.restart();
  io.run();
} catch (const std::exception& error) {
  std::cerr << error.what() << "\n";
  return 1;
}
