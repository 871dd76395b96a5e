// Sends a publisher's copies of its messages to the logs whose subjects match their names. No I/O.
//
// A message of a created group is copied only once the group's root has accepted it and its access
// list is known. Later messages for the same log wait behind it, which keeps the publisher's order.
#pragma once

#include <deque>
#include <map>

#include "overlay/channel/pending_batch.hpp"
#include "overlay/interest/host.hpp"
#include "overlay/interest/index.hpp"

namespace canopy::delivery {

class LogCopies {
 public:
  // A log has stored these items. It is called before their copies are finished.
  using OnStored = std::function<void(channel::PendingBatch&, std::span<const std::uint32_t> items,
                                      const scribe::PublishOutcome&)>;

  // Batches with finished copies are added to `touched`.
  LogCopies(const interest::Host& host, std::vector<channel::PendingBatch*>& touched,
            OnStored on_stored, std::function<void()> after_completion)
      : host_(host),
        touched_(touched),
        on_stored_(std::move(on_stored)),
        after_completion_(std::move(after_completion)) {}

  // Queues one copy for each log. Call flush() before the index changes.
  void add(channel::PendingBatch& pending, std::uint32_t item, const interest::Matches& matches);
  // Sends the copies that need not wait.
  void flush();

 private:
  using Indices = std::vector<std::uint32_t>;
  struct Waiting {
    channel::PendingBatch* pending = nullptr;
    Indices items = {};
    std::size_t next = 0;
  };
  struct Queue {
    std::string token_key;
    std::deque<Waiting> waiting;
  };

  Queue& queue_of(const interest::Entry& filter);
  void send_next(const wire::GroupName& log, const std::string& token_key, Waiting& waiting);
  void completed(channel::PendingBatch& pending, const Indices& items,
                 scribe::PublishOutcome outcome);

  const interest::Host& host_;
  std::vector<channel::PendingBatch*>& touched_;
  const OnStored on_stored_;
  const std::function<void()> after_completion_;
  std::map<std::pair<std::string, std::string>, Queue> queues_;  // by creator and name
  std::pair<const interest::Entry*, Queue*> latest_ = {};  // This caches queue_of() until flush().
};

}  // namespace canopy::delivery
