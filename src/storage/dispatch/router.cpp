#include "storage/dispatch/router.hpp"

#include <fmt/format.h>

#include "storage/dispatch/listings.hpp"
#include "storage/queue/api/action_traits.hpp"
#include "storage/queue/api/arn.hpp"
#include "storage/queue/api/shard_name.hpp"
#include "storage/queue/handlers/move_tasks.hpp"

namespace canopy::routing {

namespace {

// Empty if the action names no queue, or names it wrongly.
QueueName subject_of(const queue::Action& action) {
  if (const QueueName* name = queue_of(action)) return *name;
  return visit(
             [](const auto& typed) -> std::optional<QueueName> {
               if constexpr (requires { typed.source_arn; })
                 return queue::parse_arn(typed.source_arn);
               if constexpr (requires { typed.task_handle; })
                 return queue::source_of_task(typed.task_handle);
               return std::nullopt;
             },
             action)
      .value_or(QueueName());
}

// The dead-letter queue or destination that the action sets.
std::optional<QueueName> target_of(const queue::Action& action, const queue::Limits& limits) {
  return visit(
      [&](const auto& typed) -> std::optional<QueueName> {
        if constexpr (requires { typed.destination_arn; })
          return queue::parse_arn(typed.destination_arn);
        if constexpr (requires { typed.attributes; }) {
          if (const auto text = typed.attributes.find("RedrivePolicy");
              text != typed.attributes.end())
            if (const auto policy = queue::parse_redrive_policy(text->second, limits))
              return policy->target;
        }
        return std::nullopt;
      },
      action);
}

bool is_repeatable(const queue::Action& action, const QueueName& name) {
  using namespace queue;
  if (holds_any<SendMessage, SendMessageBatch>(action)) return name.name.ends_with(".fifo");
  return is_listing(action) ||
         holds_any<CreateQueue, GetQueueUrl, GetQueueAttributes, ListQueueTags, ReceiveMessage,
                   PeekMessage, DeleteMessage, DeleteMessageBatch, ListDeadLetterSourceQueues,
                   ListMessageMoveTasks>(action);
}

}  // namespace

Router::Router(Loop& loop, Dispatcher& dispatcher, Directory& directory, Locator& locator,
               const RouterOptions& options)
    : loop_(loop),
      dispatcher_(dispatcher),
      directory_(directory),
      locator_(locator),
      options_(options),
      shards_(loop, dispatcher, directory, locator, options.limits) {}

void Router::call(queue::Caller caller, queue::Action action, std::shared_ptr<gateway::Call> call) {
  const std::size_t bytes = sizeof(Request) + queue::payload_bytes(action);
  if ((request_bytes_ += bytes) > options_.request_bytes_max) {
    request_bytes_ -= bytes;
    ++refused_;
    return call->done(
        queue::Error{ErrorCode::service_unavailable, "The service is overloaded. Try again."});
  }
  auto request = std::make_shared<Request>(
      Request{std::move(caller), std::move(action), std::move(call), false, {}, loop_.now()});
  loop_.post([this, bytes, request = std::move(request)] {
    route_when_open(request, [this, bytes, client = request->client](Outcome outcome) {
      request_bytes_ -= bytes;
      client->done(std::move(outcome));
    });
  });
}

void Router::cancelled(const std::shared_ptr<gateway::Call>& call) {
  loop_.post([this, call] {
    shards_.cancel(call.get());
    dispatcher_.cancel(call.get());
  });
}

void Router::give_back(QueueName queue, std::vector<std::string> receipt_handles) {
  loop_.post([this, name = std::move(queue), handles = std::move(receipt_handles)] {
    shards_.give_back(name, handles);
  });
}

std::string Router::problem() const {
  const std::lock_guard lock(mutex_);
  return problem_;
}

void Router::set_problem(std::string problem) {
  const std::lock_guard lock(mutex_);
  problem_ = std::move(problem);
}

void Router::declare(const std::shared_ptr<Request>& request, Reply reply) {
  declaring_ = true;
  route(request, std::move(reply));
}

void Router::route_when_open(const std::shared_ptr<Request>& request, Reply reply) {
  // The declaration of a subscription waits for its topic to check the queue.
  const bool is_check = declaring_ && !request->caller.source_arn.empty() &&
                        holds_any<queue::ReadRecords>(request->action);
  if (open_ || is_check || admitted_.contains(subject_of(request->action)))
    return route(request, std::move(reply));
  if (loop_.now() - request->started > owner_wait_max)
    return reply(queue::unavailable_because(problem()));
  loop_.after(retry_interval,
              [this, request, reply = std::move(reply)] { route_when_open(request, reply); });
}

void Router::route(const std::shared_ptr<Request>& request, Reply reply) {
  const QueueName name = subject_of(request->action);
  request->repeatable = is_repeatable(request->action, name);
  if (is_listing(request->action))
    return send_listing(dispatcher_, directory_, options_.limits.list_max, request,
                        std::move(reply));
  if (queue::is_shard(name)) {
    if (!holds_any<queue::CreateQueue, queue::ExtensionCall>(request->action))
      return reply(queue::queue_does_not_exist());
    return dispatcher_.send(directory_.fallback(name), request,
                            std::move(reply));  // which refuses the name
  }
  // With an attempt id, a repeated receive gets the messages that the first one took.
  if (auto* receive = get_if<queue::ReceiveMessage>(&request->action);
      receive != nullptr && !receive->attempt_id && name.name.ends_with(".fifo")) {
    receive->attempt_id = fmt::format("{:x}-{:x}", options_.self, ++attempts_);
    request->has_private_attempt = true;
  }
  if (holds_any<queue::ListDeadLetterSourceQueues, queue::StartMessageMoveTask>(request->action))
    return add_sources(name, request, reply);
  add_target(name, request, std::move(reply));
}

void Router::add_sources(const QueueName& name, const std::shared_ptr<Request>& request,
                         const Reply& reply) {
  dispatcher_.send_to_all(directory_.partitions(), operation(name, op::DescribeSources{}),
                          [=, this](const std::vector<Outcome>& outcomes) {
                            op::LearnSources sources;
                            for (const Outcome& outcome : outcomes) {
                              const auto some = op::result<std::vector<std::string>>(outcome);
                              if (!some) return reply(outcome.error());
                              sources.definitions.insert(sources.definitions.end(), some->begin(),
                                                         some->end());
                            }
                            request->prelude.push_back(op::call(name, sources));
                            add_target(name, request, reply);
                          });
}

void Router::add_target(const QueueName& name, const std::shared_ptr<Request>& request,
                        Reply reply) {
  const auto target = target_of(request->action, options_.limits);
  if (!target) return deliver(name, request, std::move(reply));
  locator_.send(*target, operation(*target, op::Describe{}),
                [=, this, reply = std::move(reply)](const Outcome& described) {
                  if (failed_with(described, ErrorCode::service_unavailable))
                    return reply(described);
                  request->prelude.push_back(op::call(
                      *target, op::Learn{op::result<std::string>(described).value_or("")}));
                  deliver(name, request, reply);
                });
}

void Router::deliver(const QueueName& name, const RequestPtr& request, Reply reply) {
  const bool is_owner = request->caller.account == name.account;
  if (const auto* call = get_if<queue::ExtensionCall>(&request->action))
    return call->creates ? locator_.create(name, request, std::move(reply))
                         : locator_.send(name, request, std::move(reply));
  if (is_owner && holds_any<queue::CreateQueue>(request->action))
    return locator_.create(
        name, request,
        options_.sharding ? shards_.after_mirroring(name, std::move(reply)) : std::move(reply));
  if (!is_owner || !options_.create_on_first_use || !request->caller.creates_on_first_use ||
      queue::made_by_use(request->action) == nullptr)
    return deliver_to_queue(name, request, std::move(reply));
  deliver_to_queue(name, request, [this, name, request, reply = std::move(reply)](Outcome outcome) {
    if (!failed_with(outcome, ErrorCode::queue_does_not_exist)) return reply(std::move(outcome));
    locator_.create(name,
                    std::make_shared<Request>(
                        Request{request->caller, queue::default_creation(name), nullptr, true}),
                    [=, this](const Outcome& created) {
                      if (!created) return reply(created);
                      deliver_to_queue(name, request, reply);
                    });
  });
}

void Router::deliver_to_queue(const QueueName& name, const RequestPtr& request, Reply reply) {
  if (options_.sharding && queue_of(request->action) != nullptr)
    return shards_.send(request, std::move(reply));
  locator_.send(name, request, std::move(reply));
}

}  // namespace canopy::routing
