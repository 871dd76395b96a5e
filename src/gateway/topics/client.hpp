// Posts messages to HTTP subscribers, on a thread of its own and over reused connections.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "gateway/topics/address_rules.hpp"
#include "gateway/topics/trusted_cas.hpp"
#include "storage/topic/state/host.hpp"

namespace canopy::topics {

struct ClientOptions {
  AddressRules addresses;
  std::shared_ptr<TrustedCas> cas;  // if null, the system's certificates are trusted
  std::chrono::seconds timeout;
  std::size_t requests_max;  // further requests wait; the caller limits their number
};

class Client {
 public:
  // The new thread inherits the signal mask, which must block SIGPIPE.
  explicit Client(ClientOptions options);
  // Abandons unfinished requests without calling their callbacks.
  ~Client();

  // Thread-safe. `done` runs on the client's thread.
  void post(topic::HttpPost request, topic::OnAttempt done);

 private:
  class Loop;
  std::unique_ptr<Loop> loop_;
};

}  // namespace canopy::topics
