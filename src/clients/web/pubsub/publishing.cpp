#include "clients/web/pubsub/publishing.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "clients/web/pubsub/event_json.hpp"

namespace canopy::web {
namespace {

json::object receipt_json(const PublishResult& result) {
  json::object receipt;
  receipt["id"] = format_id(result.id);
  if (result.epoch != 0) {
    receipt["epoch"] = result.epoch;
    receipt["position"] = result.position;
  }
  if (result.members_reached) {
    receipt["members_reached"] = *result.members_reached;
    receipt["complete"] = result.complete;
  }
  return receipt;
}

// Collects the results of one command's messages.
class Publication : public std::enable_shared_from_this<Publication> {
 public:
  Publication(Hub& hub, PublishCommand command, ResultHandler done)
      : hub_(hub),
        command_(std::move(command)),
        done_(std::move(done)),
        results_(command_.messages.size()) {}

  void start(Freshness freshness) {
    hub_.access.check(command_.group, GroupRight::publish, command_.options.token, freshness,
                      [self = shared_from_this()](error_code error) {
                        if (error) return self->done_(failure(error));
                        for (std::size_t i = 0; i < self->results_.size(); ++i) self->send(i);
                      });
  }

 private:
  void send(std::size_t index) {
    Content message = std::move(command_.messages[index]);
    if (command_.to_one) return send_to_one(index, std::move(message));
    PublishOptions options = command_.options;
    options.headers = std::move(message.headers);
    hub_.node.async_publish(
        command_.group, std::move(message.payload), std::move(options),
        [self = shared_from_this(), index](error_code error, const PublishResult& result) {
          self->record(index, error, self->command_.quiet ? json::object() : receipt_json(result));
        });
  }

  void send_to_one(std::size_t index, Content message) {
    AnycastOptions options{.headers = std::move(message.headers),
                           .within = command_.options.members_time,
                           .wait_for_member = command_.options.members_time.count() != 0,
                           .token = command_.options.token};
    hub_.node.async_anycast(
        command_.group, std::move(message.payload), std::move(options),
        [self = shared_from_this(), index](error_code error, const AnycastResult& result) {
          self->record(index, error,
                       {{"id", format_id(result.id)}, {"member", result.member.name}});
        });
  }

  void record(std::size_t index, error_code error, json::object receipt) {
    Result& result = results_[index];
    if (!error) {
      ++hub_.traffic.published;
      result.body = std::move(receipt);
    } else if (error != errc::no_such_group) {
      result = failure(error);
    } else if (command_.allow_empty) {
      result.body["discarded"] = true;
    } else {
      result = failure(404, "no_such_group",
                       error.message() + "; set allow_empty=true to discard such messages");
    }
    if (++completed_ == results_.size()) done_(command_.batch ? batch_result() : std::move(result));
  }

  // Has the status of the first failure, and the result of every message.
  Result batch_result() {
    const auto failed = std::ranges::find(results_, false, &Result::ok);
    Result batch = failed == results_.end() ? Result{} : *failed;
    json::array& list = batch.body["results"].emplace_array();
    for (Result& result : results_) list.push_back(std::move(result.body));
    return batch;
  }

  Hub& hub_;
  PublishCommand command_;
  const ResultHandler done_;
  std::vector<Result> results_;
  std::size_t completed_ = 0;
};

Result replies_result(error_code error, const RequestResult& outcome) {
  Result result = error ? failure(error) : Result{};
  json::array replies;
  for (const Reply& reply : outcome.replies) {
    json::object item{{"peer", reply.peer.name}, {"status", reply.status}};
    if (!reply.headers.empty()) item["headers"] = headers_json(reply.headers);
    put_bytes(item, "payload", reply.payload.view());
    replies.push_back(std::move(item));
  }
  result.body["replies"] = std::move(replies);
  result.body["dropped"] = outcome.dropped;
  if (outcome.members) {
    result.body["members"] = *outcome.members;
    result.body["complete"] = outcome.complete;
  }
  return result;
}

}  // namespace

void publish(Hub& hub, PublishCommand command, Freshness freshness, ResultHandler done) {
  std::make_shared<Publication>(hub, std::move(command), std::move(done))->start(freshness);
}

void send_request(Hub& hub, const GroupName& group, Content content, RequestOptions options,
                  Freshness freshness, ResultHandler done) {
  options.headers = std::move(content.headers);
  auto send = [&hub, group, options, payload = content.payload,
               done = std::move(done)](error_code refusal) {
    if (refusal) return done(failure(refusal));
    hub.node.async_request(group, payload, options,
                           [done](error_code error, const RequestResult& outcome) {
                             done(replies_result(error, outcome));
                           });
  };
  hub.access.check(group, GroupRight::publish, options.token, freshness, std::move(send));
}

}  // namespace canopy::web
