#include "gateway/bridges/topic_groups.hpp"

#include <atomic>

#include <canopy/error.hpp>

#include "base/error_cause.hpp"
#include "base/text/own_headers.hpp"
#include "gateway/bridges/group_content.hpp"
#include "io/entropy.hpp"
#include "node/diagnostics/missing_groups_query.hpp"

namespace canopy::node {

namespace {

using boost::system::error_code;

bool is_unknown_group(const error_code& error) {
  return error == errc::no_such_group && error_cause(error) != ErrorCause::deleted;
}

class GroupDelivery : public std::enable_shared_from_this<GroupDelivery> {
 public:
  GroupDelivery(detail::NodeRef node, GroupName group, topic::GroupBatch batch,
                topic::OnAttempts done)
      : node_(std::move(node)),
        group_(std::move(group)),
        batch_(std::move(batch)),
        done_(std::move(done)),
        errors_(std::max<std::size_t>(batch_.deliveries.size(), 1)) {}

  void start() {
    if (batch_.trusted && !batch_.was_durable && !batch_.deliveries.empty()) return publish();
    node_.access(group_, std::bind_front(&GroupDelivery::on_definition, shared_from_this()));
  }

 private:
  bool needs_storage() const { return is_durable_.value_or(batch_.was_durable); }

  void on_definition(error_code error, const GroupDefinition& definition) {
    if (!error && definition.created) is_durable_ = definition.mode == GroupMode::durable;
    // While a durable group is unknown, a subscriber makes a best-effort group of its name.
    if (!error && !definition.created && needs_storage()) error = errc::no_storage;
    if (!error && !batch_.trusted && definition.access && !definition.access->publish.everybody)
      error = errc::denied;
    if (error == errc::no_such_group && !needs_storage()) error = {};  // patterns may want it
    if (!error && !batch_.deliveries.empty()) return publish();
    std::ranges::fill(errors_, error);
    report(false);
  }

  void publish() {
    PublishOptions options;
    options.chain = system_entropy() | 1U;
    options.require_storage = needs_storage();
    for (std::size_t i = 0; i < batch_.deliveries.size(); ++i) {
      // A durable group recognizes a repeat after a crash. Several subscriptions may feed one log.
      options.id = batch_.subscription_arn + '/' + batch_.deliveries[i].message_id;
      options.headers = {{std::string(trail_header), batch_.deliveries[i].trail}};
      const auto& content = batch_.deliveries[i].content;
      const Payload payload = detail::group_content(content.body.view(), content.attributes,
                                                    content.group_id, options.headers);
      node_.publish(GroupName(group_), payload, PublishOptions(options),
                    std::bind_front(&GroupDelivery::on_published, shared_from_this(), i));
    }
  }

  void on_published(std::size_t index, error_code error, const PublishResult& result) {
    if (error_cause(error) == ErrorCause::id_reused) error = {};  // only its envelope can differ
    errors_[index] = error;
    if (index == 0 && !error && result.persisted && result.stored_in.empty()) is_durable_ = true;
    if (++completed_ != errors_.size()) return;
    if (needs_storage() || std::ranges::none_of(errors_, is_unknown_group)) return report(false);
    detail::Completion<bool> answered = [self = shared_from_this()](error_code failure,
                                                                    bool may_lack_groups) {
      self->report(!failure && !may_lack_groups);
    };
    node_.run(MissingGroupsQuery{}, std::move(answered));
  }

  // `is_unused`: an unknown group has neither a log nor subscribers, so nobody misses the message.
  void report(bool is_unused) const {
    std::vector<topic::Attempt> attempts(errors_.size());
    for (std::size_t i = 0; i < errors_.size(); ++i) {
      const error_code& error = errors_[i];
      if (!error || (is_unused && is_unknown_group(error))) continue;
      const bool is_final =
          error == errc::denied || error == errc::bad_name || error == errc::too_large;
      attempts[i] = {is_final ? topic::Attempt::failed : topic::Attempt::retry, error.message()};
    }
    attempts.back().is_durable = is_durable_;
    done_(attempts);
  }

  const detail::NodeRef node_;
  const GroupName group_;
  const topic::GroupBatch batch_;
  const topic::OnAttempts done_;
  std::vector<error_code> errors_;
  std::atomic<std::size_t> completed_ = 0;
  std::optional<bool> is_durable_;
};

}  // namespace

void publish_to_group(const detail::NodeRef& node, const std::string& cluster,
                      topic::GroupBatch batch, topic::OnAttempts done) {
  GroupName group = GroupName::parse(batch.group);
  if (group.creator == cluster) group.creator.clear();  // a client's daemon supplies its own
  std::make_shared<GroupDelivery>(node, std::move(group), std::move(batch), std::move(done))
      ->start();
}

}  // namespace canopy::node
