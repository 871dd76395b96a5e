#include "storage/dispatch/dispatcher.hpp"

#include <fmt/format.h>

#include "io/log.hpp"

namespace canopy::routing {

using namespace std::chrono_literals;

namespace {
constexpr Duration answer_time_max = 10s;
constexpr Duration previous_owner_grace = 500ms;
constexpr Duration late_answer_wait = 2s;
// A lost answer may have been too large for the link, so the next receives ask for less.
constexpr std::uint64_t small_answer_bytes = std::uint64_t{256} << 10;
constexpr Duration small_answer_time = 1min;
}  // namespace

Dispatcher::Dispatcher(Loop& loop, LocalPartitions& local, Forwarder& forwarder,
                       Duration long_poll_max)
    : loop_(loop), local_(local), forwarder_(forwarder), long_poll_max_(long_poll_max) {
  forwarder_.on_answer([this](CallId id, Outcome outcome) { answered(id, std::move(outcome)); });
  forwarder_.channel().on_loss([this](GatewayId server) { repeat_receives(server); });
  loop_.every(200ms, [this] { expire(); });
}

void Dispatcher::set_owner(const PartitionId& partition, const GatewayAddress& owner,
                           std::string problem) {
  const MonoTime now = loop_.now();
  if (std::exchange(owners_[partition], {owner, std::move(problem)}).address.id == owner.id) return;
  for (auto& [id, attempt] : attempts_)
    if (attempt.partition == partition && attempt.server != owner.id)
      attempt.deadline = std::min(attempt.deadline, now + previous_owner_grace);
}

GatewayAddress Dispatcher::owner(const PartitionId& partition) const {
  const auto found = owners_.find(partition);
  return found == owners_.end() ? GatewayAddress() : found->second.address;
}

GatewayId Dispatcher::server_of(const PartitionId& partition) const {
  if (local_.serves(partition)) return forwarder_.self();
  const auto found = owners_.find(partition);
  const GatewayId id = found == owners_.end() ? 0 : found->second.address.id;
  return forwarder_.channel().is_reachable(id, loop_.now()) ? id : 0;
}

// Clients see this text, so it leaves out what the database said.
std::string Dispatcher::why_unavailable(const PartitionId& partition) const {
  const auto found = owners_.find(partition);
  const Owner owner = found == owners_.end() ? Owner() : found->second;
  if (!owner.problem.empty()) return fmt::format("{} {}", to_string(partition), owner.problem);
  if (placement::is_embedded(partition.pool)) return to_string(partition) + " cannot be reached";
  if (owner.address.id == 0) return to_string(partition) + " has no owner";
  if (owner.address.id == forwarder_.self())
    return to_string(partition) + " is being opened, or its database does not commit";
  return fmt::format("the gateway {}, which owns {}, is down or not in this ring",
                     owner.address.peer.name, to_string(partition));
}

void Dispatcher::send(const PartitionId& partition, RequestPtr request, Reply reply) {
  start({partition, std::move(request), std::move(reply)});
}

void Dispatcher::send_to_all(const std::vector<PartitionId>& partitions, const RequestPtr& request,
                             std::function<void(std::vector<Outcome>)> done) {
  gather(
      partitions.size(),
      [&](std::size_t index, Reply reply) { send(partitions[index], request, std::move(reply)); },
      std::move(done));
}

void Dispatcher::start(Attempt attempt) {
  const Request& request = *attempt.request;
  if (request.client && request.client->cancelled())
    return attempt.reply(queue::unavailable_because("the call was cancelled"));
  attempt.server = server_of(attempt.partition);
  if (attempt.server == 0) {
    queue::Error error = queue::not_executed_because(why_unavailable(attempt.partition));
    return retry(std::move(attempt), std::move(error));
  }
  const CallId id = ++last_id_;
  attempt.sent = loop_.now();
  attempt.deadline = attempt.sent + answer_time_max;
  std::optional<queue::Action> resumed;
  if (const auto* receive = get_if<queue::ReceiveMessage>(&request.action)) {
    const std::int64_t wait = std::clamp<std::int64_t>(
        receive->wait_time_seconds.value_or(long_poll_max_ / 1s), 0, long_poll_max_ / 1s);
    attempt.deadline += wait * 1s;
    receives_.emplace(request.client.get(), id);
    // A long poll resumes with its remaining time. The queue's default wait is unknown here.
    if (const std::int64_t waited = (attempt.sent - request.started) / 1s; waited > 0)
      get<queue::ReceiveMessage>(resumed.emplace(*receive)).wait_time_seconds =
          receive->wait_time_seconds ? std::max<std::int64_t>(wait - waited, 0) : 0;
    if (small_answers_until_.contains(attempt.server))
      get<queue::ReceiveMessage>(resumed ? *resumed : resumed.emplace(*receive)).bytes_max =
          small_answer_bytes;
  }
  for (const queue::Action& facts : request.prelude)
    forwarder_.call(attempt.server, 0, attempt.partition, queue::Caller::local_root({}), facts);
  forwarder_.call(attempt.server, id, attempt.partition, request.caller,
                  resumed ? *resumed : request.action, request.basis);
  attempts_.emplace(id, std::move(attempt));
}

void Dispatcher::answered(CallId id, Outcome outcome) {
  auto entry = attempts_.extract(id);
  if (entry.empty()) return;
  Attempt& attempt = entry.mapped();
  const Request& request = *attempt.request;
  receives_.erase({request.client.get(), id});
  if (!attempt.reply)
    return give_back(attempt.partition, *queue_of(request.action), receipt_handles(outcome));
  if (failed_with(outcome, ErrorCode::service_unavailable)) {
    queue::Error error = outcome.error();
    const bool was_parked = holds_alternative<queue::ReceiveMessage>(request.action) &&
                            loop_.now() - attempt.sent > 1s &&
                            loop_.now() - request.started < long_poll_max_;
    if (was_parked) attempt.retry_until = never;
    if (error.redirect.empty() && (error.not_executed || request.repeatable))
      return retry(std::move(attempt), std::move(error));
  }
  attempt.reply(std::move(outcome));
}

void Dispatcher::retry(Attempt attempt, queue::Error error) {
  if (attempt.request->basis || attempt.request->in_order) return attempt.reply(std::move(error));
  const MonoTime now = loop_.now();
  attempt.retry_until = std::min(attempt.retry_until, now + owner_wait_max);
  if (now >= attempt.retry_until) {
    for (const auto& [server, id] : attempt.kept) forwarder_.withdraw(server, id);
    error.not_executed = false;
    return attempt.reply(std::move(error));
  }
  waiting_.push_back(std::move(attempt));
  if (waiting_.size() > 1) return;
  loop_.after(retry_interval, [this] {
    for (Attempt& waiting : std::exchange(waiting_, {})) start(std::move(waiting));
  });
}

void Dispatcher::abandon(CallId id, std::string_view reason) {
  const auto found = attempts_.find(id);
  if (found == attempts_.end()) return;
  Attempt& attempt = found->second;
  const auto* receive =
      attempt.reply ? get_if<queue::ReceiveMessage>(&attempt.request->action) : nullptr;
  // A repeated FIFO receive gets the same messages, so they must not be given back.
  const bool cancelled = attempt.request->client && attempt.request->client->cancelled();
  const bool gives_back = receive != nullptr && (cancelled || !receive->attempt_id);
  Attempt late{attempt.partition,
               attempt.request,
               nullptr,
               never,
               attempt.server,
               attempt.sent,
               loop_.now() + late_answer_wait};
  if (gives_back) {
    forwarder_.withdraw(attempt.server, id);
  } else if (receive != nullptr) {
    forwarder_.cancel(attempt.server, id);
    if (attempt.request->has_private_attempt) attempt.kept.emplace_back(attempt.server, id);
  }
  answered(id, queue::unavailable_because(reason));
  if (gives_back) attempts_.emplace(id, std::move(late));
}

void Dispatcher::cancel(const gateway::Call* client) {
  while (true) {
    const auto found = receives_.lower_bound({client, 0});
    if (found == receives_.end() || found->first != client) return;
    abandon(found->second, "the call was cancelled");
  }
}

void Dispatcher::expire() {
  const MonoTime now = loop_.now();
  const std::set<GatewayId> reachable = forwarder_.channel().reachable(now);
  std::vector<CallId> overdue;
  for (const auto& [id, attempt] : attempts_)
    if (now >= attempt.deadline || (attempt.reply && attempt.server != forwarder_.self() &&
                                    !reachable.contains(attempt.server)))
      overdue.push_back(id);
  for (const CallId id : overdue) give_up_waiting(id, "the queue's storage did not answer in time");
  std::erase_if(small_answers_until_, [now](const auto& entry) { return entry.second <= now; });
}

// The lost frames may have held the answer to any of them. Waiting for the deadline would keep its
// messages hidden.
void Dispatcher::repeat_receives(GatewayId server) {
  std::vector<CallId> affected;
  for (const auto& [client, id] : receives_)
    if (attempts_.at(id).server == server) affected.push_back(id);
  std::ranges::sort(affected);
  for (const CallId id : affected)
    give_up_waiting(id, "data was dropped on a slow or interrupted link between two gateways");
}

void Dispatcher::give_up_waiting(CallId id, std::string_view reason) {
  const auto found = attempts_.find(id);
  if (found == attempts_.end()) return;
  if (const Attempt& attempt = found->second;
      attempt.reply && attempt.server != forwarder_.self()) {
    ++unanswered_;
    small_answers_until_[attempt.server] = loop_.now() + small_answer_time;
    if (log_.allow())
      log::warn("a forwarded call to {} got no answer: {}", to_string(attempt.partition), reason);
  }
  abandon(id, reason);
}

void Dispatcher::give_back(const PartitionId& partition, const QueueName& queue,
                           std::vector<std::string> handles) {
  if (const GatewayId server = server_of(partition); server != 0 && !handles.empty())
    forwarder_.give_back(server, partition, queue, std::move(handles));
}

}  // namespace canopy::routing
