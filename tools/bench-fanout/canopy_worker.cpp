// A worker with an embedded node in its default configuration. Apart from TLS it uses only the API
// of release 0.1.0, so it measures what existing programs get. Endpoints are seeds.
#include <algorithm>
#include <deque>
#include <iostream>
#include <thread>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/system/system_error.hpp>

#include <canopy/node.hpp>

#include "bench-fanout/worker.hpp"

namespace canopy::fanout {
namespace {

using boost::system::error_code;

constexpr std::size_t in_flight_messages_max = 4000;
constexpr std::size_t in_flight_bytes_max = 16U << 20;
constexpr std::size_t events_per_receive = 1024;

void check(error_code error, const char* operation) {
  if (error) throw boost::system::system_error(error, operation);
}

TlsOptions tls_options(const std::vector<std::string>& files) {
  return files.empty() ? TlsOptions{} : TlsOptions{files.at(0), files.at(1), files.at(2)};
}

NodeOptions node_options(const Settings& settings) {
  NodeOptions options{.name = settings.name,
                      .join = settings.endpoints,
                      .zone = settings.zone,
                      .tls = tls_options(settings.tls_files)};
  if (options.name.empty())
    options.name =
        (settings.is_publisher ? "publisher-" : "subscriber-") + std::to_string(settings.index);
  if (!settings.listen.empty()) options.listen = settings.listen;
  return options;
}

class CanopyTransport : public Transport {
 public:
  explicit CanopyTransport(const Settings& settings)
      : settings_(settings),
        group_(GroupName::parse(settings.groups.at(0))),
        window_(std::min(in_flight_messages_max, in_flight_bytes_max / settings.message_bytes)),
        node_(io_.get_executor(), node_options(settings)) {
    node_.async_start([this](error_code error) { complete(error, "start"); });
    run_until_complete();
  }

  std::string address() const override { return node_.self().addresses.at(0); }

  void prepare_publisher() override {
    node_.async_create(group_, settings_.ordered ? GroupMode::ordered : GroupMode::best_effort,
                       [this](error_code error) { complete(error, "create"); });
    run_until_complete();
  }

  void subscribe(Tally& tally) override {
    for (const std::string& group : settings_.groups) {
      node_.async_join(GroupName::parse(group), {}, [&](error_code error, Subscription joined) {
        complete(error, "join");
        receive(subscriptions_.emplace_back(std::move(joined)), tally);
      });
      run_until_complete();
    }
    std::thread([this] { io_.run(); }).detach();
  }

  std::uint64_t publish(MessageSource& source) override {
    failed_ = 0;
    if (source.paced()) {
      while (!source.done()) {
        io_.poll();
        publish_next(source);
      }
    } else {
      boost::asio::post(io_, [&] {
        while (in_flight_ < window_ && !source.done()) publish_next(source);
      });
    }
    run_until_complete();
    return failed_;
  }

 private:
  void run_until_complete() {
    io_.run();
    io_.restart();
  }

  void complete(error_code error, const char* operation) {
    check(error, operation);
    io_.stop();
  }

  // Unless the source is paced, each acknowledgement starts the next publish.
  void publish_next(MessageSource& source) {
    ++in_flight_;
    node_.async_publish(group_, Payload(source.next()), {},
                        [this, &source](error_code error, const PublishResult&) {
                          --in_flight_;
                          if (error && failed_++ == 0)
                            std::cerr << "publish: " << error.message() << '\n';
                          if (!source.done() && !source.paced()) publish_next(source);
                          if (source.done() && in_flight_ == 0) io_.stop();
                        });
  }

  void receive(Subscription& subscription, Tally& tally) {
    subscription.async_receive(events_per_receive,
                               [&](error_code error, const std::vector<Event>& events) {
                                 check(error, "receive");
                                 for (const Event& event : events)
                                   if (const auto* message = std::get_if<Message>(&event))
                                     tally.record(message->payload.view());
                                 tally.flush();
                                 receive(subscription, tally);
                               });
  }

  const Settings& settings_;
  const GroupName group_;
  const std::size_t window_;
  boost::asio::io_context io_{1};
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work_{
      io_.get_executor()};
  Node node_;
  std::deque<Subscription> subscriptions_;
  std::size_t in_flight_ = 0;
  std::uint64_t failed_ = 0;
};

}  // namespace
}  // namespace canopy::fanout

int main(int argc, char** argv) {
  using namespace canopy::fanout;
  run_worker(argc, argv, make_transport<CanopyTransport>);
}
