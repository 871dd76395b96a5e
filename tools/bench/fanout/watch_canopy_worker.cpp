// A watcher of `scripts/bench values`, as the client of the daemon at the given control socket.
#include <chrono>
#include <future>

#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <fmt/format.h>

#include <canopy/node.hpp>

int main(int argc, char** argv) {
  using boost::asio::use_future;
  if (argc != 2) return 2;
  const auto start = std::chrono::steady_clock::now();
  boost::asio::thread_pool pool(1);
  canopy::NodeOptions options{.name = "watcher"};
  options.client.control = argv[1];
  canopy::Node node(pool.get_executor(), options);
  node.async_start(use_future).get();
  std::promise<void> ended;
  const auto on_change = [&ended](const std::string& name, const auto& /*value*/) {
    if (name == "flags.end") ended.set_value();
  };
  const canopy::Watch flags =
      node.async_watch({"flags", {}}, {.on_change = on_change}, use_future).get();
  const std::chrono::duration<double> time = std::chrono::steady_clock::now() - start;
  fmt::print(stderr, "caught up {} {}\n", flags.size(), time.count());
  ended.get_future().wait();
  node.async_stop(use_future).get();
}
