// The part of Bridges that adds, finds and lists them.
#include "gateway/bridges/bridges.hpp"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include <boost/asio/strand.hpp>

#include <canopy/error.hpp>
#include <canopy/pattern.hpp>

#include "base/error_text.hpp"
#include "base/text.hpp"
#include "base/text_reader.hpp"
#include "gateway/bridges/bridge.hpp"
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

// The parts of a bridge_source().
std::string without_key_suffix(std::string source) {
  if (source.ends_with(queue::by_key_suffix))
    source.resize(source.size() - queue::by_key_suffix.size());
  return source;
}
std::string name_in(const std::string& source) { return source.substr(0, source.find('\n')); }
std::string filter_in(const std::string& source) {
  return without_key_suffix(source).erase(0, name_in(source).size() + 1);
}

bool is_valid_source(const std::string& source) {
  return is_valid_name(name_in(source)) &&
         (filter_in(source).empty() || pattern_error(filter_in(source)).empty());
}

Backlog empty_backlog(const queue::Bridge& known, const std::string& cluster) {
  Backlog backlog;
  backlog.name = known.name;
  backlog.group = {name_in(known.name.group.name), known.name.group.creator};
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
                 bool is_on_client)
    : node_(std::move(node)),
      executor_(std::move(executor)),
      in_order_(asio::make_strand(executor_)),
      place_(std::move(place)),
      cluster_(std::move(cluster)),
      mark_(std::move(mark)),
      is_on_client_(is_on_client),
      service_(&service) {}

Bridges::~Bridges() = default;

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

void Bridges::add(GroupName group, const std::string& queue, Completion<BridgeInfo> done) {
  auto operation = Add::start(executor_, std::move(done));
  const std::lock_guard lock(mutex_);
  if (service_ == nullptr || is_closed_) return operation->fail(errc::shutting_down);
  auto name = name_of(group, queue);
  if (!name) return operation->fail(errc::no_such_queue);
  if (!is_valid_source(name->group.name) || !is_valid_name(name->group.creator))
    return operation->fail(errc::bad_name);
  // Either answer comes after that of start(), so store() knows the existing bridges.
  ask(is_hidden(name->queue) ? queue::Action(topic::internal_call("OpenBridgeInbox", name->queue))
                             : queue::Action(queue::ListBridges{}),
      [operation, name](Bridges& self, const queue::Outcome& outcome) {
        if (outcome.has_error()) return operation->fail(bridge_error(outcome.error().code));
        self.store(*name, operation);
      });
}

void Bridges::store(queue::BridgeName name, const std::shared_ptr<Add>& operation) {
  const std::string group = name_in(name.group.name);
  if (const BridgePtr existing = find(name))
    name = existing->name;
  else if (looks_like_pattern(group) || trim_blanks(group) != group)
    return operation->fail(with_text(
        errc::bad_name, ErrorCause::none,
        "a bridge copies one group, whose name has no wildcard and no surrounding space. To copy "
        "many names, bridge a durable group that has them as --subjects"));
  ask(queue::AddBridge{std::move(name)}, [operation](Bridges& self, const queue::Outcome& outcome) {
    if (outcome.has_error()) return operation->fail(bridge_error(outcome.error().code));
    const BridgePtr bridge = self.ensure(get<queue::Bridge>(*outcome));
    // A stored bridge fails its first attempt if the gateway is opened before the node starts.
    const bool is_retrying = bridge->membership == Bridge::Membership::retrying;
    if (bridge->is_joined() || (!bridge->problem.empty() && !is_retrying)) {
      operation->complete({}, self.info(*bridge));
    } else {
      bridge->additions.push_back(operation);
    }
  });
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
        // The store says whether the queue or only the bridge is missing.
        self.ask(queue::RemoveBridge{*name}, [operation](Bridges&, const queue::Outcome& outcome) {
          outcome ? operation->complete({}) : operation->fail(bridge_error(outcome.error().code));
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
    std::vector<BridgePtr> listed;
    listed.reserve(known.size());
    for (const queue::Bridge& bridge : known) listed.push_back(self.bridges_.at(bridge.name));
    timer->async_wait([owner = self.shared_from_this(), listed, operation](error_code) {
      const std::lock_guard answering(owner->mutex_);
      std::vector<BridgeInfo> infos;
      infos.reserve(listed.size());
      for (const BridgePtr& bridge : listed) infos.push_back(owner->info(*bridge));
      operation->complete({}, std::move(infos));
    });
    // The checks own the timer, so the end of the last one cancels it.
    self.check_logs(timer);
    for (const BridgePtr& bridge : listed) self.check_topic(bridge, timer);
  });
}

// --- Which there are ---

void Bridges::set_tokens(node::BridgeTokens tokens) {
  const std::lock_guard lock(mutex_);
  tokens_ = std::move(tokens);
}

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

// A queue that was deleted or has moved took its bridges along.
void Bridges::reconcile(const std::vector<queue::Bridge>& known) {
  std::map<queue::BridgeName, BridgePtr> gone = bridges_;
  for (const queue::Bridge& bridge : known) {
    ensure(bridge);
    gone.erase(bridge.name);
  }
  for (const auto& [name, bridge] : gone) queue_has_gone(bridge);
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

BridgeInfo Bridges::info(const Bridge& bridge) const {
  BridgeInfo info;
  info.group = bridge.group;
  info.filter = bridge.filter;
  info.by_key = bridge.name.group.name.ends_with(queue::by_key_suffix);
  info.backlog = bridge.backlog() + bridge.topic_backlog;
  info.queue = bridge.name.queue.name;
  info.queue_url = gateway::queue_url(bridge.name.queue, place_);
  if (const auto target = topic::topic_of_queue(bridge.name.queue)) {
    info.queue = "topic:" + target->name;
    info.queue_url = target->arn();
  }
  info.joined = bridge.is_joined();
  info.problem = shortened(bridge.problem.empty() ? bridge.log_problem : bridge.problem);
  info.counts = bridge.counts;
  info.counts.lost += bridge.lost;
  return info;
}

BridgeCounts Bridges::counted() const {
  const std::lock_guard lock(mutex_);
  return counted_;
}

}  // namespace canopy::detail
