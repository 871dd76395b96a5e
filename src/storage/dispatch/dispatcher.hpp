// Gets a request executed by a given partition, whoever owns it. A request waits up to five
// seconds for an owner. It is sent again if it had no effect, or if its outcome is unknown and it
// is repeatable. A request with a basis is tried only once.
#pragma once

#include <unordered_map>

#include "io/log_limit.hpp"
#include "storage/dispatch/forwarder.hpp"

namespace canopy::routing {

inline constexpr Duration owner_wait_max = std::chrono::seconds(5);
inline constexpr Duration retry_interval = std::chrono::milliseconds(25);

class Dispatcher {
 public:
  // `long_poll_max` is the longest wait of a receive.
  Dispatcher(Loop& loop, LocalPartitions& local, Forwarder& forwarder, Duration long_poll_max);

  // `problem` explains why the partition's pool is away, if it is. Calls go to the owner only if
  // the channel watches it.
  void set_owner(const PartitionId& partition, const GatewayAddress& owner,
                 std::string problem = {});
  GatewayAddress owner(const PartitionId& partition) const;
  bool is_available(const PartitionId& partition) const { return server_of(partition) != 0; }
  std::string why_unavailable(const PartitionId& partition) const;

  void send(const PartitionId& partition, RequestPtr request, Reply reply);
  void send_to_all(const std::vector<PartitionId>& partitions, const RequestPtr& request,
                   std::function<void(std::vector<Outcome>)> done);
  // Ends the receives of a client that is now cancelled.
  void cancel(const gateway::Call* client);
  void give_back(const PartitionId& partition, const QueueName& queue,
                 std::vector<std::string> handles);

  // Forwarded calls that were given up or repeated for lack of an answer.
  std::uint64_t unanswered() const { return unanswered_; }

 private:
  using CallId = Forwarder::CallId;
  struct Owner {
    GatewayAddress address;
    std::string problem;
  };
  struct Attempt {
    PartitionId partition;
    RequestPtr request;
    Reply reply;  // empty: it only waits for messages to give back
    MonoTime retry_until = never;
    GatewayId server = 0;
    MonoTime sent = {};
    MonoTime deadline = {};
    // Unanswered FIFO receives, whose messages stay in flight for the next attempt.
    std::vector<SentReceipts::Call> kept = {};
  };

  GatewayId server_of(const PartitionId& partition) const;
  void start(Attempt attempt);
  void answered(CallId id, Outcome outcome);
  void retry(Attempt attempt, queue::Error error);
  void abandon(CallId id, std::string_view reason);
  void expire();
  void repeat_receives(GatewayId server);
  void give_up_waiting(CallId id, std::string_view reason);

  Loop& loop_;
  LocalPartitions& local_;
  Forwarder& forwarder_;
  const Duration long_poll_max_;
  std::map<PartitionId, Owner> owners_;
  CallId last_id_ = 0;
  std::unordered_map<CallId, Attempt> attempts_;
  std::set<std::pair<const gateway::Call*, CallId>> receives_;
  std::vector<Attempt> waiting_;
  std::map<GatewayId, MonoTime> small_answers_until_;
  std::uint64_t unanswered_ = 0;
  net::LogLimit log_;
};

}  // namespace canopy::routing
