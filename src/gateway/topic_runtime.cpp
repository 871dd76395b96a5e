#include "gateway/topic_runtime.hpp"

#include "gateway/gateway_options.hpp"
#include "gateway/topics/topic_host.hpp"
#include "io/log.hpp"
#include "storage/queue/api/activity.hpp"
#include "storage/topic/api/call.hpp"

namespace canopy::node {

namespace {

// A request that counts against the memory limit until it is answered. Destruction refuses it.
class TopicRequest {
 public:
  TopicRequest(std::shared_ptr<TopicResources> resources, std::size_t bytes,
               std::shared_ptr<gateway::Call> call)
      : resources_(std::move(resources)), bytes_(bytes), call_(std::move(call)) {
    resources_->request_bytes += bytes_;
  }
  ~TopicRequest() {
    resources_->request_bytes -= bytes_;
    if (call_)
      answer(queue::Error{queue::ErrorCode::service_unavailable,
                          "The topic service is overloaded or stopping. Try again."});
  }

  void answer(queue::Outcome outcome) { std::exchange(call_, nullptr)->done(std::move(outcome)); }

 private:
  const std::shared_ptr<TopicResources> resources_;
  const std::size_t bytes_;
  std::shared_ptr<gateway::Call> call_;
};

class TopicExtension final : public Extension {
 public:
  TopicExtension(std::shared_ptr<TopicResources> resources, gateway::Service& local)
      : resources_(std::move(resources)), host_(std::make_shared<TopicHost>(*resources_, local)) {
    resources_->inbox->post_always([shared = resources_, host = host_] {
      shared->hosts.insert(host);
      host->start();
    });
  }

  ~TopicExtension() override {
    host_->detach();
    resources_->inbox->post_always([shared = resources_, host = host_] {
      host->stop();
      shared->hosts.erase(host);
    });
  }

  void call(queue::Caller caller, queue::ExtensionCall request,
            std::shared_ptr<gateway::Call> call) override {
    constexpr std::size_t overhead_bytes = 1'024;
    const bool overloaded = resources_->request_bytes >= resources_->request_bytes_max;
    const auto pending = std::make_shared<TopicRequest>(
        resources_, request.body.size() + overhead_bytes, std::move(call));
    if (overloaded) return;
    resources_->inbox->post_always(
        [host = host_, caller = std::move(caller), request = std::move(request), pending] {
          host->call(caller, request,
                     [pending](queue::Outcome outcome) { pending->answer(std::move(outcome)); });
        });
  }

 private:
  const std::shared_ptr<TopicResources> resources_;
  const std::shared_ptr<TopicHost> host_;
};

topic::Config topic_config(const GatewayOptions& options) {
  topic::Config config{options.sns.limits, to_limits(options), options.default_account};
  // Jobs that filled an in-memory store could never be delivered.
  config.limits.job_bytes_max =
      std::min<std::uint64_t>(config.limits.job_bytes_max, options.queues_in_memory_bytes_max / 4);
  return config;
}

topics::ClientOptions webhook_options(const GatewayOptions& gateway) {
  const TopicOptions& options = gateway.sns;
  std::vector<std::string> denied = options.http_deny;
  // Services on loopback trust their callers, but the holder of a key may be anywhere.
  if (!gateway.allow_anonymous) denied.insert(denied.end(), {"127.0.0.0/8", "::1/128"});
  const std::string& ca_file = options.http_ca_file;
  return {{options.http_allow, denied},
          ca_file.empty() ? nullptr : std::make_shared<topics::TrustedCas>(ca_file),
          options.limits.http_timeout,
          options.limits.http_requests_max};
}

}  // namespace

TopicRuntime::TopicRuntime(const GatewayOptions& options, gateway::Service& queues,
                           std::optional<detail::NodeRef> node, std::string cluster)
    : resources_(new TopicResources{loop_.context(), queues, std::move(node), std::move(cluster),
                                    topic_config(options), webhook_options(options),
                                    options.waiting_bytes_max}) {
  loop_.start();
}

// This thread takes over from the loop's. Finishing the current work avoids duplicates.
void TopicRuntime::stop() {
  if (std::exchange(is_stopped_, true)) return;
  loop_.stop();
  boost::asio::io_context& loop = loop_.context();
  loop.restart();
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(2);
  while (std::chrono::steady_clock::now() < deadline) {
    bool idle = true;
    for (const auto& host : resources_->hosts) idle &= host->wind_down();
    if ((idle ? loop.poll_one() : loop.run_one_until(deadline)) == 0) break;
  }
  for (const auto& host : std::exchange(resources_->hosts, {})) host->stop();
  resources_->inbox->close();
  resources_->http.reset();
}

MakeExtensions TopicRuntime::extensions() const {
  return [resources = resources_](gateway::Service& local) {
    Extensions extensions;
    extensions.emplace(topic::extension_name, std::make_unique<TopicExtension>(resources, local));
    return extensions;
  };
}

void TopicRuntime::reload_certificates() {
  if (const auto& cas = resources_->http_options.cas) {
    cas->reload();
    log::info("reloaded the certificates in {}", cas->path());
  }
}

void TopicRuntime::start_deliveries(std::string base_url) {
  resources_->inbox->post_always([this, url = std::move(base_url)] { resources_->base_url = url; });
}

void TopicRuntime::measure(std::function<void(topic::TrafficReport)> done) const {
  resources_->inbox->post_always([shared = resources_, done = std::move(done)] {
    std::vector<topic::TopicTraffic> all;
    for (const auto& host : shared->hosts) host->add_traffic(all);
    // A topic that has moved between two partitions of this gateway may still be loaded in both.
    std::map<std::string, topic::TopicTraffic> by_arn;
    for (topic::TopicTraffic& traffic : all) {
      topic::TopicTraffic& sum = by_arn[traffic.name.arn()];
      sum.name = std::move(traffic.name);
      sum.activity += traffic.activity;
      for (std::size_t i = 0; i < sum.counts.size(); ++i) sum.counts.at(i) += traffic.counts.at(i);
    }
    topic::TrafficReport report{{}, by_arn.size() <= topic::reported_topics_max};
    for (auto& [arn, traffic] : by_arn) report.topics.push_back(std::move(traffic));
    queue::keep_largest(report.topics, topic::reported_topics_max, &topic::TopicTraffic::activity);
    done(std::move(report));
  });
}

void TopicRuntime::add_counters(const CounterSink& add) const {
  for (std::size_t i = 0; i < topic::count_names.size(); ++i)
    add(resources_->counts[i], topic::count_infos[i]);
}

}  // namespace canopy::node
