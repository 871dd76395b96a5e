#include "storage/queue/state/remote_queues.hpp"

namespace canopy::queue {

namespace {
constexpr Millis facts_refresh = second_ms;
constexpr Millis facts_lifetime = 10 * second_ms;
constexpr Millis facts_unused_max = 300 * second_ms;
}  // namespace

std::optional<const Queue*> RemoteQueues::find(const QueueName& name, Millis now) {
  Facts& facts = facts_[name];
  facts.used = now;
  if (now >= std::max(facts.learned, facts.asked) + facts_refresh) {
    facts.asked = now;
    wanted_.insert(name);
  }
  // A queue that was missing may have been created since, so that answer expires sooner.
  if (now >= facts.learned + (facts.queue ? facts_lifetime : 2 * facts_refresh))
    return std::nullopt;
  return facts.queue.get();
}

std::optional<const Queue*> RemoteQueues::last_known(const QueueName& name) const {
  const auto found = facts_.find(name);
  if (found == facts_.end() || found->second.learned == 0) return std::nullopt;
  return found->second.queue.get();
}

std::vector<const Queue*> RemoteQueues::sources_of(const QueueName& target) const {
  std::vector<const Queue*> sources;
  if (const auto found = facts_.find(target); found != facts_.end())
    for (const auto& source : found->second.sources) sources.push_back(source.get());
  return sources;
}

void RemoteQueues::learn(const QueueName& name, std::string_view definition, Millis now) {
  Facts& facts = update(name, now);
  facts.queue = make_queue(definition);
  facts.learned = now;
}

void RemoteQueues::learn_sources(const QueueName& target,
                                 const std::vector<std::string>& definitions, Millis now) {
  Facts& facts = update(target, now);
  facts.sources.clear();
  for (const std::string& definition : definitions)
    if (auto source = make_queue(definition)) facts.sources.push_back(std::move(source));
}

RemoteQueues::Facts& RemoteQueues::update(const QueueName& name, Millis now) {
  if (now >= next_sweep_) {
    std::erase_if(facts_,
                  [now](const auto& entry) { return now >= entry.second.used + facts_unused_max; });
    next_sweep_ = now + facts_lifetime;
  }
  Facts& facts = facts_[name];
  facts.used = now;
  return facts;
}

std::unique_ptr<Queue> RemoteQueues::make_queue(std::string_view definition) const {
  auto decoded = decode_definition(definition);
  if (!decoded) return nullptr;
  decoded->number = 0;  // no keys of this store belong to it
  return std::make_unique<Queue>(*std::move(decoded), Counters{}, limits_, reader_, 0);
}

}  // namespace canopy::queue
