// Connects the topic service of one partition to clocks, queues, HTTP and the overlay. Everything
// runs on the thread of the topics, except where noted.
#pragma once

#include <array>
#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <set>

#include <canopy/detail/node_ref.hpp>

#include "gateway/topics/client.hpp"
#include "io/log_limit.hpp"
#include "io/mailbox.hpp"
#include "storage/partition/service.hpp"
#include "storage/topic/service.hpp"
#include "storage/topic/state/lifetime.hpp"

namespace canopy::node {

class TopicHost;

// What the hosts of one gateway share. The references are valid until the inbox is closed.
struct TopicResources {
  boost::asio::io_context& loop;
  gateway::Service& queues;
  const std::optional<detail::NodeRef> node;
  const std::string cluster;
  const topic::Config config;
  const topics::ClientOptions http_options;
  const std::size_t request_bytes_max;

  // Thread-safe.
  const std::shared_ptr<Mailbox> inbox = std::make_shared<Mailbox>(loop, Mailbox::Limits{});
  std::array<std::atomic<std::uint64_t>, topic::count_names.size()> counts = {};
  std::atomic<std::size_t> request_bytes = 0;  // of the requests that are under way

  std::set<std::shared_ptr<TopicHost>> hosts = {};
  std::optional<topics::Client> http = {};  // started by the first request
  std::string base_url = {};
  net::LogLimit log = {};
};

class TopicHost final : public topic::Host {
 public:
  TopicHost(TopicResources& resources, gateway::Service& local)
      : resources_(resources), clock_(local.clock()), local_(&local) {}

  void start();
  // Returns true once no delivery or write is under way.
  bool wind_down();
  // Destroys the service. Its callbacks no longer run.
  void stop();
  // Any thread. The partition's queues are not called after this.
  void detach();

  void add_traffic(std::vector<topic::TopicTraffic>& all) {
    if (service_) service_->add_traffic(all);
  }

  // Drops `done` if the service has stopped.
  void call(queue::Caller caller, const queue::ExtensionCall& request, topic::OnOutcome done);

 private:
  queue::Millis now() override;
  queue::Millis age(queue::Millis then) override;
  std::uint64_t entropy() override;
  void after(queue::Millis delay, topic::Task task) override;
  void call_local(const queue::AccountId& account, queue::Action action,
                  topic::OnOutcome done) override;
  std::string storage_problem() override;
  void call_gateway(queue::Caller caller, queue::Action action, topic::OnOutcome done) override;
  void post(topic::HttpPost request, topic::OnAttempt done) override;
  void publish(topic::GroupBatch batch, topic::OnAttempts done) override;
  std::string full_group_name(const std::string& group) override;
  std::string base_url() override { return resources_.base_url; }
  void warn(const std::string& text) override;
  void count(topic::Count what, std::uint64_t amount) override;

  TopicResources& resources_;
  const std::shared_ptr<PartitionClock> clock_;
  std::mutex local_mutex_;
  gateway::Service* local_;
  std::size_t writes_ = 0;          // that are under way
  std::vector<gateway::Ask> asks_;  // of this turn, which are passed on together
  std::optional<topic::Lifetime> lifetime_;
  std::optional<topic::Service> service_;
};

}  // namespace canopy::node
