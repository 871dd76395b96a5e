// Prints the flags and their changes, until its input ends. The token needs the right watch.
//
//     canopy create flags --mode durable --subjects 'flags.>' --keep-last
//     feature_flags http://127.0.0.1:7480 app.token
#include <iostream>
#include <limits>
#include <syncstream>

#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>

#include <canopy/node.hpp>

namespace {

void print(const std::string& name, const std::optional<canopy::WatchedValue>& value) {
  std::osyncstream(std::cout) << name << ": " << (value ? value->data : "removed") << '\n'
                              << std::flush;
}

}  // namespace

int main(int argc, char** argv) {
  using boost::asio::use_future;
  if (argc != 3) return 2;
  boost::asio::thread_pool pool(1);
  canopy::NodeOptions options{.name = "feature-flags"};
  options.client = {.servers = {argv[1]}, .token_file = argv[2]};
  canopy::Node node(pool.get_executor(), options);
  node.async_start(use_future).get();

  const auto group = canopy::GroupName::parse("flags");
  const canopy::Watch flags = node.async_watch(group, {.on_change = print}, use_future).get();
  for (const auto& [name, value] : flags.snapshot()) print(name, value);

  std::cin.ignore(std::numeric_limits<std::streamsize>::max());
  if (!flags.is_current()) std::cout << "the flags may be stale\n";
  node.async_stop(use_future).get();
}
