#include "gateway/cluster/storage_calls.hpp"

#include <future>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "gateway/cluster/cluster.hpp"
#include "gateway/cluster/command_parameters.hpp"
#include "gateway/cluster/storage_commands.hpp"
#include "io/signal_guard.hpp"
#include "storage/dispatch/request.hpp"
#include "storage/queue/api/shard_name.hpp"

namespace canopy::node {

namespace {

class LocalStorage final : public Extension {
 public:
  LocalStorage(gateway::Service& local, std::string peer, Attach attach)
      : local_(local), peer_(std::move(peer)), attach_(std::move(attach)) {}

  void call(queue::Caller caller, queue::ExtensionCall request,
            std::shared_ptr<gateway::Call> call) override {
    namespace json = boost::json;
    const std::string pool = placement::embedded_partition(peer_).pool;
    const json::object place{{"pool", pool}, {"partition", 0},    {"owner", peer_},
                             {"zone", ""},   {"local", true},     {"problem", local_.problem()},
                             {"epoch", 0},   {"queues", nullptr}, {"bytes", nullptr}};
    const json::object parameters = json::parse(request.body.view()).as_object();
    const json::value& command = parameters.at("command");
    if (command == "attach") return start_attach(parameters, call);
    if (command == "ls") {
      const json::object info{{"name", pool}, {"url", ""},       {"weight", 0},
                              {"zone", ""},   {"partitions", 1}, {"problem", ""}};
      const json::object report{{"pools", json::array(1, info)},
                                {"partitions", json::array(1, place)},
                                {"pins", json::object()},
                                {"twins", json::array()}};
      return call->done(queue::op::packed_reply(json::serialize(report)));
    }
    if (command != "where")
      return call->done(queue::Error{
          queue::ErrorCode::unsupported_operation,
          "This gateway's queues are local. Connect it to PostgreSQL first, with `canopy storage "
          "attach URL`, or start it with --storage URL or --queue-scope ring."});
    json::object report = place;
    report["queue"] = request.queue.name;
    report["shards"] = json::array(1, place);
    local_.call(
        std::move(caller), queue::GetQueueUrl{request.queue},
        routing::make_call([call, text = json::serialize(report)](const queue::Outcome& found) {
          call->done(found ? queue::op::packed_reply(text) : found);
        }));
  }

 private:
  void start_attach(const boost::json::object& parameters,
                    const std::shared_ptr<gateway::Call>& call) {
    if (busy_.exchange(true))
      return call->done(queue::unavailable_because("a database is being attached"));
    const auto attach = [this, parameters] {
      attach_({routing::url_member(parameters),
               routing::number_member(parameters, "partitions", routing::pool_partitions_max, 0),
               routing::flag_member(parameters, "allow_unreplicated")});
      return routing::attached_reply(peer_);
    };
    const std::lock_guard lock(mutex_);
    const SignalGuard guard;
    attaching_ = std::async(std::launch::async, [this, attach, call] {
      queue::Outcome outcome = routing::or_failure(attach);
      busy_ = false;
      call->done(std::move(outcome));
    });
  }

  gateway::Service& local_;
  const std::string peer_;
  const Attach attach_;
  std::atomic<bool> busy_ = false;
  std::mutex mutex_;
  std::future<void> attaching_;
};

}  // namespace

boost::system::result<queue::Action, queue::Error> storage_call(std::string_view command,
                                                                std::string_view parameters,
                                                                const gateway::Place& place) {
  boost::system::error_code error;
  boost::json::value body = boost::json::parse(parameters, error);
  if (!body.is_object()) return queue::invalid_parameter("The parameters must be a JSON object.");
  body.get_object()["command"] = command;
  std::optional<queue::QueueName> name(std::in_place);
  if (const boost::json::value* text = body.get_object().if_contains("queue"))
    name = text->is_string() ? gateway::parse_queue_url(text->get_string(), place) : std::nullopt;
  if (!name || queue::is_shard(*name)) return queue::queue_does_not_exist();
  return queue::Action(queue::ExtensionCall{routing::storage_extension, *name,
                                            queue::buffer_from(boost::json::serialize(body))});
}

std::unique_ptr<Extension> make_local_storage(gateway::Service& local, const std::string& peer,
                                              Attach attach) {
  return std::make_unique<LocalStorage>(local, peer, std::move(attach));
}

}  // namespace canopy::node
