// The part of Bridges that finds, lists and removes them.
#include "gateway/bridges/bridges.hpp"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>
#include <variant>

#include <boost/asio/strand.hpp>

#include <canopy/error.hpp>

#include "base/text.hpp"
#include "gateway/bridges/bridge.hpp"
#include "gateway/bridges/group_feeder.hpp"
#include "storage/topic/api/call.hpp"

namespace canopy::detail {

namespace asio = boost::asio;
using boost::system::error_code;

namespace {

// After this time, a listing shows the earlier state of logs and topics that have not answered.
constexpr std::chrono::milliseconds listing_wait_max{250};

// So that it fits a list of many.
std::string shortened(std::string text) {
  constexpr std::size_t bytes_max = 500;
  if (text.size() <= bytes_max) return text;
  std::size_t end = 0;
  while (const std::size_t size = utf8_size(std::string_view(text).substr(end))) {
    if (end + size > bytes_max) break;
    end += size;
  }
  text.resize(end);
  return text + "...";
}

Backlog empty_backlog(const queue::Bridge& known, const std::string& cluster) {
  Backlog backlog;
  backlog.name = known.name;
  backlog.group = group_of(known.name);
  backlog.shown_group = shown_name(backlog.group, cluster);
  backlog.position = known.position;
  backlog.cursor = known.cursor;
  backlog.stored_position = known.position;
  backlog.stored_cursor = known.cursor;
  backlog.sent_cursor = known.cursor;
  return backlog;
}

}  // namespace

std::optional<queue::QueueName> bridged_queue(const std::string& queue,
                                              const gateway::Place& place) {
  if (const auto target = topic::parse_bridge_target(queue, place.region, place.account))
    return topic::hidden_queue(*target);
  return gateway::parse_queue_url(queue, place);
}

Bridges::Bridges(NodeRef node, asio::any_io_executor executor, gateway::Service& service,
                 gateway::Place place, std::string cluster, std::shared_ptr<BacklogMark> mark,
                 bool is_on_client, gateway::Service* router)
    : node_(std::move(node)),
      executor_(std::move(executor)),
      in_order_(asio::make_strand(executor_)),
      place_(std::move(place)),
      cluster_(std::move(cluster)),
      host_(std::make_shared<BridgeHost>(node_, executor_, router != nullptr ? *router : service,
                                         place_, cluster_)),
      mark_(std::move(mark)),
      is_on_client_(is_on_client),
      service_(&service) {}

Bridges::~Bridges() {
  host_->close();
  end_feeders();
}

void Bridges::later(const BridgePtr& bridge, asio::steady_timer& timer,
                    std::chrono::milliseconds pause, Step step) {
  timer.expires_after(pause);
  timer.async_wait(bound(bridge, [step](Bridges& self, const BridgePtr& one, error_code error) {
    if (!error) (self.*step)(one);
  }));
}

std::optional<queue::BridgeName> Bridges::name_of(const GroupName& group,
                                                  const std::string& queue) const {
  auto named = bridged_queue(queue, place_);
  if (!named) return std::nullopt;
  return queue::BridgeName{std::move(*named),
                           {group.name, group.creator.empty() ? cluster_ : group.creator}};
}

void Bridges::remove(GroupName group, const std::string& queue, UnstoredMessages unstored,
                     Completion<> done) {
  auto operation = node::Operation<>::start(executor_, std::move(done));
  const std::lock_guard lock(mutex_);
  if (service_ == nullptr) return operation->fail(errc::shutting_down);
  const auto name = name_of(group, queue);
  if (!name) return operation->fail(errc::no_such_queue);
  ask(queue::ListBridges{},
      [operation, name, unstored](Bridges& self, const queue::Outcome& listed) {
        if (listed.has_error()) return operation->fail(bridge_error(listed.error().code));
        self.reconcile(get<queue::ListBridgesResult>(*listed).bridges);
        if (const BridgePtr bridge = self.find(*name)) {
          bridge->removals.push_back(operation);
          bridge->unstored = unstored;
          return self.finish(bridge);
        }
        // This removes a feeder. Otherwise, it says whether the queue or only the bridge is
        // missing.
        self.ask(queue::RemoveBridge{*name},
                 [operation, name](Bridges& owner, const queue::Outcome& outcome) {
                   if (!outcome) return operation->fail(bridge_error(outcome.error().code));
                   owner.end_feeder(*name);
                   operation->complete({});
                 });
      });
}

void Bridges::list(Completion<std::vector<BridgeInfo>> done) {
  auto operation = node::Operation<std::vector<BridgeInfo>>::start(executor_, std::move(done));
  const std::lock_guard lock(mutex_);
  if (service_ == nullptr) return operation->fail(errc::shutting_down);
  ask(queue::ListBridges{}, [operation](Bridges& self, const queue::Outcome& outcome) {
    if (outcome.has_error()) return operation->fail(bridge_error(outcome.error().code));
    const auto& known = get<queue::ListBridgesResult>(*outcome).bridges;
    self.reconcile(known);
    const auto timer = std::make_shared<asio::steady_timer>(self.in_order_, listing_wait_max);
    // The checks own the timer, so the end of the last one cancels it.
    self.check_logs(timer);
    std::vector<std::function<BridgeInfo()>> listed;
    for (const queue::Bridge& one : known) {
      if (feeds_group(one.name)) {
        const FeederPtr feeder = self.feeders_.at(one.name);
        feeder->measure_backlog(timer);
        listed.emplace_back([&self, one, feeder] { return self.info(one, *feeder); });
      } else {
        const BridgePtr bridge = self.bridges_.at(one.name);
        self.check_topic(bridge, timer);
        listed.emplace_back([&self, bridge] { return self.info(*bridge); });
      }
    }
    timer->async_wait([owner = self.shared_from_this(), listed, operation](error_code) {
      const std::lock_guard answering(owner->mutex_);
      std::vector<BridgeInfo> infos;
      infos.reserve(listed.size());
      for (const auto& describe : listed) infos.push_back(describe());
      operation->complete({}, std::move(infos));
    });
  });
}

// --- Which there are ---

void Bridges::set_tokens(node::BridgeTokens tokens) { host_->set_tokens(std::move(tokens)); }

void Bridges::start(std::shared_ptr<PublishPause> pause) {
  const std::lock_guard lock(mutex_);
  if (service_ == nullptr) return;
  pause_ = std::move(pause);
  ask(queue::ListBridges{}, [](Bridges& self, const queue::Outcome& outcome) {
    if (outcome) self.reconcile(get<queue::ListBridgesResult>(*outcome).bridges);
  });
}

void Bridges::start(std::shared_ptr<PublishPause> pause, const std::vector<queue::Bridge>& known) {
  const std::lock_guard lock(mutex_);
  pause_ = std::move(pause);
  reconcile(known);
}

// The choice of message groups does not make another bridge.
Bridges::BridgePtr Bridges::find(queue::BridgeName name) const {
  name.group.name = without_key_suffix(name.group.name);
  if (!bridges_.contains(name)) name.group.name += queue::by_key_suffix;
  return bridges_.contains(name) ? bridges_.at(name) : nullptr;
}

std::vector<Bridges::BridgePtr> Bridges::all() const {
  std::vector<BridgePtr> every;
  for (const auto& [name, bridge] : bridges_) every.push_back(bridge);
  return every;
}

Bridges::BridgePtr Bridges::ensure(const queue::Bridge& known) {
  BridgePtr& bridge = bridges_[known.name];
  if (bridge) return bridge;
  auto waiting = waiting_ ? waiting_->take(known) : std::nullopt;
  bridge = std::make_shared<Bridge>(waiting ? std::move(*waiting) : empty_backlog(known, cluster_),
                                    executor_);
  bridge->filter = filter_in(known.name.group.name);
  bridge->counts = known.counts;
  if (bridge->subscription) {
    // It goes on with the subscription that it had before its partition closed.
    bridge->on(Bridge::JoinEvent::succeeded);
    bridge->has_news = true;
    advance(bridge);
    return bridge;
  }
  if (!bridge->reads_log()) bridge->pause = pause_;
  bridge->may_have_lost_backlog = mark_ && mark_->was_set() && bridge->has_position();
  // The mark stays set until the loss has been stored.
  if (bridge->may_have_lost_backlog) {
    bridge->mark = std::make_shared<BacklogMark::Hold>(mark_);
    bridge->mark->activate();
  }
  join(bridge);
  return bridge;
}

// A feeder that is over has lost its bridge, which has then been added again.
Bridges::FeederPtr Bridges::ensure_feeder(const queue::BridgeName& name) {
  if (feeders_.contains(name) && feeders_.at(name)->is_over()) end_feeder(name);
  FeederPtr& feeder = feeders_[name];
  if (feeder) return feeder;
  feeder = std::make_shared<GroupFeeder>(host_, name);
  is_closed_ ? feeder->stop() : feeder->start();
  return feeder;
}

void Bridges::end_feeder(const queue::BridgeName& name) {
  const auto entry = feeders_.extract(name);
  if (entry.empty()) return;
  entry.mapped()->stop();
  counted_ += entry.mapped()->counted();
}

void Bridges::end_feeders() {
  while (!feeders_.empty()) end_feeder(feeders_.begin()->first);
}

// A queue that was deleted or has moved took its bridges along.
void Bridges::reconcile(const std::vector<queue::Bridge>& known) {
  std::map<queue::BridgeName, BridgePtr> gone = bridges_;
  std::map<queue::BridgeName, FeederPtr> gone_feeders = feeders_;
  for (const queue::Bridge& bridge : known) {
    if (feeds_group(bridge.name))
      ensure_feeder(bridge.name);
    else
      ensure(bridge);
    gone.erase(bridge.name);
    gone_feeders.erase(bridge.name);
  }
  for (const auto& [name, bridge] : gone) queue_has_gone(bridge);
  for (const auto& [name, feeder] : gone_feeders) end_feeder(name);
  pause_.reset();
}

// Takes the bridges from durable groups in turn.
void Bridges::check_logs(const std::shared_ptr<void>& listing) {
  constexpr std::size_t log_checks_max = 64;
  if (!log_checks_.expired()) return;
  std::vector<BridgePtr> due;
  for (const auto& [name, bridge] : bridges_)
    if (bridge->is_joined() && bridge->subscription.mode() == GroupMode::durable)
      due.push_back(bridge);
  std::ranges::stable_sort(due, {}, &Bridge::log_check);
  due.resize(std::min(due.size(), log_checks_max));
  const auto round = std::make_shared<const std::uint64_t>(++log_check_rounds_);
  log_checks_ = round;
  for (const BridgePtr& bridge : due) {
    bridge->log_check = *round;
    Completion<GroupHistory> checked =
        bound(bridge, [round, listing](Bridges& /*self*/, const BridgePtr& one, error_code error,
                                       const GroupHistory& history) {
          if (!error && one->stage == Bridge::Stage::listening) one->log_end = history.last;
          one->log_problem = error == errc::no_storage ? error.message() : "";
        });
    node_.run(HistoryQuery{relative_name(bridge->group, cluster_), token_of(*bridge)},
              std::move(checked));
  }
}

// All bridges into a topic share its hidden queue.
void Bridges::check_topic(const BridgePtr& bridge, const std::shared_ptr<void>& listing) {
  if (!is_hidden(bridge->name.queue)) return;
  ask(queue::GetQueueAttributes{bridge->name.queue, {"ApproximateNumberOfMessages"}},
      [bridge, listing](Bridges& /*self*/, const queue::Outcome& outcome) {
        if (!outcome) return;
        for (const auto& [name, value] : get<queue::GetQueueAttributesResult>(*outcome).attributes)
          bridge->topic_backlog = std::stoull(value);
      });
}

BridgeInfo Bridges::info(const queue::BridgeName& name) const {
  BridgeInfo info;
  info.group = group_of(name);
  info.queue = name.queue.name;
  info.queue_url = gateway::queue_url(name.queue, place_);
  if (const auto target = topic::topic_of_queue(name.queue)) {
    info.queue = "topic:" + target->name;
    info.queue_url = target->arn();
  }
  return info;
}

BridgeInfo Bridges::info(const queue::Bridge& known, const GroupFeeder& feeder) const {
  BridgeInfo info = this->info(known.name);
  info.direction = BridgeDirection::to_group;
  info.counts = known.counts;
  feeder.describe(info);
  info.problem = shortened(info.problem);
  return info;
}

BridgeInfo Bridges::info(const Bridge& bridge) const {
  BridgeInfo info = this->info(bridge.name);
  info.filter = bridge.filter;
  info.by_key = bridge.name.group.name.ends_with(queue::by_key_suffix);
  info.backlog = bridge.backlog() + bridge.topic_backlog;
  info.joined = bridge.is_joined();
  info.problem = shortened(bridge.problem.empty() ? bridge.log_problem : bridge.problem);
  info.counts = bridge.counts;
  info.counts.lost += bridge.lost;
  return info;
}

BridgeCounts Bridges::counted() const {
  const std::lock_guard lock(mutex_);
  BridgeCounts sum = counted_;
  for (const auto& [name, feeder] : feeders_) sum += feeder->counted();
  return sum;
}

}  // namespace canopy::detail
