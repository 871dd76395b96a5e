// From a request to an answer: tells the protocol, checks who asks, reads the
// action, and writes the outcome. No sockets and no waiting.
//
// One a thread; what Shared holds is everybody's. take() either answers at once
// or says what the service is to do; then finish() writes its outcome.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <variant>

#include "base/random.hpp"
#include "gateway/aws/action_reader.hpp"
#include "gateway/aws/answers.hpp"
#include "gateway/aws/authenticator.hpp"
#include "gateway/aws/cors.hpp"
#include "gateway/aws/forwarding.hpp"
#include "gateway/aws/query_tree.hpp"
#include "gateway/aws/refusal_log.hpp"
#include "gateway/aws/statistics.hpp"
#include "io/http/http_request.hpp"
#include "storage/partition/service.hpp"
#include "storage/queue/api/actions.hpp"

namespace canopy::gateway {

struct FrontOptions {
  AccessRules access;
  std::size_t batch_entries_max = 10;
  // How callers reach us, if their requests have no Host.
  std::string usual_host = "localhost:9324";
  ProxyOptions proxy = {};
  CorsPolicy cors = {};
  // Set if only its address protects the gateway, which DNS rebinding would defeat.
  bool checks_host = false;

  // The place of a caller inside this process. `own_url` is where the gateway listens.
  Place local_place(std::string region, queue::AccountId account, std::string own_url) const;
};

// The keys in force, which can be replaced at any time.
class KeyRing {
 public:
  void set(Credentials credentials);
  std::shared_ptr<const Credentials> get() const;
  // Changes with every set().
  std::uint64_t version() const noexcept { return version_.load(std::memory_order_acquire); }

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<const Credentials> credentials_ = std::make_shared<Credentials>();
  std::atomic<std::uint64_t> version_ = 0;
};

// Of all threads of a gateway.
struct Shared {
  FrontOptions options;
  KeyRing keys;
  Statistics statistics;
  Service& service;
  RefusalLog refusals = {};
};

// How the outcome of an action is written.
struct Reply {
  Protocol protocol = Protocol::json;
  std::size_t action = 0;  // index in action_names
  Place place;
  std::string client_address = {};  // for the log
  LatencyHistogram::Clock::time_point started = LatencyHistogram::Clock::now();
};

struct Work {
  queue::Caller caller;
  queue::Action action;
  Reply reply;
};

class Front {
 public:
  Front(Shared& shared, std::uint64_t seed)
      : shared_(shared), authenticator_(shared.options.access), random_(seed) {}

  using Taken = std::variant<Answer, Work>;

  // `now`: seconds since 1970. A HEAD request is answered like a GET; who
  // sends leaves out the body. `peer` is the remote address of the connection.
  Taken take(const Request& request, std::int64_t now, std::string_view peer = {});

  // An action in JSON of somebody who is known already. `origin` is what the URLs
  // of queues begin with.
  Taken take_call(std::string_view action, std::string_view body, const Identity& who,
                  std::string origin);

  Answer finish(const Reply& reply, const queue::Outcome& outcome);

 private:
  struct Incoming {
    const Request& request;
    std::int64_t now;
    ClientRoute route;
    std::string_view path = {};             // normalized, and without the prefix
    std::string_view stripped_prefix = {};  // see SigningTarget
  };

  Taken take_json(Incoming& in, std::string_view target);
  Taken take_action(std::size_t action, std::string_view body, const Identity& who,
                    ReadContext context);
  Taken take_query(Incoming& in);
  Taken take_peek(Incoming& in, std::string_view rest);
  std::optional<Answer> refuse_web_page(const Incoming& in);

  // Topics (front_topics.cpp). The first two return nothing if the request is for something else.
  std::optional<Taken> take_certificate(Incoming& in);
  std::optional<Taken> take_topic_query(Incoming& in, std::string_view name,
                                        const QueryTree& query);
  Taken take_topic_call(std::size_t action, std::string_view body, const Identity& who);
  template <class Read>
  Taken topic_work(const Reply& reply, const Identity& who, std::string base_url,
                   Read read_parameters);
  Answer finish_topic(const Reply& reply, const queue::Outcome& outcome);

  // Checks the method and the signature, and logs a refusal.
  boost::system::result<Identity, Failure> admit(const Incoming& in, std::size_t action);
  // Moves the base URL out of `in`.
  ReadContext context_of(Incoming& in, const Identity& who) const;
  void log_refusal(const Reply& reply, const queue::Error& error);
  // Those that the gateway answers itself; nothing for the service's.
  std::optional<Answer> answer_own(Protocol protocol, std::size_t action, const Identity& who);
  Answer caller_identity(Protocol protocol, const Identity& who);
  Answer api_stats(Protocol protocol);
  Answer fail(Protocol protocol, const Failure& failure);
  Answer fail(Protocol protocol, std::size_t action, const Failure& failure);
  std::string request_id();

  Shared& shared_;
  Authenticator authenticator_;
  std::uint64_t keys_version_ = 0;
  Random random_;  // for request ids, which are no secret
};

}  // namespace canopy::gateway
