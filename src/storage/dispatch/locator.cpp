#include "storage/dispatch/locator.hpp"

#include <algorithm>

namespace canopy::routing {

namespace {

constexpr std::size_t cached_homes_max = 200'000;

// Other names never reach the directory.
bool is_plausible(const QueueName& name) {
  const std::string text = name.region + name.account + name.name;
  return !name.name.empty() && text.size() <= 1024 &&
         std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

bool reports_absence(const Outcome& outcome) {
  return failed_with(outcome, ErrorCode::queue_does_not_exist) ||
         failed_with(outcome, ErrorCode::resource_not_found);
}

}  // namespace

std::optional<Home> Locator::cached(const QueueName& name) const {
  const auto found = homes_.find(name);
  return found == homes_.end() ? std::nullopt : std::optional(found->second);
}

// A queue in an embedded store may be the twin of the one that has moved. If it has moved itself,
// its store answers with a redirect.
void Locator::moved(const QueueName& name, const Home& home) {
  const auto found = homes_.find(name);
  if (found == homes_.end() || placement::is_embedded(found->second.partition.pool)) return;
  if (found->second.generation < home.generation) found->second = home;
}

void Locator::send(const QueueName& name, RequestPtr request, Reply reply) {
  const auto trip = std::make_shared<Trip>(Trip{name, std::move(request), std::move(reply)});
  // If the cached home is away, the queue may have left it.
  const auto home = homes_.find(name);
  if (home == homes_.end() || !dispatcher_.is_available(home->second.partition))
    return look_up(trip);
  visit(trip, home->second, Source::cache);
}

void Locator::create(const QueueName& name, RequestPtr request, Reply reply,
                     placement::Penalties penalties) {
  look_up(std::make_shared<Trip>(
      Trip{name, std::move(request), std::move(reply), std::move(penalties)}));
}

void Locator::give_back(const QueueName& name, std::vector<std::string> handles) {
  if (const auto home = cached(name))
    dispatcher_.give_back(home->partition, name, std::move(handles));
}

void Locator::look_up(const TripPtr& trip) {
  trip->deadline = std::min(trip->deadline, loop_.now() + owner_wait_max);
  trip->is_news = false;
  // If a failover loses the entry, creating the queue at that home would make a second one.
  if (trip->creation) trip->request = based_on(loop_.now(), *trip->request);
  const auto fall_back = [this, trip] {
    visit(trip, {directory_.fallback(trip->name)}, Source::final);
  };
  if (!is_plausible(trip->name)) return fall_back();
  const auto found = [this, trip, fall_back](const Lookup& entry) {
    if (!entry) return search_or(trip, [this, trip, entry] { retry(trip, entry.error()); });
    if (!*entry || directory_.is_removed((*entry)->partition)) return search_or(trip, fall_back);
    if (trip->creation && (*entry)->generation > 0) return create_at_new_home(trip, **entry);
    visit(trip, **entry, Source::directory);
  };
  if (trip->creation)
    directory_.reserve(trip->name, *trip->creation, found);
  else
    directory_.find(trip->name, found);
}

void Locator::search_or(const TripPtr& trip, Loop::Task otherwise) {
  search(dispatcher_, directory_.partitions(), trip->name,
         [this, trip, otherwise = std::move(otherwise)](const Lookup& found) {
           if (!found) return trip->reply(found.error());
           if (!*found) return otherwise();
           trip->is_news = true;
           visit(trip, **found, Source::final);
         });
}

// A move can be entered in the directory after a failover has undone it. Any partition of the pool
// may then have the queue, so all of them must answer.
void Locator::confirm_absence(const TripPtr& trip, const Home& home, Loop::Task confirmed) {
  for (const PartitionId& partition : directory_.partitions()) {
    if (home.generation == 0 || partition.pool != home.partition.pool ||
        dispatcher_.is_available(partition))
      continue;
    return search_or(trip, [this, trip, why = dispatcher_.why_unavailable(partition)] {
      retry(trip, queue::not_executed_because(why));
    });
  }
  search_or(trip, std::move(confirmed));
}

void Locator::create_at_new_home(const TripPtr& trip, const Home& home) {
  const auto create = [this, trip, home] { visit(trip, home, Source::directory); };
  dispatcher_.send(home.partition, operation(trip->name, op::Describe{}),
                   [this, trip, home, create](const Outcome& described) {
                     if (described || redirect_of(described)) return create();
                     if (!reports_absence(described)) return trip->reply(described);
                     confirm_absence(trip, home, create);
                   });
}

void Locator::retry(const TripPtr& trip, const queue::Error& error) {
  if (!error.not_executed || loop_.now() >= trip->deadline) return trip->reply(error);
  trip->hops = 0;
  loop_.after(8 * retry_interval, [this, trip] { look_up(trip); });
}

// Unlike the dispatcher's retries, each of these asks the directory again.
void Locator::create_again(const TripPtr& trip, queue::Error error) {
  trip->create_until = std::min(trip->create_until, loop_.now() + owner_wait_max);
  if (loop_.now() >= trip->create_until) {
    error.not_executed = false;
    return trip->reply(std::move(error));
  }
  trip->hops = 0;
  loop_.after(4 * retry_interval, [this, trip] { look_up(trip); });
}

void Locator::visit(const TripPtr& trip, const Home& home, Source source) {
  if (++trip->hops > hops_max)
    return trip->reply(queue::unavailable_because("the queue keeps moving"));
  trip->home = home;
  trip->source = source;
  dispatcher_.send(home.partition, trip->request,
                   [this, trip](Outcome outcome) { answered(trip, std::move(outcome)); });
}

void Locator::answered(const TripPtr& trip, Outcome outcome) {
  if (const auto redirect = redirect_of(outcome)) {
    if (directory_.is_removed(redirect->partition)) return dead_end(trip, *redirect);
    trip->is_news = true;
    if (trip->creation) return create_at_new_home(trip, *redirect);
    return visit(trip, *redirect, trip->source);
  }
  if (trip->creation && failed_with(outcome, ErrorCode::service_unavailable) &&
      (outcome.error().not_executed || trip->request->repeatable))
    return create_again(trip, outcome.error());
  // A topic drops the messages for a missing queue, but keeps those for an unavailable one.
  if (reports_absence(outcome) && !trip->request->caller.source_arn.empty()) {
    if (const auto pool = directory_.lost_in(trip->name)) {
      return trip->reply(
          queue::unavailable_because("the queue was in an earlier data directory of " + *pool +
                                     ": restore that, or create the queue again"));
    }
  }
  if (reports_absence(outcome) && trip->source != Source::final) {
    homes_.erase(trip->name);
    if (trip->source == Source::cache) return look_up(trip);
    return confirm_absence(trip, trip->home, [trip, outcome] { trip->reply(outcome); });
  }
  const bool is_fallback = trip->source == Source::final && !trip->is_news;
  if (is_fallback && !trip->request->caller.local &&
      failed_with(outcome, ErrorCode::queue_does_not_exist) && outcome.error().log_hint.empty())
    return report_missing(trip, outcome.error());
  if (outcome && !is_fallback && (trip->is_news || trip->source != Source::cache)) {
    if (homes_.size() >= cached_homes_max) homes_.erase(homes_.begin());
    const Home before = std::exchange(homes_[trip->name], trip->home);
    if (trip->is_news && before.partition != trip->home.partition)
      directory_.record(trip->name, trip->home);
  }
  trip->reply(std::move(outcome));
}

// Another partition may have the name in another account or region, which the log should say.
void Locator::report_missing(const TripPtr& trip, queue::Error error) {
  std::vector<PartitionId> others = directory_.partitions();
  std::erase_if(others, [&](const PartitionId& id) {
    return id == trip->home.partition || !dispatcher_.is_available(id);
  });
  const auto request =
      std::make_shared<Request>(Request{trip->request->caller, queue::GetQueueUrl{trip->name}});
  dispatcher_.send_to_all(
      others, request,
      [trip, missing = std::move(error)](const std::vector<Outcome>& outcomes) mutable {
        for (const Outcome& outcome : outcomes)
          if (missing.log_hint.empty() && failed_with(outcome, ErrorCode::queue_does_not_exist))
            missing.log_hint = outcome.error().log_hint;
        trip->reply(missing);
      });
}

// The directory is brought up to date before a pool is removed. If it still leads here, the
// queue was deleted in that pool, and the redirect can go.
void Locator::dead_end(const TripPtr& trip, const Home& redirect) {
  homes_.erase(trip->name);
  if (trip->source == Source::cache) return look_up(trip);
  search_or(trip, [this, trip, redirect] {
    dispatcher_.send(trip->home.partition, operation(trip->name, op::Forget{redirect.generation}),
                     [this, trip](const Outcome& outcome) {
                       if (!outcome) return trip->reply(outcome);
                       visit(trip, trip->home, trip->source);
                     });
  });
}

}  // namespace canopy::routing
