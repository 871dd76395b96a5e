#include "gateway/cluster/storage_calls.hpp"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "gateway/cluster/cluster.hpp"
#include "storage/dispatch/request.hpp"
#include "storage/queue/api/shard_name.hpp"

namespace canopy::node {

namespace {

class LocalStorage final : public Extension {
 public:
  LocalStorage(gateway::Service& local, std::string peer) : local_(local), peer_(std::move(peer)) {}

  void call(queue::Caller caller, queue::ExtensionCall request,
            std::shared_ptr<gateway::Call> call) override {
    namespace json = boost::json;
    const std::string pool = placement::embedded_partition(peer_).pool;
    const json::object place{{"pool", pool}, {"partition", 0},    {"owner", peer_},
                             {"zone", ""},   {"local", true},     {"problem", local_.problem()},
                             {"epoch", 0},   {"queues", nullptr}, {"bytes", nullptr}};
    const json::object parameters = json::parse(request.body.view()).as_object();
    const json::value& command = parameters.at("command");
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
          "This gateway's queues are local. Restart it with --queue-scope ring or --storage URL."});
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
  gateway::Service& local_;
  const std::string peer_;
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

std::unique_ptr<Extension> make_local_storage(gateway::Service& local, const std::string& peer) {
  return std::make_unique<LocalStorage>(local, peer);
}

}  // namespace canopy::node
