// A worker with an embedded node in its default configuration. Endpoints are seeds, or the absolute
// path of a control socket, which makes it that daemon's client.
#include <algorithm>
#include <deque>
#include <functional>
#include <iostream>
#include <thread>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/system/system_error.hpp>

#include <canopy/node.hpp>

#include "bench/fanout/worker.hpp"

namespace canopy::fanout {
namespace {

using boost::system::error_code;

constexpr std::size_t in_flight_messages_max = 4000;
constexpr std::size_t in_flight_bytes_max = 16U << 20;
constexpr std::size_t setup_in_flight_max = 64;
constexpr std::size_t events_per_receive = 1024;

void check(error_code error, const char* operation) {
  if (error) throw boost::system::system_error(error, operation);
}

TlsOptions tls_options(const std::vector<std::string>& files) {
  return files.empty() ? TlsOptions{} : TlsOptions{files.at(0), files.at(1), files.at(2)};
}

NodeOptions node_options(const Settings& settings) {
  if (!settings.endpoints.empty() && settings.endpoints[0].starts_with('/'))
    return {.client = {.control = settings.endpoints[0]}};
  return {.name = (settings.is_publisher ? "publisher-" : "subscriber-") +
                  std::to_string(settings.index),
          .join = settings.endpoints,
          .tls = tls_options(settings.tls_files)};
}

JoinOptions join_options(const Settings& settings) {
  JoinOptions options;
  options.pattern = settings.pattern;

  options.requests = settings.requests_max;
  if (settings.delivery == Delivery::queue_group) options.queue_group = "workers";
  return options;
}

class CanopyTransport : public Transport {
 public:
  explicit CanopyTransport(const Settings& settings)
      : settings_(settings),
        window_(
            settings.in_flight_max != 0
                ? settings.in_flight_max
                : std::min(in_flight_messages_max, in_flight_bytes_max / settings.message_bytes)),
        node_(io_.get_executor(), node_options(settings)) {
    node_.async_start([this](error_code error) { complete(error, "start"); });
    run_until_complete();
  }

  std::string address() const override {
    const PeerInfo self = node_.self();
    return self.addresses.empty() ? "" : self.addresses[0];
  }

  void prepare_publisher() override {
    for (std::size_t number = 0; number < std::max<std::size_t>(settings_.names, 1); ++number)
      groups_.push_back(GroupName::parse(settings_.name_of(number)));
    if (!settings_.created) return;
    const GroupMode mode = settings_.ordered ? GroupMode::ordered : GroupMode::best_effort;
    run_all(groups_.size(), [&](std::size_t number, const Done& done) {
      node_.async_create(groups_[number], mode, [&done](error_code error) {
        check(error, "create");
        done();
      });
    });
  }

  void subscribe(Tally& tally) override {
    const std::vector<std::string> names = settings_.subscribed_names();
    run_all(names.size(), [&](std::size_t number, const Done& done) {
      node_.async_join(GroupName::parse(names[number]), join_options(settings_),
                       [this, &tally, &done](error_code error, Subscription joined) {
                         check(error, "join");
                         receive(subscriptions_.emplace_back(std::move(joined)), tally);
                         done();
                       });
    });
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
  using Done = std::function<void()>;

  void run_until_complete() {
    io_.run();
    io_.restart();
  }

  void complete(error_code error, const char* operation) {
    check(error, operation);
    io_.stop();
  }

  // Calls `start` for each number below `count`, a few at a time, and waits for all of them.
  void run_all(std::size_t count, const std::function<void(std::size_t, const Done&)>& start) {
    std::size_t started = 0;
    std::size_t finished = 0;
    const Done done = [&] {
      if (started < count) start(started++, done);
      if (++finished == count) io_.stop();
    };
    while (started < std::min(count, setup_in_flight_max)) start(started++, done);
    run_until_complete();
  }

  GroupName group_of(std::uint64_t sequence) const {
    if (groups_.size() == 1) return groups_[0];
    return groups_[sequence % groups_.size()];
  }

  // Unless the source is paced, each acknowledgement starts the next publish.
  void publish_next(MessageSource& source) {
    ++in_flight_;
    GroupName group = group_of(source.count());
    Payload payload(source.next());
    const auto done = [this, &source](error_code error, const auto&) {
      --in_flight_;
      if (error && failed_++ == 0) std::cerr << "publish: " << error.message() << '\n';
      if (!source.done() && !source.paced()) publish_next(source);
      if (source.done() && in_flight_ == 0) io_.stop();
    };
    switch (source.is_probe() ? Delivery::all : settings_.delivery) {
      case Delivery::request:
        return node_.async_request(std::move(group), std::move(payload), {}, done);
      case Delivery::all:
      case Delivery::queue_group:
        return node_.async_publish(std::move(group), std::move(payload), {}, done);
    }
  }

  void take(const Message& message, Tally& tally) {
    tally.record(message.payload.view());
    if (!message.request) return;
    // The requester counts a reply that does not reach it.
    node_.async_reply(message, message.payload, {}, [](error_code) {});
  }

  void receive(Subscription& subscription, Tally& tally) {
    subscription.async_receive(events_per_receive,
                               [&](error_code error, const std::vector<Event>& events) {
                                 check(error, "receive");
                                 for (const Event& event : events)
                                   if (const auto* message = std::get_if<Message>(&event))
                                     take(*message, tally);
                                 receive(subscription, tally);
                               });
  }

  const Settings& settings_;
  std::vector<GroupName> groups_;  // a publisher's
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
