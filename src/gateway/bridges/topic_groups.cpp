#include "gateway/bridges/topic_groups.hpp"

#include <atomic>

#include <canopy/error.hpp>

#include "io/entropy.hpp"
#include "storage/topic/message/trail.hpp"

namespace canopy::node {

namespace {

topic::Attempt group_attempt(const boost::system::error_code& error) {
  // A group without subscribers may not exist, and then nobody misses the message.
  if (!error || error == errc::no_such_group) return {};
  const bool is_final =
      error == errc::denied || error == errc::bad_name || error == errc::too_large;
  return {is_final ? topic::Attempt::failed : topic::Attempt::retry, error.message()};
}

void publish_chain(const detail::NodeRef& node, const topic::GroupBatch& batch,
                   const topic::OnAttempts& done) {
  struct Progress {
    std::vector<topic::Attempt> attempts;
    std::atomic<std::size_t> completed = 0;
  };
  const auto progress = std::make_shared<Progress>();
  progress->attempts.resize(batch.deliveries.size());
  PublishOptions options;
  options.chain = system_entropy() | 1U;
  for (std::size_t i = 0; i < batch.deliveries.size(); ++i) {
    const topic::Delivery& delivery = batch.deliveries[i];
    // A durable group recognizes a repeat after a crash. Several subscriptions may feed one log.
    options.id = batch.subscription_arn + '/' + delivery.message_id;
    // The trail comes first, because a bridge keeps only the first few headers.
    options.headers = {{std::string(topic::trail_header), delivery.trail}};
    for (const auto& [name, attribute] : delivery.content.attributes)
      options.headers.emplace_back(name, attribute.value);
    node.publish(GroupName::parse(batch.group), Payload(delivery.content.body.view()),
                 PublishOptions(options),
                 [progress, i, done](boost::system::error_code error, const PublishResult&) {
                   progress->attempts[i] = group_attempt(error);
                   if (++progress->completed == progress->attempts.size()) done(progress->attempts);
                 });
  }
}

}  // namespace

void publish_to_group(const detail::NodeRef& node, topic::GroupBatch batch,
                      topic::OnAttempts done) {
  if (batch.trusted) return publish_chain(node, batch, done);
  const GroupName group = GroupName::parse(batch.group);
  node.access(group, [node, batch = std::move(batch), done = std::move(done)](
                         boost::system::error_code error, const GroupDefinition& definition) {
    if (!error && definition.access && !definition.access->publish.everybody) error = errc::denied;
    if (!error || error == errc::no_such_group) return publish_chain(node, batch, done);
    done(std::vector<topic::Attempt>(batch.deliveries.size(), group_attempt(error)));
  });
}

}  // namespace canopy::node
