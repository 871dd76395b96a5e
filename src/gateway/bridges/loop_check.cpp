#include "gateway/bridges/loop_check.hpp"

#include <algorithm>
#include <cstddef>
#include <set>
#include <utility>
#include <vector>

#include <boost/asio/bind_executor.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/strand.hpp>

#include <canopy/durable.hpp>
#include <canopy/error.hpp>

#include "base/text_reader.hpp"
#include "gateway/bridges/bridge_source.hpp"
#include "gateway/bridges/loop_finder.hpp"
#include "storage/queue/api/arn.hpp"
#include "storage/topic/api/call.hpp"

namespace canopy::detail {

namespace {

// Runs on its own strand. It ends when the last answer has come, or its timer expires.
class LoopCheck : public std::enable_shared_from_this<LoopCheck> {
 public:
  LoopCheck(std::shared_ptr<BridgeHost> host, std::function<void(const LoopVerdict&)> done)
      : host_(std::move(host)), done_(std::move(done)) {}

  void start(const queue::BridgeName& bridge);

 private:
  // A handler for an answer that the check waits for. It does nothing after the deadline.
  template <class Take, class Subject>
  auto awaited(Take take, Subject subject) {
    ++awaited_;
    return [weak = weak_from_this(), take, subject](const auto&... answer) {
      const auto self = weak.lock();
      if (!self) return;
      ((*self).*take)(subject, answer...);
      if (--self->awaited_ == 0) self->deadline_.cancel();
    };
  }

  Hop::Place place_of(const GroupName& group) const {
    return {Hop::Place::Kind::group, group.name, relative_name(group, host_->cluster).creator};
  }
  Hop::Place place_of(const queue::QueueName& queue) const {
    const auto is_default = [this](const auto& name) {
      return name.region == host_->place.region && name.account == host_->place.account;
    };
    if (const auto topic = topic::topic_of_queue(queue))
      return {Hop::Place::Kind::topic, is_default(*topic) ? topic->name : topic->arn()};
    return {Hop::Place::Kind::queue, is_default(queue) ? queue.name : queue::arn_of(queue)};
  }

  void take_bridges(const queue::BridgeName& first, const queue::Outcome& outcome) {
    has_failed_ = outcome.has_error();
    std::vector<queue::BridgeName> bridges{first};
    if (outcome)
      for (const queue::Bridge& other : get<queue::ListBridgesResult>(*outcome).bridges)
        if (other.name != first) bridges.push_back(other.name);
    if (std::ranges::none_of(bridges, feeds_group)) return;
    std::set<GroupName> groups;
    std::set<queue::QueueName> topics;
    for (const queue::BridgeName& bridge : bridges) {
      const GroupName group = group_of(bridge);
      if (feeds_group(bridge)) {
        hops_.push_back({place_of(bridge.queue), place_of(group)});
        continue;
      }
      hops_.push_back({place_of(group), place_of(bridge.queue), filter_in(bridge.group.name)});
      if (groups.insert(group).second) ask_subjects(group);
      if (is_hidden(bridge.queue) && topics.insert(bridge.queue).second)
        ask_subscriptions(bridge.queue, {});
    }
  }

  void ask_subjects(const GroupName& group) {
    Completion<GroupHistory> answered =
        boost::asio::bind_executor(strand_, awaited(&LoopCheck::take_subjects, group));
    host_->node.run(HistoryQuery{relative_name(group, host_->cluster),
                                 std::string(trim_blanks(host_->token_of(group)))},
                    std::move(answered));
  }

  // Other errors are permanent. Most say that the group has no log.
  void take_subjects(const GroupName& group, boost::system::error_code error,
                     const GroupHistory& log) {
    has_failed_ |= error == errc::no_storage || error == errc::timed_out;
    for (Hop& hop : hops_)
      if (hop.from == place_of(group)) hop.subjects = log.subjects;
  }

  void ask_subscriptions(const queue::QueueName& hidden, const std::string& next_token) {
    const topic::TopicName name = topic::topic_of_queue(hidden).value();
    topic::Request request{
        queue::Caller::local_root(name.account), list_action, name.region, {}, {}};
    request.members["TopicArn"] = name.arn();
    if (!next_token.empty()) request.members["NextToken"] = next_token;
    host_->call(name.account, topic::encode_request(std::move(request)),
                call_on(strand_, awaited(&LoopCheck::take_subscriptions, hidden)));
  }

  void take_subscriptions(const queue::QueueName& hidden, const queue::Outcome& outcome) try {
    const boost::json::object page = topic::decode_response(list_action, outcome);
    for (const boost::json::value& item : page.at("Subscriptions").as_array()) {
      const std::string endpoint(item.at("Endpoint").as_string());
      if (item.at("Protocol") == "canopy")
        hops_.push_back({place_of(hidden), place_of(GroupName::parse(endpoint))});
      // A topic may have very many queues, and only those with a bridge lead anywhere.
      if (const auto queue = queue::parse_arn(endpoint);
          queue && std::ranges::contains(hops_, place_of(*queue), &Hop::from))
        hops_.push_back({place_of(hidden), place_of(*queue)});
    }
    if (const auto* next = page.if_contains("NextToken"))
      ask_subscriptions(hidden, std::string(next->as_string()));
  } catch (const topic::Rejection&) {
    has_failed_ = true;
  }

  static constexpr const char* list_action = "ListSubscriptionsByTopic";

  const std::shared_ptr<BridgeHost> host_;
  const std::function<void(const LoopVerdict&)> done_;
  const boost::asio::any_io_executor strand_ = boost::asio::make_strand(host_->executor);
  boost::asio::steady_timer deadline_{strand_, loop_check_time_max};
  std::vector<Hop> hops_;  // The first is the bridge that is being checked.
  std::size_t awaited_ = 0;
  bool has_failed_ = false;
};

void LoopCheck::start(const queue::BridgeName& bridge) {
  auto listing = call_on(strand_, awaited(&LoopCheck::take_bridges, bridge));
  deadline_.async_wait([self = shared_from_this()](boost::system::error_code) {
    self->done_({find_loop(self->hops_), self->awaited_ == 0 && !self->has_failed_});
  });
  host_->call(bridge.queue.account, queue::ListBridges{}, std::move(listing));
}

}  // namespace

void check_for_loop(std::shared_ptr<BridgeHost> host, const queue::BridgeName& bridge,
                    std::function<void(const LoopVerdict&)> done) {
  std::make_shared<LoopCheck>(std::move(host), std::move(done))->start(bridge);
}

}  // namespace canopy::detail
