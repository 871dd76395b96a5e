// An application that embeds a node and a gateway, and does what applications do. guest_test.py
// runs one scenario at a time, in an empty directory. It prints "ok" and exits with 0 if all is
// well.
#include <csignal>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <locale>
#include <map>
#include <sys/wait.h>
#include <thread>

#include <boost/asio/io_context.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <poll.h>
#include <spawn.h>
#include <unistd.h>

#include <canopy/files.hpp>
#include <canopy/gateway.hpp>

namespace {

using boost::asio::use_future;
using boost::system::error_code;
using canopy::error_cause;
using canopy::ErrorCause;

void require(bool condition, const std::string& what) {
  if (condition) return;
  std::cout << "failed: " << what << std::endl;
  ::_exit(1);
}

template <class Result>
error_code error_of(std::future<Result> result) {
  try {
    result.get();
    return {};
  } catch (const boost::system::system_error& error) {
    return error.code();
  }
}

struct Application {
  explicit Application(canopy::NodeOptions options,
                       const std::string& gateway_address = "127.0.0.1:0")
      : node(pool->get_executor(), std::move(options)) {
    if (!gateway_address.empty())
      gateway.emplace(
          node, canopy::GatewayOptions{
                    .listen = gateway_address, .allow_anonymous = true, .queues = {{"jobs"}}});
    node.async_start(use_future).get();
  }
  // A child cannot join the threads of its parent's pool.
  ~Application() {
    if (node.is_inherited()) std::ignore = pool.release();
  }
  Application(const Application&) = delete;
  Application& operator=(const Application&) = delete;

  void publish(const std::string& payload) {
    node.async_publish({"orders", ""}, canopy::Payload(payload),
                       {.token = "a token of 16 bytes or more"}, use_future)
        .get();
  }
  void bridge() { gateway->async_add_bridge({"orders", ""}, "jobs", use_future).get(); }
  void await_bridged(std::uint64_t count) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(1);
    for (; gateway->bridge_counts().sent < count; std::this_thread::yield())
      require(std::chrono::steady_clock::now() < deadline, "the bridged messages");
  }

  std::unique_ptr<boost::asio::thread_pool> pool = std::make_unique<boost::asio::thread_pool>(1);
  canopy::Node node;
  std::optional<canopy::Gateway> gateway;
};

// Constructed before all of the library's statics, and so destroyed after them.
struct Global {
  ~Global() {
    if (!application) return;
    application->publish("during exit");
    application->node.async_stop(use_future).get();
  }

  std::unique_ptr<Application> application;
} global __attribute__((init_priority(101)));

void await_child(pid_t child) {
  int status = -1;
  ::waitpid(child, &status, 0);
  require(status == 0, "the child has ended with " + std::to_string(status));
}

void be_the_child(Application& inherited, canopy::Subscription& subscription) {
  for (const error_code& error :
       {error_of(inherited.node.async_publish({"w", ""}, {}, {}, use_future)),
        error_of(inherited.node.async_status(use_future)),
        error_of(subscription.async_receive(1, use_future)),
        error_of(inherited.gateway->async_bridges(use_future)),
        error_of(async_file_status(inherited.node, {"w", ""}, "", use_future))})
    require(error == canopy::errc::shutting_down && error_cause(error) == ErrorCause::forked,
            error.message());
  Application own({.name = "child"});
  own.bridge();
  own.publish("in the child");
  own.await_bridged(1);
  try {
    const Application stored({.name = "child", .data_directory = "child"});
    require(false, "a second store");
  } catch (const canopy::StartError& error) {
    require(std::string_view(error.what()).find("fork") != std::string_view::npos, error.what());
  }
}

// The child returns from main, and so destroys everything.
void fork_and_exit() {
  Application application({.name = "parent", .data_directory = "data"});
  Application other({.name = "other", .join = {application.node.listen_address()}}, "");
  application.bridge();
  auto subscription = application.node.async_join({"orders", ""}, {}, use_future).get();
  const pid_t child = ::fork();
  if (child == 0) return be_the_child(application, subscription);
  await_child(child);
  for (int number = 0; number < 37; ++number) {
    other.publish(std::to_string(number));
    const auto events = subscription.async_receive(1, use_future).get();
    require(std::get<canopy::Message>(events.at(0)).payload.view() == std::to_string(number),
            "the order");
  }
  application.await_bridged(37);
}

// The children outlive the objects, whose ports and directory must be free again at once.
void restart_beside_children() {
  canopy::NodeOptions options{.name = "a", .data_directory = "data"};
  std::string gateway_address;
  std::array<pid_t, 2> children{};
  {
    const Application application(options);
    const Application other({.name = "other", .join = {application.node.listen_address()}}, "");
    options.listen = application.node.listen_address();
    gateway_address = application.gateway->url().substr(std::string_view("http://").size());
    std::array<std::string, 2> words{"sleep", "60"};
    std::array<char*, 3> arguments{words[0].data(), words[1].data(), nullptr};
    require(
        ::posix_spawnp(children.data(), "sleep", nullptr, nullptr, arguments.data(), environ) == 0,
        "spawn");
    std::array<int, 2> ready{};
    require(::pipe(ready.data()) == 0, "pipe");
    char byte = 0;
    children[1] = ::fork();
    if (children[1] == 0)
      ::_exit(::write(ready[1], &byte, 1) + ::poll(nullptr, 0, 60'000) != 0 ? 1 : 0);
    require(::read(ready[0], &byte, 1) == 1, "the child's start");
  }
  const Application again(options, gateway_address);
  for (const pid_t child : children) ::kill(child, SIGKILL);
}

void exit_with_a_global() {
  global.application =
      std::make_unique<Application>(canopy::NodeOptions{.name = "a", .data_directory = "data"});
  global.application->node.async_create({"orders", ""}, {}, use_future).get();
  global.application->bridge();
  global.application->publish("before exit");
  global.application->await_bridged(1);
}

struct Grouping : std::numpunct<char> {
  char do_thousands_sep() const override { return ' '; }
  std::string do_grouping() const override { return "\1"; }
};

void change_directory_and_locale() {
  std::locale::global(std::locale(std::locale(), new Grouping));
  Application application({.name = "a", .data_directory = "data"});
  std::ofstream("sent") << "text";
  auto receiver = async_receive_files(application.node, {"files", ""}, {.into = "into", .count = 1},
                                      use_future);
  auto sender = async_send_files(application.node, {"files", ""}, {.paths = {"sent"}}, use_future);
  const auto start = std::filesystem::current_path();
  std::filesystem::create_directory("elsewhere");
  std::filesystem::current_path("elsewhere");
  application.node.async_create({"orders", ""}, canopy::GroupMode::ordered, use_future).get();
  application.bridge();
  for (int number = 0; number < 200; ++number) application.publish(std::string(250'000, 'x'));
  application.await_bridged(200);
  sender.get();
  receiver.get();
  require(application.gateway->problem().empty() && std::filesystem::is_empty("."), "the store");
  require(std::filesystem::exists(start / "into/sent"), "the file");
  require(application.node.async_list_peers(use_future).get().peers.size() == 1,
          "the list of peers");
}

void keep_the_signals() {
  boost::asio::io_context io;
  canopy::Node node(io.get_executor(), {.name = "a", .data_directory = "data"});
  const canopy::Gateway gateway(node, {.listen = "127.0.0.1:0", .allow_anonymous = true});
  std::ofstream("sent") << "text";
  bool is_sent = false;
  node.async_start([&](error_code) {
    async_receive_files(node, {"files", ""}, {.into = "into"},
                        [](error_code, const std::string&) {});
    async_send_files(node, {"files", ""}, {.paths = {"sent"}},
                     [&](error_code, const canopy::FileTransfer&) { is_sent = true; });
  });
  while (!is_sent) io.run_one();
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    std::ifstream status(task.path() / "status");
    for (std::string line;
         task.path().filename() != std::to_string(::getpid()) && std::getline(status, line);)
      if (line.starts_with("SigBlk:"))
        require(line.ends_with("7ffbfeff") || line.ends_with("fffbfeff"), line);
  }
  struct sigaction action {};
  for (const int number : {SIGPIPE, SIGTERM, SIGINT, SIGCHLD, SIGXFSZ})
    require(::sigaction(number, nullptr, &action) == 0 && action.sa_handler == SIG_DFL,
            "a handler");
  node.async_stop([](error_code) {});
  io.run();
}

void name_the_cause() {
  Application first({.name = "twin"}, "");
  canopy::Node second(first.pool->get_executor(),
                      {.name = "twin", .join = {first.node.listen_address()}});
  const error_code taken = error_of(second.async_start(use_future));
  require(taken == canopy::errc::name_conflict && error_cause(taken) == ErrorCause::name_in_use &&
              taken.message().starts_with("another peer"),
          taken.message());
  const error_code missing =
      error_of(async_send_files(first.node, {"g", ""}, {.paths = {"missing"}}, use_future));
  require(missing == canopy::errc::unavailable &&
              error_cause(missing) == ErrorCause::file_transfer &&
              missing.message().starts_with("cannot read '"),
          missing.message());
}

}  // namespace

int main(int argc, char** argv) {
  const std::map<std::string, void (*)()> scenarios{
      {"fork", fork_and_exit},        {"children", restart_beside_children},
      {"global", exit_with_a_global}, {"directory", change_directory_and_locale},
      {"signals", keep_the_signals},  {"causes", name_the_cause}};
  require(argc == 2 && scenarios.contains(argv[1]), "the scenario's name");
  scenarios.at(argv[1])();
  std::cout << "ok" << std::endl;
}
