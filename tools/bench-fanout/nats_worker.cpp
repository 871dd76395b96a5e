// A worker that uses libnats. Its endpoint is the URL of the server.
#include <stdexcept>

#include <nats/nats.h>

#include "bench-fanout/worker.hpp"

namespace canopy::fanout {
namespace {

constexpr std::int64_t flush_timeout_ms = 30'000;

void check(natsStatus status) {
  if (status != NATS_OK) throw std::runtime_error(natsStatus_GetText(status));
}

void on_message(natsConnection*, natsSubscription*, natsMsg* message, void* tally) {
  static_cast<Tally*>(tally)->record(
      std::string_view(natsMsg_GetData(message), natsMsg_GetDataLength(message)));
  static_cast<Tally*>(tally)->flush();
  natsMsg_Destroy(message);
}

class NatsTransport : public Transport {
 public:
  explicit NatsTransport(const Settings& settings) : settings_(settings) {
    natsOptions* options = nullptr;
    check(natsOptions_Create(&options));
    check(natsOptions_SetURL(options, settings.endpoints.at(0).c_str()));
    // By default the client delays writes to batch them, which would dominate its latency.
    check(natsOptions_SetSendAsap(options, settings.rate != 0));
    check(natsConnection_Connect(&connection_, options));
    natsOptions_Destroy(options);
  }

  void subscribe(Tally& tally) override {
    for (const std::string& group : settings_.groups) {
      natsSubscription* subscription = nullptr;
      check(
          natsConnection_Subscribe(&subscription, connection_, group.c_str(), on_message, &tally));
      check(natsSubscription_SetPendingLimits(subscription, -1, -1));
    }
    check(natsConnection_FlushTimeout(connection_, flush_timeout_ms));
  }

  std::uint64_t publish(MessageSource& source) override {
    const char* const subject = settings_.groups.at(0).c_str();
    while (!source.done()) {
      const std::string_view message = source.next();
      check(natsConnection_Publish(connection_, subject, message.data(),
                                   static_cast<int>(message.size())));
    }
    check(natsConnection_FlushTimeout(connection_, flush_timeout_ms));
    return 0;
  }

 private:
  const Settings& settings_;
  natsConnection* connection_ = nullptr;
};

}  // namespace
}  // namespace canopy::fanout

int main(int argc, char** argv) {
  using namespace canopy::fanout;
  run_worker(argc, argv, make_transport<NatsTransport>);
}
