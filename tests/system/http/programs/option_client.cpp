// The C++ client of options_test.py. Usage: option_client join|control|server ADDRESS TOKEN
//
// It reads lines of the form `CALL GROUP NAME=VALUE...`, and answers each with "ok TEXT", "end" or
// "refused REASON". It sets the public structs itself, so that it does not depend on the tables.
#include <iostream>
#include <map>
#include <sstream>

#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>

#include <canopy/node.hpp>

namespace {

using boost::asio::use_future;
using Words = std::map<std::string, std::string>;

canopy::JoinOptions join_options(Words& words) {
  return {.presence = words.contains("presence"),
          .last = words.contains("last"),
          .pattern = words.contains("pattern"),
          .from = canopy::ReplayStart::parse(words["from"]),
          .queue_group = words["queue_group"],
          .direct = words.contains("direct"),
          .filter = words["filter"],
          .until_end = words.contains("until_end"),

          .at_most_once = words.contains("at_most_once"),
          .prefetch = static_cast<std::uint32_t>(std::stoul("0" + words["prefetch"])),
          .until = canopy::ReplayStart::parse(words["until"])};
}

canopy::CreateOptions create_options(Words& words) {
  canopy::CreateOptions options;
  if (words["mode"] == "durable") options.mode = canopy::GroupMode::durable;
  if (words["flow"] == "drop") options.flow = canopy::FlowPolicy::drop;
  if (words.contains("subjects")) options.subjects = {words["subjects"]};
  options.retention.bytes = std::stoull("0" + words["max_size"]);
  return options;
}

std::string next_of(canopy::Subscription& subscription) {
  std::vector<canopy::Event> events;
  while (events.empty()) events = subscription.async_receive(1, use_future).get();
  if (const auto* message = std::get_if<canopy::Message>(&events.front()))
    return "ok " + std::string(message->payload.view());
  const auto* end = std::get_if<canopy::Detached>(&events.front());
  return end && !end->reason ? "end" : "ok an unexpected event";
}

std::string run(canopy::Node& node, canopy::Subscription& subscription, const std::string& line) {
  std::istringstream input(line);
  std::string call;
  canopy::GroupName group;
  input >> call >> group.name;
  Words words;
  for (std::string name; std::getline(input >> std::ws, name, '=');) input >> words[name];
  if (call == "next") return next_of(subscription);
  if (call == "leave") subscription.leave();
  if (call == "join") subscription = node.async_join(group, join_options(words), use_future).get();
  if (call == "create") node.async_create(group, create_options(words), use_future).get();
  if (call == "publish") {
    const canopy::PublishOptions options{.key = words["key"],
                                         .id = words["id"],
                                         .require_storage = words.contains("require_storage")};
    node.async_publish(group, canopy::Payload(words["text"]), options, use_future).get();
  }
  return "ok";
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  const std::string mode = argv[1];
  canopy::NodeOptions options{.name = "cpp"};
  if (mode == "join") options.join = {argv[2]};
  if (mode == "control") options.client.control = argv[2];
  if (mode == "server") options.client = {.servers = {argv[2]}, .token = argv[3]};
  boost::asio::thread_pool pool(1);
  canopy::Node node(pool.get_executor(), options);
  node.async_start(use_future).get();
  canopy::Subscription subscription;
  for (std::string line; std::getline(std::cin, line);) {
    try {
      std::cout << run(node, subscription, line) << std::endl;
    } catch (const boost::system::system_error& error) {
      std::cout << "refused " << error.code().message() << std::endl;
    }
  }
  node.async_stop(use_future).get();
}
