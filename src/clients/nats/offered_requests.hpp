// The requests of one NATS client that wait for Canopy's own responders. Not thread-safe.
//
// NATS sends no deadline, so a request lasts while the client subscribes to its reply subject. Most
// clients keep one subscription for all replies, so the oldest requests also make room for new
// ones.
#pragma once

#include <algorithm>
#include <list>
#include <string>

#include <boost/asio/cancellation_signal.hpp>

#include "base/time.hpp"

namespace canopy::clients::nats {

class OfferedRequests {
 public:
  static constexpr auto lifetime_max = std::chrono::hours(1);

  struct Request {
    std::string inbox;  // empty if it does not depend on a subscription of this client
    std::size_t bytes = 0;
    MonoTime since;
    boost::asio::cancellation_signal cancel;
  };
  using Handle = std::list<Request>::iterator;

  Handle add(std::string inbox, std::size_t bytes, MonoTime now) {
    const auto request = requests_.emplace(requests_.end());
    request->inbox = std::move(inbox);
    request->bytes = std::max(bytes, bytes_max / requests_max);
    request->since = now;
    bytes_ += request->bytes;
    return request;
  }

  // Call it when the request has completed, also after a cancellation.
  void remove(Handle request) {
    bytes_ -= request->bytes;
    requests_.erase(request);
  }

  bool is_full() const noexcept { return bytes_ >= bytes_max; }

  // `listens(inbox)` says whether the client still has a matching subscription.
  void cancel_abandoned(MonoTime now, const auto& listens) {
    std::size_t excess = is_full() ? bytes_ - bytes_max / 2 : 0;
    for (Request& request : requests_) {
      const bool makes_room = excess != 0 && now >= request.since + lifetime_min;
      if (!makes_room && (request.inbox.empty() || listens(request.inbox))) continue;
      excess -= std::min(excess, request.bytes);
      request.cancel.emit(boost::asio::cancellation_type::terminal);
    }
  }

 private:
  static constexpr std::size_t requests_max = 1024;
  static constexpr std::size_t bytes_max = std::size_t{16} << 20;
  static constexpr auto lifetime_min = std::chrono::seconds(10);

  std::list<Request> requests_;  // oldest first
  std::size_t bytes_ = 0;
};

}  // namespace canopy::clients::nats
