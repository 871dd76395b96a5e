#include "gateway/bridges/bridges.hpp"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include <boost/asio/post.hpp>
#include <boost/asio/prefer.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/strand.hpp>

#include <canopy/error.hpp>
#include <canopy/pattern.hpp>

#include "base/text.hpp"
#include "base/text_reader.hpp"
#include "gateway/bridges/bridge.hpp"
#include "io/log.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/peer/subscriptions/subscription_state.hpp"
#include "storage/topic/api/call.hpp"

namespace canopy::detail {

namespace asio = boost::asio;
using boost::system::error_code;

namespace {

// What a bridge keeps while its queue is busy.
constexpr std::size_t waiting_messages_max = 65'536;
constexpr std::size_t waiting_bytes_max = std::size_t{16} << 20;
// What one command carries: so many, and the message that passes the bytes.
constexpr std::size_t batch_messages_max = 512;
constexpr std::size_t batch_bytes_max = std::size_t{2} << 20;

constexpr std::chrono::milliseconds join_pause{500};
constexpr std::chrono::milliseconds send_pause{200};

JoinOptions join_options() {
  JoinOptions options;
  options.queue_messages_max = waiting_messages_max;
  options.queue_bytes_max = waiting_bytes_max;
  options.flow = FlowPolicy::automatic;
  options.accept_anycast = false;  // an anycast is for one member that takes it
  return options;
}

// A call that completes on the executor.
std::shared_ptr<gateway::Call> call_on(const asio::any_io_executor& executor,
                                       std::function<void(queue::Outcome)> done) {
  return gateway::make_call(
      [tracked = asio::prefer(executor, asio::execution::outstanding_work.tracked),
       done = std::move(done)](queue::Outcome outcome) mutable {
        asio::post(tracked, std::bind_front(std::move(done), std::move(outcome)));
      });
}

errc to_errc(queue::ErrorCode code) {
  switch (code) {
    case queue::ErrorCode::queue_does_not_exist: return errc::no_such_queue;
    case queue::ErrorCode::resource_not_found: return errc::no_such_bridge;
    case queue::ErrorCode::over_limit: return errc::limit;
    case queue::ErrorCode::access_denied: return errc::denied;
    case queue::ErrorCode::invalid_message_contents:
    case queue::ErrorCode::invalid_parameter_value: return errc::bad_name;
    default: return errc::unavailable;
  }
}

// Why a bridge is no member, in BridgeInfo's words.
std::string problem_of(const error_code& error) {
  if (error != errc::denied) return error ? error.message() : "";
  return "access denied: joining this group is restricted: give canopyd an authorised token with "
         "--bridge-token-file";
}

// Whether the same can be taken in a while.
bool passes(queue::ErrorCode code) {
  return code == queue::ErrorCode::service_unavailable ||
         code == queue::ErrorCode::request_throttled;
}

// Adds what has been counted since; lost ones were told when they were.
void count(BridgeCounts& all, const BridgeCounts& before, const BridgeCounts& now) {
  for_each_count([&](const char*, auto count) {
    if (count != &BridgeCounts::lost) all.*count += now.*count - before.*count;
  });
}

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

std::size_t content_bytes(const Message& message) {
  std::size_t bytes = message.payload.size();
  for (const auto& [key, value] : message.headers) bytes += key.size() + value.size();
  return bytes;
}

// The two parts of a bridge_source().
std::string name_in(const std::string& source) { return source.substr(0, source.find('\n')); }
std::string filter_in(const std::string& source) {
  return source.substr(std::min(source.size(), name_in(source).size() + 1));
}

bool is_valid_source(const std::string& source) {
  return is_valid_name(name_in(source)) &&
         (name_in(source) == source || pattern_error(filter_in(source)).empty());
}

// A name with an '@' would be taken for one with its creator.
std::string shown(const GroupName& group, const std::string& cluster) {
  return group.to_string(group.name.find('@') != std::string::npos ? "" : cluster);
}

queue::Multicast to_multicast(const Message& message) {
  const std::string_view bytes = message.payload.view();
  return {{node::to_id(message.id.publisher), message.id.incarnation, message.id.sequence},
          message.headers,
          Buffer(std::shared_ptr<const char[]>(message.payload.owner(), bytes.data()), 0,
                 bytes.size())};
}

}  // namespace

std::optional<queue::QueueName> bridged_queue(const std::string& queue,
                                              const gateway::Place& place) {
  if (const auto target = topic::parse_bridge_target(queue, place.region, place.account))
    return topic::hidden_queue(*target);
  return gateway::parse_queue_url(queue, place);
}

Bridges::Bridges(NodeRef node, asio::any_io_executor executor, gateway::Service& service,
                 gateway::Place place, std::string cluster, std::shared_ptr<BacklogMark> mark)
    : node_(std::move(node)),
      executor_(std::move(executor)),
      in_order_(asio::make_strand(executor_)),
      place_(std::move(place)),
      cluster_(std::move(cluster)),
      mark_(std::move(mark)),
      service_(&service),
      retirement_(executor_) {}

Bridges::~Bridges() = default;

// --- Asking and being answered ---

// As the owner of the queue; then(self, outcome) comes with the lock.
template <class Then>
void Bridges::ask(queue::Action action, Then then) {
  const std::string account = std::visit(
      [this](const auto& asked) {
        if constexpr (requires { asked.bridge; })
          return asked.bridge.queue.account;
        else
          return place_.account;
      },
      action);
  auto done = [weak = weak_from_this(), then = std::move(then)](queue::Outcome outcome) mutable {
    const auto self = weak.lock();
    if (!self) return;
    const std::lock_guard lock(self->mutex_);
    if (self->service_ != nullptr) then(*self, std::move(outcome));
  };
  service_->call(queue::Caller::local_root(account), std::move(action),
                 call_on(in_order_, std::move(done)));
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
  if (service_ == nullptr) return operation->fail(errc::shutting_down);
  auto name = name_of(group, queue);
  if (!name) return operation->fail(errc::no_such_queue);
  if (!is_valid_source(name->group.name) || !is_valid_name(name->group.creator))
    return operation->fail(errc::bad_name);
  if (!is_hidden(name->queue)) return store(std::move(*name), operation);
  ask(topic::internal_call("OpenBridgeInbox", name->queue),
      [operation, name](Bridges& self, const queue::Outcome& outcome) {
        if (outcome.has_error()) return operation->fail(to_errc(outcome.error().code));
        self.store(*name, operation);
      });
}

void Bridges::store(queue::BridgeName name, const std::shared_ptr<Add>& operation) {
  ask(queue::AddBridge{std::move(name)}, [operation](Bridges& self, const queue::Outcome& outcome) {
    if (outcome.has_error()) return operation->fail(to_errc(outcome.error().code));
    const BridgePtr bridge = self.ensure(std::get<queue::Bridge>(*outcome));
    // A stored bridge fails its first attempt if the gateway is opened before the node starts.
    if (bridge->joined || (!bridge->problem.empty() && !bridge->retries_join)) {
      operation->complete({}, self.info(*bridge));
    } else {
      bridge->waiting.push_back(operation);
    }
  });
}

void Bridges::remove(GroupName group, const std::string& queue, Completion<> done) {
  auto operation = node::Operation<>::start(executor_, std::move(done));
  const std::lock_guard lock(mutex_);
  if (service_ == nullptr) return operation->fail(errc::shutting_down);
  const auto name = name_of(group, queue);
  if (!name) return operation->fail(errc::no_such_queue);
  ask(queue::RemoveBridge{*name}, [operation, name](Bridges& self, const queue::Outcome& outcome) {
    if (outcome.has_error()) return operation->fail(to_errc(outcome.error().code));
    self.end(*name);
    operation->complete({});
  });
}

void Bridges::list(Completion<std::vector<BridgeInfo>> done) {
  auto operation = node::Operation<std::vector<BridgeInfo>>::start(executor_, std::move(done));
  const std::lock_guard lock(mutex_);
  if (service_ == nullptr) return operation->fail(errc::shutting_down);
  ask(queue::ListBridges{}, [operation](Bridges& self, const queue::Outcome& outcome) {
    if (outcome.has_error()) return operation->fail(to_errc(outcome.error().code));
    const auto& known = std::get<queue::ListBridgesResult>(*outcome).bridges;
    self.reconcile(known);
    self.check_logs();
    std::vector<BridgeInfo> all;
    for (const queue::Bridge& bridge : known)
      all.push_back(self.info(*self.bridges_.at(bridge.name)));
    operation->complete({}, std::move(all));
  });
}

// --- Which there are ---

void Bridges::set_tokens(node::BridgeTokens tokens) {
  const std::lock_guard lock(mutex_);
  tokens_ = std::move(tokens);
}

void Bridges::resume(const std::vector<queue::Bridge>& known) {
  const std::lock_guard lock(mutex_);
  for (const queue::Bridge& bridge : known) ensure(bridge);
}

Bridges::BridgePtr Bridges::ensure(const queue::Bridge& known) {
  BridgePtr& bridge = bridges_[known.name];
  if (bridge) return bridge;
  bridge = std::make_shared<Bridge>(known.name, name_in(known.name.group.name), executor_);
  bridge->shown_group = shown(bridge->group, cluster_);
  bridge->counts = known.counts;
  bridge->position = bridge->stored = known.position;
  bridge->is_resuming =
      follows_others_ && known.position.epoch == 0 && known.position.sequence != 0;
  bridge->may_have_lost_backlog = mark_ && mark_->was_set() && known.position != StreamPosition{};
  // The mark stays set until the loss has been stored.
  if (bridge->may_have_lost_backlog) {
    bridge->backlog = std::make_shared<BacklogMark::Hold>(mark_);
    bridge->backlog->activate();
  }
  join(bridge);
  return bridge;
}

// A queue that was deleted took its bridges along.
void Bridges::reconcile(const std::vector<queue::Bridge>& known) {
  std::map<queue::BridgeName, BridgePtr> gone = bridges_;
  for (const queue::Bridge& bridge : known) {
    ensure(bridge);
    gone.erase(bridge.name);
  }
  for (const auto& [name, bridge] : gone) end(name);
}

// Takes the bridges from durable groups in turn. The next listing shows the results.
void Bridges::check_logs() {
  constexpr std::size_t log_checks_max = 64;
  if (!log_checks_.expired()) return;
  std::vector<BridgePtr> due;
  for (const auto& [name, bridge] : bridges_)
    if (bridge->joined && bridge->subscription.mode() == GroupMode::durable) due.push_back(bridge);
  std::ranges::stable_sort(due, {}, &Bridge::log_check);
  due.resize(std::min(due.size(), log_checks_max));
  const auto round = std::make_shared<const std::uint64_t>(++log_check_rounds_);
  log_checks_ = round;
  for (const BridgePtr& bridge : due) {
    bridge->log_check = *round;
    const std::string_view token = tokens_.of(bridge->group);
    Completion<GroupHistory> checked =
        bound(bridge, [round](Bridges& /*self*/, const BridgePtr& one, error_code error,
                              const GroupHistory& /*history*/) {
          one->log_problem = error == errc::no_storage ? error.message() : "";
        });
    node_.run(HistoryQuery{bridge->group,
                           std::string(bridge->verbatim_token ? token : trim_blanks(token))},
              std::move(checked));
  }
}

void Bridges::end(const queue::BridgeName& name) {
  const auto node = bridges_.extract(name);
  if (node.empty()) return;
  Bridge& bridge = *node.mapped();
  progress_.notify_all();
  bridge.over = true;
  bridge.backlog.reset();
  bridge.timer.cancel();
  bridge.subscription.leave();
  for (const auto& operation : bridge.waiting) operation->fail(errc::no_such_bridge);
}

BridgeInfo Bridges::info(const Bridge& bridge) const {
  BridgeInfo info;
  info.group = bridge.group;
  info.filter = filter_in(bridge.name.group.name);
  info.queue = bridge.name.queue.name;
  info.queue_url = gateway::queue_url(bridge.name.queue, place_);
  if (const auto target = topic::topic_of_queue(bridge.name.queue)) {
    info.queue = "topic:" + target->name;
    info.queue_url = target->arn();
  }
  info.joined = bridge.joined;
  info.problem = shortened(bridge.problem.empty() ? bridge.log_problem : bridge.problem);
  if (info.problem.empty() && bridge.counts.sent == 0 && looks_like_pattern(bridge.group.name))
    info.problem =
        "the group is taken as a literal name, because a bridge matches no wildcards: "
        "bridge a durable group with these --subjects instead";
  info.counts = bridge.counts;
  info.counts.lost += bridge.lost;
  return info;
}

BridgeCounts Bridges::counted() const {
  const std::lock_guard lock(mutex_);
  return counted_;
}

// A bridge from a durable group reads its backlog again after the next start.
bool Bridges::has_backlog(const Bridge& bridge) {
  if (bridge.subscription.mode() == GroupMode::durable) return false;
  return !bridge.received.empty() ||
         (bridge.joined && (SubscriptionState::of(bridge.subscription).poll(0, {}).has_more ||
                            bridge.subscription.position() != bridge.position));
}

bool Bridges::drain(std::chrono::steady_clock::time_point deadline) {
  std::unique_lock lock(mutex_);
  is_draining_ = true;
  return progress_.wait_until(lock, deadline, [this] {
    bool is_done = true;
    for (const auto& [name, bridge] : bridges_) {
      bridge->over = bridge->over || !has_backlog(*bridge);
      bridge->over ? bridge->subscription.leave() : bridge->subscription.drain();
      is_done &= bridge->over;
    }
    return is_done;
  });
}

void Bridges::stop() {
  const std::lock_guard lock(mutex_);
  service_ = nullptr;
  retirement_.cancel();
  while (!bridges_.empty()) {
    const BridgePtr bridge = bridges_.begin()->second;
    for (const auto& operation : std::exchange(bridge->waiting, {}))
      operation->fail(errc::shutting_down);
    if (!forward_ && !bridge->over && has_backlog(*bridge)) {
      log::warn("the bridge from {} to {} has stopped before storing all that it had received",
                bridge->shown_group, bridge->name.queue.name);
      if (mark_) mark_->keep_set();
    }
    // A loss that has not been stored yet must be reported by the next run.
    if (mark_ && !forward_ && (bridge->may_have_lost_backlog || bridge->lost != 0))
      mark_->keep_set();
    end(bridge->name);
  }
}

// --- The way of a multicast ---

void Bridges::later(const BridgePtr& bridge, std::chrono::milliseconds pause,
                    void (Bridges::*step)(const BridgePtr&)) {
  bridge->timer.expires_after(pause);
  bridge->timer.async_wait(
      bound(bridge, [step](Bridges& self, const BridgePtr& one, error_code error) {
        if (!error) (self.*step)(one);
      }));
}

void Bridges::join(const BridgePtr& bridge) {
  if (is_draining_) return;
  JoinOptions options = join_options();
  const std::string_view token = tokens_.of(bridge->group);
  options.token = bridge->verbatim_token ? token : trim_blanks(token);
  options.name = "bridge to " + bridge->name.queue.name;
  options.filter = filter_in(bridge->name.group.name);
  if (bridge->position != StreamPosition{}) options.resume_after = bridge->position;
  node_.join(bridge->group, options,
             bound(bridge, [](Bridges& self, const BridgePtr& one, error_code error,
                              Subscription subscription) {
               self.joined(one, error, std::move(subscription));
             }));
}

void Bridges::joined(const BridgePtr& bridge, error_code error, Subscription subscription) {
  if (error == errc::denied) {
    const std::string_view token = tokens_.of(bridge->group);
    bridge->verbatim_token = !bridge->verbatim_token && token != trim_blanks(token);
    if (bridge->verbatim_token) return join(bridge);
  }
  bridge->joined = !error;
  bridge->retries_join = error && error != errc::shutting_down;
  bridge->problem = problem_of(error);
  for (const auto& operation : std::exchange(bridge->waiting, {}))
    operation->complete({}, info(*bridge));
  if (error == errc::shutting_down) return;  // the node is gone
  if (error) return later(bridge, join_pause, &Bridges::join);
  bridge->subscription = std::move(subscription);
  if (bridge->position != StreamPosition{}) return receive(bridge);
  // Store the starting position, so that a restart before the first message resumes too.
  bridge->position = bridge->subscription.position();
  send(bridge);
}

// The overlay's thread sets the mark as it queues the next message, because the executor may be
// busy for long. The previous hold ends only afterwards.
void Bridges::mark_next_backlog(Bridge& bridge) {
  if (bridge.subscription.mode() == GroupMode::durable) bridge.may_have_lost_backlog = false;
  if (bridge.may_have_lost_backlog) return;
  if (!mark_ || bridge.subscription.mode() == GroupMode::durable) return bridge.backlog.reset();
  auto next = std::make_shared<BacklogMark::Hold>(mark_);
  const auto activate = [weak = std::weak_ptr(next)] {
    if (const auto hold = weak.lock()) hold->activate();
  };
  if (SubscriptionState::of(bridge.subscription).poll(0, activate).has_more) next->activate();
  bridge.backlog = std::move(next);
}

void Bridges::receive(const BridgePtr& bridge) {
  mark_next_backlog(*bridge);
  bridge->subscription.async_receive(
      batch_messages_max, bound(bridge, [](Bridges& self, const BridgePtr& one, error_code error,
                                           std::vector<Event> events) {
        self.received(one, error, std::move(events));
      }));
}

void Bridges::received(const BridgePtr& bridge, error_code error, std::vector<Event> events) {
  bridge->position = bridge->subscription.position();
  bridge->log_problem.clear();
  if (bridge->is_resuming && !error && awaits_previous_owner(bridge, events)) return;
  for (Event& event : events) {
    if (auto* message = std::get_if<Message>(&event)) {
      bridge->received.push_back(std::move(*message));
    } else if (const auto* lost = std::get_if<Lost>(&event)) {
      missed(*bridge, lost->count, lost->cause);
    } else if (const auto* gap = std::get_if<Gap>(&event)) {
      missed(*bridge, gap->last >= gap->first ? gap->last - gap->first + 1 : 0, gap->cause);
    } else if (const auto* detached = std::get_if<Detached>(&event)) {
      error = detached->reason;
    }
  }
  bridge->may_have_lost_backlog = false;
  // A create has made the group durable. A new subscription reads its log, and so misses nothing.
  if (!error && bridge->subscription.mode() != GroupMode::durable &&
      durable::is_log_epoch(bridge->position.epoch)) {
    bridge->subscription.leave();
    bridge->joined = false;
  }
  if (error) {
    bridge->joined = false;
    bridge->problem = problem_of(error);
    if (!is_draining_ && log_.allow())
      log::warn("the bridge from {} to {} lost its subscription: {}", bridge->shown_group,
                bridge->name.queue.name, bridge->problem);
  }
  const bool has_skipped = !error && events.empty();
  if (bridge->received.empty() && bridge->lost == 0 && !has_skipped) return go_on(bridge);
  send(bridge);
}

// A loss of unknown size counts as one, except after the restart of a lone daemon: its root changes
// with every restart, and nobody else can have published. It can only have lost its own backlog.
void Bridges::missed(Bridge& bridge, std::uint64_t count, LossCause cause) {
  const bool is_restart = cause == LossCause::not_subscribed && !bridge.may_have_lost_backlog &&
                          SubscriptionState::of(bridge.subscription).resumed_alone;
  if (count != 0) return lose(bridge, count);
  if (is_restart) return;
  ++bridge.lost;
  ++counted_.lost;
  if (log_.allow())
    log::warn("the bridge from {} to {} may have lost messages; that counts as one",
              bridge.shown_group, bridge.name.queue.name);
}

void Bridges::lose(Bridge& bridge, std::uint64_t count) {
  bridge.lost += count;
  counted_.lost += count;
  if (log_.allow())
    log::warn("the bridge from {} to {} has lost {} messages", bridge.shown_group,
              bridge.name.queue.name, count);
}

void Bridges::go_on(const BridgePtr& bridge) {
  progress_.notify_all();
  if (bridge->joined)
    receive(bridge);
  else
    later(bridge, join_pause, &Bridges::join);
}

void Bridges::send(const BridgePtr& bridge) {
  queue::SendMulticasts action{bridge->name, bridge->shown_group, {}, bridge->lost};
  std::size_t bytes = 0;
  for (const Message& message : bridge->received) {
    if (bytes >= batch_bytes_max) break;
    bytes += content_bytes(message);
    action.multicasts.push_back(to_multicast(message));
    if (message.group != bridge->group)
      action.multicasts.back().shown_group = shown(message.group, cluster_);
  }
  bridge->sending = action.multicasts.size();
  bridge->sending_lost = bridge->lost;
  if (bridge->sending == bridge->received.size()) action.position = bridge->position;
  bridge->is_sending = true;
  if (forward_) return forward(bridge, std::move(action));
  ask(std::move(action), [weak = std::weak_ptr(bridge)](Bridges& self, queue::Outcome outcome) {
    const BridgePtr one = weak.lock();
    if (one && !one->over) self.sent(one, outcome);
  });
}

void Bridges::sent(const BridgePtr& bridge, const queue::Outcome& outcome) {
  bridge->is_sending = false;
  if (outcome.has_error()) {
    const queue::Error& error = outcome.error();
    const errc code = to_errc(error.code);
    if (code == errc::no_such_queue || code == errc::no_such_bridge) {
      log::info("the bridge from {} was removed: the queue {} was deleted", bridge->shown_group,
                bridge->name.queue.name);
      return end(bridge->name);
    }
    if (bridge->joined) bridge->problem = error.message;
    if (passes(error.code)) return later(bridge, send_pause, &Bridges::send);
    if (log_.allow())
      log::error("the queue {} rejected a message from {}: {}", bridge->name.queue.name,
                 bridge->shown_group, error.message);
    lose(*bridge, bridge->sending);
  } else {
    const BridgeCounts& counts = std::get<queue::Bridge>(*outcome).counts;
    count(counted_, bridge->counts, counts);
    if ((counts.refused > bridge->counts.refused || counts.late > bridge->counts.late) &&
        log_.allow())
      log::warn(
          "the bridge from {} to {} has so far skipped {} empty or oversized messages and {} late "
          "ones",
          bridge->shown_group, bridge->name.queue.name, counts.refused, counts.late);
    bridge->counts = counts;
    bridge->lost -= bridge->sending_lost;
    if (bridge->joined) bridge->problem.clear();
  }
  send_rest(bridge);
}

void Bridges::feed(queue::SendMulticasts action, const std::function<void(Fed)>& done) {
  const std::lock_guard lock(mutex_);
  const auto found = bridges_.find(action.bridge);
  if (service_ == nullptr || found == bridges_.end()) return done(Fed::later);
  if (!found->second->is_resuming) return done(Fed::enough);
  const StreamPosition position = action.position;
  ask(std::move(action), [weak = std::weak_ptr(found->second), position, done](
                             Bridges& self, const queue::Outcome& outcome) {
    const BridgePtr one = weak.lock();
    if (!one || one->over || outcome.has_error()) return done(Fed::later);
    const BridgeCounts& counts = std::get<queue::Bridge>(*outcome).counts;
    count(self.counted_, one->counts, counts);
    one->counts = counts;
    self.fed(one, position);
    done(one->is_resuming ? Fed::taken : Fed::enough);
  });
}

void Bridges::send_rest(const BridgePtr& bridge) {
  const auto first = bridge->received.begin();
  bridge->received.erase(first, first + static_cast<std::ptrdiff_t>(bridge->sending));
  if (!bridge->received.empty()) return send(bridge);
  go_on(bridge);
}

}  // namespace canopy::detail
