// The part of Bridges that joins a group, also after it has been deleted and created again.
//
// A deleted group cannot be joined, and nothing announces its return. So a direct subscription to
// the name stands in, and keeps what is published before the next attempt to join.
#include "base/error_cause.hpp"
#include "base/text_reader.hpp"
#include "gateway/bridges/bridge.hpp"
#include "node/bridge_announcement.hpp"
#include "overlay/wire/cursor.hpp"

namespace canopy::detail {

using boost::system::error_code;

namespace {

// What a bridge keeps while its queue is busy.
constexpr std::size_t waiting_messages_max = 65'536;
constexpr std::size_t waiting_bytes_max = std::size_t{16} << 20;

constexpr std::chrono::milliseconds join_pause{500};
constexpr std::chrono::milliseconds activation_pause{25};
constexpr std::chrono::milliseconds stand_in_overlap{250};

// Why a bridge is no member, in BridgeInfo's words.
std::string problem_of(const error_code& error) {
  if (error != errc::denied) return error ? error.message() : "";
  return "access denied: a restricted group needs an authorised token in --bridge-token-file, and "
         "a client needs an API token with the right `watch`";
}

// Returns a test of whether a message is older than all of its publisher's among these events.
auto precedes(const std::vector<Event>& events) {
  std::map<std::pair<Key, std::uint64_t>, std::uint64_t> firsts;
  for (const Event& event : events) {
    if (const auto* one = std::get_if<Message>(&event))
      firsts.try_emplace({one->id.publisher, one->id.incarnation}, one->id.sequence);
  }
  return [firsts = std::move(firsts)](const Message& message) {
    const auto first = firsts.find({message.id.publisher, message.id.incarnation});
    return first == firsts.end() || message.id.sequence < first->second;
  };
}

}  // namespace

std::string Bridges::token_of(const Bridge& bridge) const {
  const std::string token = host_->token_of(bridge.group);
  return bridge.verbatim_token ? token : std::string(trim_blanks(token));
}

JoinOptions Bridges::join_options(const Bridge& bridge) const {
  JoinOptions options;
  options.queue_messages_max = waiting_messages_max;
  options.queue_bytes_max = waiting_bytes_max;
  options.flow = FlowPolicy::automatic;
  options.accept_anycast = false;  // an anycast is for one member that takes it
  options.token = token_of(bridge);
  options.name = bridge.subscriber_name();
  options.filter = bridge.filter;
  return options;
}

void Bridges::join(const BridgePtr& bridge) {
  if (is_closed_ || bridge->stage >= Bridge::Stage::flushing) return;
  JoinOptions options = join_options(*bridge);
  if (bridge->start == Bridge::Start::log_start) options.from = bridge->start_in_log();
  options.cursor.emplace();
  if (bridge->start == Bridge::Start::resume && bridge->has_position()) {
    options.resume_after = bridge->position;
    if (!bridge->reads_log()) options.cursor = bridge->cursor;
  }
  if (bridge->start == Bridge::Start::now && bridge->deleted_at != WallTime{}) {
    // The publishers still have what a new group without a log has got since then.
    wire::Cursor since;
    since.note(
        {.stream = wire::CursorMark::begins, .time = bridge->deleted_at, .is_current = true});
    options.cursor = since.encode();
    options.resume_after.emplace();
  }
  bridge->before_join = bridge->queued();
  node_.join(relative_name(bridge->group, cluster_), options,
             bound(bridge, [](Bridges& self, const BridgePtr& one, error_code error,
                              Subscription subscription) {
               if (one->is_joined() || one->stage >= Bridge::Stage::flushing) return;
               error ? self.join_failed(one, error) : self.joined(one, std::move(subscription));
             }));
}

// Also for a subscription that has ended.
void Bridges::join_failed(const BridgePtr& bridge, error_code error) {
  if (error == errc::denied) {
    const std::string token = host_->token_of(bridge->group);
    bridge->verbatim_token = !bridge->verbatim_token && token != trim_blanks(token);
    if (bridge->verbatim_token) return join(bridge);
  }
  if (error == errc::denied || error == errc::unsupported) {
    bridge->stand_in = {};
    bridge->start = Bridge::Start::resume;
  }
  bridge->on(error == errc::shutting_down ? Bridge::JoinEvent::node_has_gone
                                          : Bridge::JoinEvent::failed);
  bridge->problem = problem_of(error);
  if (bridge->position == StreamPosition{}) {
    bridge->position = Bridge::never_joined;
    if (error != errc::unsupported && error != errc::no_such_group)
      bridge->cursor = std::to_string(bridge->added_at.time_since_epoch().count());
    bridge->has_news = true;
    advance(bridge);
  }
  if (error_cause(error) == ErrorCause::deleted) note_deletion(bridge);
  answer_additions(*bridge);
  if (error == errc::not_active)
    return later(bridge, bridge->join_timer, activation_pause, &Bridges::join);
  if (error_cause(error) == ErrorCause::deleted && durable::is_log_epoch(bridge->position.epoch)) {
    // A stand-in would make publishes succeed, and their publishers would take them for stored.
    bridge->start = Bridge::Start::now;
    bridge->deleted_at = net::wall_now() - join_pause;
  } else if (error_cause(error) == ErrorCause::deleted && bridge->filter.empty()) {
    if (!bridge->stand_in) return join_stand_in(bridge);
    bridge->problem = "the group is deleted, so the bridge takes what is published to its name";
    bridge->start = Bridge::Start::now;
    // No later group can have these.
    take(*bridge, SubscriptionReader::of(bridge->stand_in)
                      .poll(bridge->received.empty() ? bridge->before_join : 0, {})
                      .events);
    advance(bridge);
  }
  bridge->pause.reset();
  if (bridge->membership == Bridge::Membership::retrying)
    later(bridge, bridge->join_timer, join_pause, &Bridges::join);
}

// Only a log makes its deletion wait for a bridge that is away.
void Bridges::note_deletion(const BridgePtr& bridge) {
  if (!bridge->has_position() || durable::is_log_epoch(bridge->position.epoch) ||
      bridge->cursor == Bridge::group_deleted)
    return;
  if (!bridge->subscription) missed(*bridge, 0, LossCause::unknown);
  bridge->cursor = Bridge::group_deleted;
  bridge->has_news = true;
  advance(bridge);
}

void Bridges::joined(const BridgePtr& bridge, Subscription subscription) {
  using enum Bridge::Start;
  if (subscription.mode() == GroupMode::durable) {
    node_.run(node::BridgeAnnouncement{}, Completion<>([](error_code) {}));
    const bool predates_log = bridge->start == resume && bridge->position != StreamPosition{} &&
                              !durable::is_log_epoch(bridge->position.epoch);
    if (bridge->start == now || predates_log) {
      bridge->start = log_start;
      return join(bridge);
    }
  } else if (bridge->start == resume && durable::is_log_epoch(bridge->position.epoch)) {
    // The log was deleted while the bridge was away. This subscription would keep its position.
    take_stand_in(*bridge);
    bridge->stand_in = std::move(subscription);
    bridge->start = now;
    return join(bridge);
  }
  // It cannot know what the former group got between its previous run and the deletion.
  if (bridge->start != resume && !bridge->subscription && bridge->has_position() &&
      bridge->cursor != Bridge::group_deleted &&
      !(bridge->stand_in && SubscriptionReader::of(bridge->stand_in).options().resume_after))
    missed(*bridge, 0, LossCause::unknown);
  bridge->deleted_at = {};
  bridge->subscription = std::move(subscription);
  SubscriptionReader& reader = SubscriptionReader::of(bridge->subscription);
  reader.feeds_bridge = true;
  reader.returns = waiting_ != nullptr;
  reader.keep_cursor();
  bridge->on(Bridge::JoinEvent::succeeded);
  bridge->problem.clear();
  bridge->joined_first = bridge->pause && !bridge->pause->has_leaked();
  bridge->pause.reset();
  // The starting position is stored, so that a restart before the first message resumes too.
  if (std::exchange(bridge->start, resume) != resume || !bridge->has_position()) {
    bridge->position = bridge->subscription.position();
    bridge->cursor = bridge->reads_log() ? "" : reader.cursor();
    bridge->log_end = 0;
    bridge->has_news = true;
  }
  if (bridge->reads_log() && bridge->cursor.empty()) {
    bridge->cursor = new_consumer(*bridge);
    bridge->stored_position = {};  // the name must be stored before the log learns it
    bridge->has_news = true;
  }
  commit(bridge);
  answer_additions(*bridge);
  if (bridge->stand_in) later(bridge, bridge->join_timer, stand_in_overlap, &Bridges::end_stand_in);
  advance(bridge);
}

void Bridges::answer_additions(Bridge& bridge) const {
  for (const auto& operation : std::exchange(bridge.additions, {}))
    operation->complete({}, info(bridge));
}

// If the group is still deleted at the join that follows, the stand-in has missed nothing.
void Bridges::join_stand_in(const BridgePtr& bridge) {
  JoinOptions options = join_options(*bridge);
  options.direct = true;
  node_.join(relative_name(bridge->group, cluster_), options,
             bound(bridge, [](Bridges& self, const BridgePtr& one, error_code error,
                              Subscription subscription) {
               if (one->stage >= Bridge::Stage::flushing) return;
               if (error) return self.later(one, one->join_timer, join_pause, &Bridges::join);
               one->stand_in = std::move(subscription);
               self.join(one);
             }));
}

void Bridges::take_stand_in(Bridge& bridge) {
  if (!bridge.stand_in) return;
  bridge.stand_in.drain();
  take(bridge, SubscriptionReader::of(bridge.stand_in).poll(SIZE_MAX, {}).events);
  bridge.stand_in = {};
  for (const Message& message : bridge.received) bridge.from_stand_in.insert(message.id);
}

void Bridges::end_stand_in(const BridgePtr& bridge) {
  const auto earlier = std::ssize(bridge->received);
  take_stand_in(*bridge);
  if (bridge->is_joined() && bridge->reads_log()) {
    // The log has the right order, so the stand-in supplies only what came before it.
    auto events = SubscriptionReader::of(bridge->subscription).poll(SIZE_MAX, {}).events;
    const auto first = bridge->received.begin() + earlier;
    const auto logged = std::stable_partition(first, bridge->received.end(), precedes(events));
    std::for_each(logged, bridge->received.end(),
                  [&](const Message& message) { bridge->from_stand_in.erase(message.id); });
    bridge->received.erase(logged, bridge->received.end());
    bridge->position = bridge->subscription.position();
    received(bridge, std::move(events));
  }
  advance(bridge);
}

}  // namespace canopy::detail
