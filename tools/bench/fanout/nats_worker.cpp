// A worker that uses libnats. Its endpoint is the URL of the server.
#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <stdexcept>

#include <nats/nats.h>

#include "bench/fanout/worker.hpp"

namespace canopy::fanout {
namespace {

constexpr std::int64_t flush_timeout_ms = 30'000;
constexpr std::size_t subjects_kept_max = 1'000'000;
constexpr const char* inbox = "_INBOX.bench";

void check(natsStatus status) {
  if (status != NATS_OK) throw std::runtime_error(natsStatus_GetText(status));
}

void on_message(natsConnection* connection, natsSubscription*, natsMsg* message, void* tally) {
  static_cast<Tally*>(tally)->record(
      std::string_view(natsMsg_GetData(message), natsMsg_GetDataLength(message)));
  static_cast<Tally*>(tally)->flush();
  if (const char* reply_to = natsMsg_GetReply(message))
    check(natsConnection_Publish(connection, reply_to, natsMsg_GetData(message),
                                 natsMsg_GetDataLength(message)));
  natsMsg_Destroy(message);
}

class NatsTransport : public Transport {
 public:
  explicit NatsTransport(const Settings& settings) : settings_(settings) {
    natsOptions* options = nullptr;
    check(natsOptions_Create(&options));
    check(natsOptions_SetURL(options, settings.endpoints.at(0).c_str()));
    // By default the client delays writes to batch them, which would dominate its latency.
    check(natsOptions_SetSendAsap(options,
                                  settings.rate != 0 || settings.delivery == Delivery::request));
    // By default each subscription has a thread. One thread for all of them is much faster.
    check(natsOptions_UseGlobalMessageDelivery(options, settings.names != 0 && !settings.pattern));
    check(natsConnection_Connect(&connection_, options));
    natsOptions_Destroy(options);
  }

  void prepare_publisher() override {
    if (settings_.names <= subjects_kept_max)
      for (std::size_t number = 0; number < std::max<std::size_t>(settings_.names, 1); ++number)
        subjects_.push_back(settings_.name_of(number));
    if (settings_.delivery != Delivery::request) return;
    natsSubscription* subscription = nullptr;
    check(natsConnection_Subscribe(&subscription, connection_, inbox, on_reply, this));
  }

  void subscribe(Tally& tally) override {
    for (const std::string& subject : settings_.subscribed_names()) {
      natsSubscription* subscription = nullptr;
      check(settings_.delivery == Delivery::all
                ? natsConnection_Subscribe(&subscription, connection_, subject.c_str(), on_message,
                                           &tally)
                : natsConnection_QueueSubscribe(&subscription, connection_, subject.c_str(),
                                                "workers", on_message, &tally));
      check(natsSubscription_SetPendingLimits(subscription, -1, -1));
    }
    check(natsConnection_FlushTimeout(connection_, flush_timeout_ms));
  }

  std::uint64_t publish(MessageSource& source) override {
    if (settings_.delivery == Delivery::request && !source.is_probe()) return request(source);
    while (!source.done()) {
      const char* const subject = subject_of(source.count());
      const std::string_view message = source.next();
      check(natsConnection_Publish(connection_, subject, message.data(),
                                   static_cast<int>(message.size())));
    }
    check(natsConnection_FlushTimeout(connection_, flush_timeout_ms));
    return 0;
  }

 private:
  // Valid until the next call.
  const char* subject_of(std::uint64_t sequence) {
    if (subjects_.size() == 1) return subjects_[0].c_str();
    if (!subjects_.empty()) return subjects_[sequence % subjects_.size()].c_str();
    subject_ = settings_.name_of(sequence);
    return subject_.c_str();
  }

  // Each reply starts the next request. Returns the number of requests without a reply.
  std::uint64_t request(MessageSource& source) {
    std::unique_lock lock(mutex_);
    source_ = &source;
    while (in_flight_ < settings_.in_flight_max && !source.done()) request_next();
    for (std::uint64_t before = 0; in_flight_ != 0 && source.count() != before;) {
      before = source.count();
      all_replied_.wait_for(lock, std::chrono::seconds(10), [this] { return in_flight_ == 0; });
    }
    source_ = nullptr;
    return in_flight_;
  }

  void request_next() {
    ++in_flight_;
    const char* const subject = subject_of(source_->count());
    const std::string_view message = source_->next();
    check(natsConnection_PublishRequest(connection_, subject, inbox, message.data(),
                                        static_cast<int>(message.size())));
  }

  static void on_reply(natsConnection*, natsSubscription*, natsMsg* message, void* transport) {
    natsMsg_Destroy(message);
    auto& self = *static_cast<NatsTransport*>(transport);
    const std::lock_guard lock(self.mutex_);
    if (self.source_ == nullptr) return;
    --self.in_flight_;
    if (!self.source_->done()) self.request_next();
    if (self.in_flight_ == 0) self.all_replied_.notify_one();
  }

  const Settings& settings_;
  natsConnection* connection_ = nullptr;
  std::vector<std::string> subjects_;  // a publisher's; empty if there are too many to keep
  std::string subject_;
  std::mutex mutex_;
  std::condition_variable all_replied_;
  MessageSource* source_ = nullptr;  // guarded by mutex_
  std::size_t in_flight_ = 0;        // guarded by mutex_
};

}  // namespace
}  // namespace canopy::fanout

int main(int argc, char** argv) {
  using namespace canopy::fanout;
  run_worker(argc, argv, make_transport<NatsTransport>);
}
