// Gets a request to the partition that holds a queue. It caches homes and follows redirects.
// Absence is never cached, and is reported only when both the directory and the available
// partitions confirm it; any doubt gives service_unavailable.
#pragma once

#include "storage/dispatch/directory.hpp"

namespace canopy::routing {

// Of one request, through redirects.
inline constexpr unsigned hops_max = 32;

class Locator {
 public:
  Locator(Loop& loop, Dispatcher& dispatcher, Directory& directory)
      : loop_(loop), dispatcher_(dispatcher), directory_(directory) {}

  void send(const QueueName& name, RequestPtr request, Reply reply);
  // For a request that creates the queue if it does not exist.
  void create(const QueueName& name, RequestPtr request, Reply reply,
              placement::Penalties penalties = {});
  void give_back(const QueueName& name, std::vector<std::string> handles);

  // Set whenever a request for the name has just succeeded.
  std::optional<Home> cached(const QueueName& name) const;
  // Another gateway has announced a move.
  void moved(const QueueName& name, const Home& home);
  void forget(const QueueName& name) { homes_.erase(name); }

 private:
  // Where the home that is being tried came from.
  enum class Source : std::uint8_t { cache, directory, final };
  struct Trip {
    QueueName name;
    RequestPtr request;
    Reply reply;
    std::optional<placement::Penalties> creation = {};
    Home home = {};
    Source source = Source::cache;
    bool is_news = false;  // the directory does not have this home
    unsigned hops = 0;
    MonoTime deadline = never;
    MonoTime create_until = never;
  };
  using TripPtr = std::shared_ptr<Trip>;

  void look_up(const TripPtr& trip);
  void search_or(const TripPtr& trip, Loop::Task otherwise);
  void confirm_absence(const TripPtr& trip, const Home& home, Loop::Task confirmed);
  void create_at_new_home(const TripPtr& trip, const Home& home);
  void retry(const TripPtr& trip, const queue::Error& error);
  void create_again(const TripPtr& trip, queue::Error error);
  void visit(const TripPtr& trip, const Home& home, Source source);
  void answered(const TripPtr& trip, Outcome outcome);
  void report_missing(const TripPtr& trip, queue::Error error);
  void dead_end(const TripPtr& trip, const Home& redirect);

  Loop& loop_;
  Dispatcher& dispatcher_;
  Directory& directory_;
  std::map<QueueName, Home> homes_;
};

}  // namespace canopy::routing
