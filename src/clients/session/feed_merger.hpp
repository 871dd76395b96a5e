// Passes the events of all feeds of a session to their sinks in the order of their arrival. The
// sinks must share one connection. Used on the node's executor, apart from its base class.
#pragma once

#include <mutex>

#include <boost/asio/any_io_executor.hpp>
#include <boost/unordered/unordered_flat_map.hpp>

#include "overlay/peer/subscriptions/arrival_order.hpp"

namespace canopy::clients {

class Feed;
class Sink;

class FeedMerger final : public detail::ArrivalOrder,
                         public std::enable_shared_from_this<FeedMerger> {
 public:
  FeedMerger(boost::asio::any_io_executor executor, std::size_t bytes_max, std::size_t turn_bytes)
      : ArrivalOrder(bytes_max), executor_(std::move(executor)), turn_bytes_(turn_bytes) {}

  // Returns the feed's tag.
  std::uint64_t add(Feed& feed);
  void remove(std::uint64_t tag);
  void on_started(std::uint64_t tag, Sink& sink);

 private:
  void lock() override { mutex_.lock(); }
  void unlock() override { mutex_.unlock(); }
  void on_ready() override;
  std::function<void()> pump_caller();
  void resume(std::uint64_t tag);
  void prefetch() const;
  void pump();

  const boost::asio::any_io_executor executor_;
  const std::size_t turn_bytes_;
  std::mutex mutex_;
  boost::unordered_flat_map<std::uint64_t, std::pair<Feed*, Sink*>>
      feeds_;  // a sink once it has started
  std::uint64_t last_tag_ = 0;
  std::uint64_t awaited_tag_ = 0;  // its first event has overtaken the completion of its join
  std::vector<Arrival> taken_;
  std::size_t next_ = 0;  // in taken_
};

}  // namespace canopy::clients
