#include "overlay/scribe/root/state_transfers.hpp"

#include <algorithm>

namespace canopy::scribe {

void StateTransfers::Queue::stop_waiting(const Id& group) {
  const auto entry = waiting.find(group);
  if (entry != waiting.end()) {
    ahead.erase(entry->second);
    waiting.erase(entry);
  }
  if (!ahead.empty() && std::ranges::count(under_way, group) != 0)
    std::erase_if(ahead, [&](const auto& copy) { return copy.second == group; });
}

void StateTransfers::enqueue(PeerRef peer, Purpose purpose, const Id& group, MonoTime now) {
  Queue& queue = queues_[{peer, purpose}];
  queue.waiting.try_emplace(group);
  if (queue.under_way.empty()) queue.due = now;
}

bool StateTransfers::queued(PeerRef peer, Purpose purpose, const Id& group) const {
  const auto found = queues_.find({peer, purpose});
  return found != queues_.end() &&
         (found->second.waiting.contains(group) ||
          std::ranges::find(found->second.under_way, group) != found->second.under_way.end());
}

void StateTransfers::prefer(const Id& group) {
  for (auto& [key, queue] : queues_)
    if (key.second != Purpose::handover && queue.waiting.contains(group))
      queue.preferred.push(group);
}

void StateTransfers::withdraw(const Id& group) {
  for (auto& [key, queue] : queues_) {
    if (key.second != Purpose::replica) continue;
    queue.stop_waiting(group);
    if (std::ranges::count(queue.under_way, group) != 0) queue.waiting.try_emplace(group);
  }
}

bool StateTransfers::busy(PeerRef peer) const {
  return queues_.contains({peer, Purpose::replica}) ||
         queues_.contains({peer, Purpose::handover}) || queues_.contains({peer, Purpose::copy});
}

bool StateTransfers::is_behind(PeerRef peer) const {
  return busy(peer) || std::ranges::count(given_up_, peer) != 0;
}

bool StateTransfers::has_copies() const {
  return std::ranges::any_of(queues_,
                             [](const auto& queue) { return queue.first.second == Purpose::copy; });
}

std::vector<StateTransfers::Batch> StateTransfers::take_due(
    MonoTime now, Duration longer_wait, const std::function<std::size_t(const Id&)>& size_of) {
  std::vector<Batch> batches;
  for (auto entry = queues_.begin(); entry != queues_.end();) {
    Queue& queue = entry->second;
    if (queue.due > now) {
      ++entry;
      continue;
    }
    if (queue.under_way.empty()) {
      std::size_t bytes = 0;
      while (!queue.waiting.empty() && queue.under_way.size() < batch_max &&
             bytes < batch_bytes_max) {
        const Id next =
            queue.preferred.empty() ? queue.waiting.begin()->first : queue.preferred.pop();
        // The confirmation of a copy that went ahead still counts: the peer may refuse this batch.
        if (queue.waiting.erase(next) == 0) continue;
        queue.under_way.push_back(next);
        if (size_of) bytes += size_of(next);
      }
      queue.nonce = ++last_nonce_;
      queue.attempts = 0;
    }
    if (queue.under_way.empty() || queue.attempts == attempts_max) {
      if (!queue.under_way.empty() && std::ranges::count(given_up_, entry->first.first) == 0)
        given_up_.push_back(entry->first.first);
      entry = queues_.erase(entry);
      continue;
    }
    ++queue.attempts;
    queue.due = now + retry_interval_ + longer_wait;
    batches.push_back({entry->first.first, entry->first.second, queue.nonce, queue.under_way,
                       queue.attempts > 1});
    ++entry;
  }
  return batches;
}

std::optional<StateTransfers::Batch> StateTransfers::copy_ahead(PeerRef peer, Purpose purpose,
                                                                const Id& group) {
  const auto found = queues_.find({peer, purpose});
  if (found == queues_.end()) return std::nullopt;
  Queue& queue = found->second;
  const auto entry = queue.waiting.find(group);
  if (entry == queue.waiting.end() || entry->second != 0) return std::nullopt;
  entry->second = ++last_nonce_;
  queue.ahead.emplace(last_nonce_, group);
  return Batch{peer, purpose, last_nonce_, {group}};
}

std::optional<StateTransfers::Batch> StateTransfers::confirmed(PeerRef peer, std::uint32_t nonce,
                                                               MonoTime now) {
  for (const Purpose purpose : {Purpose::replica, Purpose::handover, Purpose::copy}) {
    const auto entry = queues_.find({peer, purpose});
    if (entry == queues_.end()) continue;
    Queue& queue = entry->second;
    if (const auto ahead = queue.ahead.find(nonce); ahead != queue.ahead.end()) {
      Batch batch{peer, purpose, nonce, {ahead->second}};
      queue.stop_waiting(batch.groups.front());
      return batch;
    }
    if (queue.nonce != nonce || queue.under_way.empty()) continue;
    std::erase_if(queue.ahead,
                  [&](const auto& copy) { return !queue.waiting.contains(copy.second); });
    Batch batch{peer, purpose, nonce, std::move(queue.under_way)};
    queue.under_way.clear();
    std::erase(given_up_, peer);
    queue.due = now;
    if (queue.waiting.empty()) queues_.erase(entry);
    return batch;
  }
  return std::nullopt;
}

void StateTransfers::cancel(PeerRef peer) {
  queues_.erase({peer, Purpose::replica});
  queues_.erase({peer, Purpose::handover});
  queues_.erase({peer, Purpose::copy});
  std::erase(given_up_, peer);
}

void StateTransfers::cancel(PeerRef peer, Purpose purpose, const Id& group) {
  const auto entry = queues_.find({peer, purpose});
  if (entry == queues_.end()) return;
  entry->second.stop_waiting(group);
  std::erase(entry->second.under_way, group);
}

MonoTime StateTransfers::next_deadline() const noexcept {
  MonoTime next = never;
  for (const auto& [key, queue] : queues_) next = std::min(next, queue.due);
  return next;
}

}  // namespace canopy::scribe
