#include "clients/web/pubsub/publishing.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "clients/web/pubsub/event_json.hpp"

namespace canopy::clients::web {
namespace {

json::object receipt_json(const PublishResult& result) {
  json::object receipt;
  receipt["id"] = format_id(result.id);
  if (result.epoch != 0) {
    receipt["epoch"] = result.epoch;
    receipt["position"] = result.position;
  }
  if (result.duplicate) receipt["duplicate"] = true;
  if (!result.stored_in.empty()) receipt["stored_in"] = result.stored_in;
  if (result.no_subscribers) receipt["no_subscribers"] = true;
  if (result.out_of_reach) receipt["out_of_reach"] = true;
  if (result.members_reached) {
    receipt["members_reached"] = *result.members_reached;
    receipt["complete"] = result.complete;
  }
  return receipt;
}

// Collects the results of one command's messages.
class Publication {
 public:
  Publication(StreamCounts& counts, const PublishCommand& command, ResultHandler done)
      : counts_(counts),
        allow_empty_(command.allow_empty),
        batch_(command.batch),
        done_(std::move(done)),
        results_(command.messages.size()) {}

  void record(std::size_t index, error_code error, json::object receipt,
              const std::string& preface = {}) {
    if (index == Session::refused) return done_(failure(error));
    Result& result = results_[index];
    if (!error) {
      ++counts_.published;
      result.body = std::move(receipt);
    } else if (error != errc::no_such_group) {
      result = failure(error);
      result.body["message"] = preface + std::string(result.body["message"].as_string());
    } else if (allow_empty_) {
      result.body["discarded"] = true;
    } else {
      result = failure(404, "no_such_group",
                       error.message() + "; set allow_empty=true to discard such messages");
    }
    if (++completed_ == results_.size()) done_(batch_ ? batch_result() : std::move(result));
  }

 private:
  // Has the status of the first failure, and the result of every message.
  Result batch_result() {
    const auto failed = std::ranges::find(results_, false, &Result::ok);
    Result batch = failed == results_.end() ? Result{} : *failed;
    json::array& list = batch.body["results"].emplace_array();
    for (Result& result : results_) list.push_back(std::move(result.body));
    return batch;
  }

  StreamCounts& counts_;
  const bool allow_empty_;
  const bool batch_;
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

void publish(WebContext& context, Session& session, PublishCommand command, ResultHandler done) {
  if (command.options.if_position && command.batch)
    return done(InvalidRequest("'if_position' is for a single message").result());
  if (!command.options.id.empty()) {
    if (command.batch)
      return done(InvalidRequest("give each message of a batch its own 'id'").result());
    command.messages.front().id = command.options.id;
  }
  auto all = std::make_shared<Publication>(context.counts, command, std::move(done));
  if (!command.to_one)
    return session.publish(command.group, command.options, std::move(command.messages),
                           [all = std::move(all), quiet = command.quiet](
                               std::size_t index, error_code error, const PublishResult& result) {
                             all->record(index, error,
                                         quiet ? json::object() : receipt_json(result),
                                         failed_log_text(result));
                           });
  const auto within = command.options.members_time;
  session.anycast(
      command.group,
      {.within = within, .wait_for_member = within.count() != 0, .token = command.options.token},
      std::move(command.messages),
      [all](std::size_t index, error_code error, const AnycastResult& result) {
        all->record(index, error, {{"id", format_id(result.id)}, {"member", result.member.name}});
      });
}

void send_request(Session& session, const GroupName& group, Content content, RequestOptions options,
                  ResultHandler done, Session::Slot slot) {
  session.request(
      group, std::move(options), std::move(content),
      [done = std::move(done)](error_code error, const RequestResult& outcome) {
        done(replies_result(error, outcome));
      },
      slot);
}

}  // namespace canopy::clients::web
