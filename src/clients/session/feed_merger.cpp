#include "clients/session/feed_merger.hpp"

#include <boost/asio/post.hpp>

#include "clients/session/feed.hpp"

namespace canopy::clients {

std::uint64_t FeedMerger::add(Feed& feed) {
  feeds_[++last_tag_] = {&feed, nullptr};
  return last_tag_;
}

void FeedMerger::remove(std::uint64_t tag) {
  feeds_.erase(tag);
  resume(tag);
}

void FeedMerger::on_started(std::uint64_t tag, Sink& sink) {
  feeds_.at(tag).second = &sink;
  resume(tag);
}

void FeedMerger::resume(std::uint64_t tag) {
  if (awaited_tag_ != tag) return;
  awaited_tag_ = 0;
  on_ready();
}

std::function<void()> FeedMerger::pump_caller() {
  return [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->pump();
  };
}

void FeedMerger::on_ready() { boost::asio::post(executor_, pump_caller()); }

// With thousands of subscriptions, neither they nor their messages are in the cache.
void FeedMerger::prefetch() const {
  for (const Arrival& arrival : taken_) {
    __builtin_prefetch(arrival.batch.body.data());
    if (const auto found = feeds_.find(arrival.tag); found != feeds_.end())
      __builtin_prefetch(found->second.second);
  }
}

// The second turn usually finds nothing. Otherwise the other clients come first.
void FeedMerger::pump() {
  for (int turn = 0; turn < 2; ++turn) {
    if (next_ == taken_.size()) {
      taken_.clear();
      next_ = 0;
      take(turn_bytes_, taken_);
      if (taken_.empty()) return;
      prefetch();
    }
    for (bool checks = true; next_ < taken_.size(); ++next_) {
      const Arrival& arrival = taken_[next_];
      const auto found = feeds_.find(arrival.tag);
      if (found == feeds_.end()) continue;
      const auto [feed, sink] = found->second;
      if (!sink) {
        awaited_tag_ = arrival.tag;
        return;
      }
      if (checks && !sink->is_open()) return;
      if (checks && sink->congested()) return sink->when_writable(pump_caller());
      // The size of an event in a feed's own queue is not known here.
      checks = arrival.batch.count == 0;
      checks ? feed->shared_from_this()->pass_until(arrival.number)
             : sink->on_named_batch(arrival.batch);
    }
  }
  on_ready();
}

}  // namespace canopy::clients
