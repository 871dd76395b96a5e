// The result of the verb `rates`.
#include "clients/queues/gateway_queues.hpp"

namespace canopy::clients {
namespace {

template <class Name>
json::object rate_row(const Name& name) {
  return {{"name", name.name}, {"account", name.account}, {"region", name.region}};
}

json::object describe_rates(const queue::Survey& survey, const topic::TrafficReport& traffic) {
  json::array queues;
  for (const queue::QueueSummary& queue : survey.queues) {
    json::object& row = queues.emplace_back(rate_row(queue.name)).get_object();
    row["sent"] = queue.sent;
    row["received"] = queue.received;
    row["deleted"] = queue.deleted;
  }
  json::array topics;
  for (const topic::TopicTraffic& topic : traffic.topics) {
    json::object& row = topics.emplace_back(rate_row(topic.name)).get_object();
    for (std::size_t i = 0; i < topic::count_names.size(); ++i)
      row[topic::count_names.at(i)] = topic.counts.at(i);
  }
  return {{"queues", std::move(queues)},
          {"topics", std::move(topics)},
          {"complete", survey.complete && traffic.complete}};
}

}  // namespace

void GatewayQueues::rates(ResultHandler done) {
  survey([this, done = std::move(done)](const SurveyOutcome& queues) {
    if (!queues) return done(failure(503, "unavailable", queues.error().message));
    topic_traffic([done, queues = *queues](const topic::TrafficReport* topics) {
      if (topics == nullptr) return done(failure(503, "unavailable", "the topics do not answer"));
      done({describe_rates(queues, *topics)});
    });
  });
}

}  // namespace canopy::clients
