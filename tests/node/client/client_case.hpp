// Real daemons, and nodes that are their clients.
#pragma once

#include <csignal>
#include <fstream>
#include <future>
#include <list>
#include <sys/stat.h>

#include <boost/asio/thread_pool.hpp>
#include <gtest/gtest.h>

#include <canopy/node.hpp>

#include "support/cluster/cluster.hpp"

namespace canopy::client_test {

using namespace std::chrono_literals;
using boost::system::error_code;
using Texts = std::vector<std::string>;

// A completion handler whose copies share the result.
template <class T = bool>
class Result {
 public:
  void operator()(error_code error, T value = {}) const {
    state_->value = std::move(value);
    state_->error.set_value(error);
  }
  bool is_ready() const { return error_.wait_for(0s) == std::future_status::ready; }
  error_code error() const {
    if (error_.wait_for(40s) != std::future_status::ready) throw std::runtime_error("no result");
    return error_.get();
  }
  T get() const {
    if (error()) throw boost::system::system_error(error());
    return std::move(state_->value);
  }

 private:
  struct State {
    std::promise<error_code> error;
    T value;
  };
  std::shared_ptr<State> state_ = std::make_shared<State>();
  std::shared_future<error_code> error_ = state_->error.get_future();
};

// Starts an operation, with a Result<Type> as its last argument.
#define START(Type, operation, ...)               \
  [&] {                                           \
    Result<Type> result;                          \
    operation(__VA_ARGS__ __VA_OPT__(, ) result); \
    return result;                                \
  }()

inline GroupName group(const std::string& name) { return {name, ""}; }

inline Texts numbers(int first, int end) {
  Texts texts;
  for (; first < end; ++first) texts.push_back(std::to_string(first));
  return texts;
}

inline Subscription join(Node& node, const std::string& name, const JoinOptions& options = {}) {
  return START(Subscription, node.async_join, group(name), options).get();
}

inline Result<PublishResult> publish(Node& node, const std::string& name, const std::string& text,
                                     const PublishOptions& options = {}) {
  return START(PublishResult, node.async_publish, group(name), Payload(text), options);
}

inline void publish_all(Node& node, const std::string& name, const Texts& texts) {
  std::list<Result<PublishResult>> results;
  for (const std::string& text : texts) results.push_back(publish(node, name, text));
  for (const auto& result : results) result.get();
}

template <class T>
T next(Subscription& subscription) {
  return std::get<T>(START(std::vector<Event>, subscription.async_receive, 1).get().at(0));
}

// Throws at any other event.
inline Texts read(Subscription& subscription, std::size_t count) {
  Texts texts;
  while (texts.size() < count)
    for (const Event& event :
         START(std::vector<Event>, subscription.async_receive, count - texts.size()).get())
      texts.emplace_back(std::get<Message>(event).payload.view());
  return texts;
}

class ClientTest : public testing::Test {
 protected:
  static constexpr const char* admin_token = "the-token-with-all-rights";
  static constexpr const char* publish_token = "the-token-for-publishing";

  ClientTest() {
    std::ofstream(path("tokens")) << admin_token << " admin\n"
                                  << publish_token << " publish:g,publish:a.b\n";
    ::chmod(path("tokens").c_str(), 0600);
    add_daemon({"--gateway", "127.0.0.1:0", "--data", path("data")});
  }
  void TearDown() override {
    if (HasFailure()) std::cerr << cluster.logs();
  }

  std::string path(const std::string& name) const { return cluster.directory() + "/" + name; }

  void add_daemon(Texts arguments = {}) {
    const std::string address = "127.0.0.1:" + std::to_string(system_test::free_port());
    urls.push_back("http://" + address);
    arguments.insert(arguments.end(), {"--http", address, "--http-token-file", path("tokens")});
    if (!cluster.add("d" + std::to_string(cluster.size()), arguments).up() ||
        !cluster.becomes_one_ring(30s))
      throw std::runtime_error(cluster.logs());
  }

  void end_daemon(std::size_t index, int signal) {
    cluster[index].process().signal(signal);
    ASSERT_TRUE(cluster[index].process().wait(30s));
  }

  Node& make(const NodeOptions& options) {
    return nodes.emplace_back(pool.get_executor(), options);
  }
  Node& open(const ClientOptions& options) {
    Node& node = make({.client = options});
    START(bool, node.async_start).get();
    return node;
  }
  Node& local() { return open({.control = cluster[0].control_path()}); }
  // It tries the newest daemon first.
  Node& remote() { return open({.servers = {urls.rbegin(), urls.rend()}, .token = admin_token}); }

  system_test::Cluster cluster;
  Texts urls;
  boost::asio::thread_pool pool{1};
  std::list<Node> nodes;
};

}  // namespace canopy::client_test
