#include "storage/dispatch/shards.hpp"

#include <algorithm>

#include "storage/queue/api/shard_name.hpp"
#include "storage/queue/validation/batches.hpp"

namespace canopy::routing {

namespace {

// The highest shard that the action's receipt handles name.
std::uint64_t highest_shard(const queue::Action& action) {
  return visit(
      [](const auto& typed) {
        std::uint64_t highest = 0;
        if constexpr (requires { typed.receipt_handle; })
          highest = queue::shard_of_handle(typed.receipt_handle);
        if constexpr (requires { typed.entries[0].receipt_handle; })
          for (const auto& entry : typed.entries)
            highest = std::max(highest, queue::shard_of_handle(entry.receipt_handle));
        return highest;
      },
      action);
}

bool has_messages(const Outcome& outcome) {
  return outcome && !get<queue::ReceiveMessageResult>(*outcome).messages.empty();
}

template <class T>
void append_to(std::vector<T>& all, const std::vector<T>& more) {
  all.insert(all.end(), more.begin(), more.end());
}

Outcome sum_counts(std::vector<Outcome> outcomes) {
  if (const Outcome* failure = first_failure(outcomes)) return *failure;
  for (auto& [name, value] : get<queue::GetQueueAttributesResult>(*outcomes.front()).attributes) {
    if (!name.starts_with("ApproximateNumberOfMessages")) continue;
    std::uint64_t sum = 0;
    for (Outcome& outcome : outcomes)
      sum += std::strtoull(get<queue::GetQueueAttributesResult>(*outcome).attributes[name].c_str(),
                           nullptr, 10);
    value = std::to_string(sum);
  }
  return std::move(outcomes.front());
}

// A retry after a partial failure finds some shards purged already.
Outcome merge_purges(std::vector<Outcome> outcomes) {
  Outcome first = outcomes.front();
  std::erase_if(outcomes, [](const Outcome& outcome) {
    return failed_with(outcome, ErrorCode::purge_queue_in_progress);
  });
  if (const Outcome* failure = first_failure(outcomes)) return *failure;
  return outcomes.empty() ? first : outcomes.front();
}

}  // namespace

struct Shards::Spreader {
  Shards& shards;
  const RequestPtr& request;
  ShardLayout& layout;
  const Reply& reply;

  bool is_fifo() const { return queue_of(request->action)->name.ends_with(".fifo"); }
  std::uint64_t shard_of(const queue::SendEntry& entry) const {
    return queue::lane_of(entry.group_id.value_or("")) % layout.write;
  }
  template <class WithHandle>
  std::uint64_t shard_of(const WithHandle& entry) const {
    const std::uint64_t shard = queue::shard_of_handle(entry.receipt_handle);
    return shard < layout.read ? shard : 0;
  }
  void to(std::uint64_t shard) const { shards.to_shard(*request, shard, reply); }
  void to_all(std::function<Outcome(std::vector<Outcome>)> merge) const {
    shards.to_shards(*request, 0, layout.read,
                     [done = reply, merge = std::move(merge)](std::vector<Outcome> outcomes) {
                       done(merge(std::move(outcomes)));
                     });
  }

  // If one part fails, the whole call does. Repeating it is harmless for all of these actions.
  template <class Result, class Batch>
  void split(const Batch& batch) const {
    if (queue::check_batch(batch, shards.limits_) && request->caller.account == batch.queue.account)
      return to(0);
    std::map<std::uint64_t, Batch> parts;
    Batch empty{batch.queue, {}};
    if constexpr (requires { batch.dead_letters; }) empty.dead_letters = batch.dead_letters;
    if constexpr (requires { batch.for_bridge; }) empty.for_bridge = batch.for_bridge;
    for (const auto& entry : batch.entries)
      parts.try_emplace(shard_of(entry), empty).first->second.entries.push_back(entry);
    if (parts.size() <= 1) return to(parts.empty() ? 0 : parts.begin()->first);
    auto part = parts.begin();
    gather(
        parts.size(),
        [&](std::size_t, const Reply& done) {
          shards.to_shard(
              {request->caller, std::move(part->second), request->client, request->repeatable},
              part->first, done);
          ++part;
        },
        [done = reply](const std::vector<Outcome>& outcomes) {
          if (const Outcome* failure = first_failure(outcomes)) return done(*failure);
          Result merged;
          for (const Outcome& outcome : outcomes) {
            append_to(merged.successful, get<Result>(*outcome).successful);
            append_to(merged.failed, get<Result>(*outcome).failed);
          }
          done(std::move(merged));
        });
  }

  void operator()(const queue::SendMessage& send) const {
    to(is_fifo() ? shard_of(send.entry) : layout.sends.next(request->started) % layout.write);
  }
  void operator()(const queue::SendMessageBatch& batch) const {
    if (is_fifo()) return split<queue::SendMessageBatchResult>(batch);
    to(layout.sends.next(request->started) % layout.write);
  }
  void operator()(const queue::ReceiveMessage& receive) const {
    // A repeated attempt should find the shard that served it.
    const std::uint64_t first = receive.attempt_id ? queue::lane_of(*receive.attempt_id)
                                                   : layout.receives.next(request->started);
    shards.sweep(request, first % layout.read, layout.read, layout.read, reply);
  }
  void operator()(const queue::DeleteMessage& action) const { to(shard_of(action)); }
  void operator()(const queue::ChangeMessageVisibility& action) const { to(shard_of(action)); }
  void operator()(const queue::DeleteMessageBatch& batch) const {
    split<queue::BatchResult>(batch);
  }
  void operator()(const queue::ChangeMessageVisibilityBatch& batch) const {
    split<queue::BatchResult>(batch);
  }
  void operator()(const queue::GetQueueAttributes& /*action*/) const { to_all(sum_counts); }
  void operator()(const queue::PurgeQueue& /*action*/) const { to_all(merge_purges); }
  void operator()(const queue::PeekMessage& peek) const {
    to_all([max = peek.messages_max.value_or(1)](const std::vector<Outcome>& outcomes) -> Outcome {
      if (const Outcome* failure = first_failure(outcomes)) return *failure;
      queue::ReceiveMessageResult merged;
      for (const Outcome& outcome : outcomes)
        append_to(merged.messages, get<queue::ReceiveMessageResult>(*outcome).messages);
      merged.messages.resize(std::min(merged.messages.size(), static_cast<std::size_t>(max)));
      return merged;
    });
  }
  void operator()(const queue::DeleteQueue& drop) const {
    shards.to_shard(
        *request, 0,
        [&self = shards, drop, count = layout.read, done = reply](const Outcome& outcome) {
          if (!outcome) return done(outcome);
          self.layouts_.forget(drop.queue);
          self.to_shards({queue::Caller::local_root(drop.queue.account), drop, nullptr, true}, 1,
                         count, [done, outcome](const auto&) { done(outcome); });
        });
  }
  template <class OnFirstShard>
  void operator()(const OnFirstShard& /*action*/) const {
    to(0);
  }
};

void Shards::send(const RequestPtr& request, Reply reply) {
  const QueueName& name = *queue_of(request->action);
  if (holds_any<queue::SetQueueAttributes, queue::TagQueue, queue::UntagQueue, queue::AddPermission,
                queue::RemovePermission>(request->action))
    return locator_.send(name, request, after_mirroring(name, std::move(reply)));
  const bool needs_all_shards =
      holds_any<queue::DeleteQueue, queue::PurgeQueue, queue::GetQueueAttributes>(request->action);
  ShardLayout* layout = needs_all_shards ? nullptr : layouts_.find(name);
  if (layout != nullptr && highest_shard(request->action) < layout->read) {
    if (layout->read == 1) return locator_.send(name, request, std::move(reply));
    return spread(request, *layout, reply);
  }
  layouts_.load(name, [this, &name, request, reply = std::move(reply)](const Outcome& loaded) {
    if (failed_with(loaded, ErrorCode::service_unavailable)) return reply(loaded);
    ShardLayout* current = loaded ? layouts_.find(name) : nullptr;
    if (current == nullptr || current->read == 1) return locator_.send(name, request, reply);
    spread(request, *current, reply);
  });
}

void Shards::spread(const RequestPtr& request, ShardLayout& layout, const Reply& reply) {
  visit(Spreader{*this, request, layout, reply}, request->action);
}

Reply Shards::after_mirroring(const QueueName& name, Reply reply) {
  return [this, name, reply = std::move(reply)](const Outcome& outcome) {
    if (!outcome) return reply(outcome);
    layouts_.load(name, [reply, outcome](const Outcome& mirrored) {
      reply(failed_with(mirrored, ErrorCode::service_unavailable) ? mirrored : outcome);
    });
  };
}

void Shards::to_shard(Request request, std::uint64_t shard, Reply reply) {
  QueueName& name = *queue_of(request.action);
  name = queue::shard_name(std::move(name), shard);
  const auto shared = std::make_shared<const Request>(std::move(request));
  locator_.send(*queue_of(shared->action), shared,
                [this, shared, shard, reply = std::move(reply)](Outcome outcome) {
                  if (shard == 0 || !failed_with(outcome, ErrorCode::queue_does_not_exist))
                    return reply(std::move(outcome));
                  // Only the first shard can say that the queue does not exist.
                  const QueueName first = queue::unsharded(*queue_of(shared->action));
                  layouts_.forget(first);
                  layouts_.load(first, [reply](const Outcome& loaded) {
                    reply(loaded ? queue::unavailable_because("the queue's shards have changed")
                                 : loaded.error());
                  });
                });
}

void Shards::to_shards(const Request& request, std::uint64_t first, std::uint64_t end,
                       std::function<void(std::vector<Outcome>)> done) {
  gather(
      end - first,
      [&](std::size_t index, Reply reply) { to_shard(request, first + index, std::move(reply)); },
      std::move(done));
}

void Shards::sweep(const RequestPtr& request, std::uint64_t next, std::uint64_t left,
                   std::uint64_t count, const Reply& reply) {
  Request attempt = *request;
  auto& wait = get<queue::ReceiveMessage>(attempt.action).wait_time_seconds;
  if (left == 0 && wait == 0) return reply(queue::ReceiveMessageResult{});
  if (left == 0) return watch(std::move(attempt), count, reply);
  const bool may_wait = wait != 0;
  if (!wait || limits_.wait_s().contains(*wait)) wait = 0;
  to_shard(std::move(attempt), next, [=, this](Outcome outcome) {
    const bool waits_for_room = may_wait && failed_with(outcome, queue::ErrorCode::over_limit);
    if (outcome ? has_messages(outcome) : !waits_for_room) return reply(std::move(outcome));
    sweep(request, (next + 1) % count, left - 1, count, reply);
  });
}

void Shards::watch(Request request, std::uint64_t count, const Reply& reply) {
  if (request.client && request.client->cancelled()) return reply(queue::ReceiveMessageResult{});
  const auto watcher = std::make_shared<Cancellation>();
  const auto client = std::exchange(request.client, watcher);
  watches_[client.get()] = watcher;
  // The first answer ends the poll, even an empty one: the shards all wait equally long.
  const auto answered = std::make_shared<bool>(false);
  for (std::uint64_t shard = 0; shard < count; ++shard)
    to_shard(request, shard,
             [this, name = *queue_of(request.action), client, answered, reply](Outcome outcome) {
               if (std::exchange(*answered, true)) return give_back(name, receipt_handles(outcome));
               cancel(client.get());
               reply(std::move(outcome));
             });
}

void Shards::cancel(const gateway::Call* client) {
  const auto watcher = watches_.extract(client);
  if (watcher.empty()) return;
  watcher.mapped()->cancel();
  dispatcher_.cancel(watcher.mapped().get());
}

void Shards::give_back(const QueueName& name, std::vector<std::string> handles) {
  if (handles.empty()) return;
  const QueueName shard = queue::shard_name(name, queue::shard_of_handle(handles.front()));
  locator_.give_back(shard, std::move(handles));
}

}  // namespace canopy::routing
