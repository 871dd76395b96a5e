#include "sim/failures/failure_run.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "overlay/scribe/common/housekeeping.hpp"
#include "sim/cluster/peer_cluster.hpp"
#include "sim/cluster/virtual_subscriber.hpp"
#include "sim/failures/promise.hpp"

namespace canopy::sim::failures {
namespace {

using namespace std::chrono_literals;

constexpr const char* stream_name = "news.today";
constexpr const char* stream_pattern = "news.>";
constexpr Duration stream_lead = 4s;  // long enough for a direct path or a route
constexpr Duration stream_tail = 6s;
constexpr Duration absence_for_good = 12s;  // how long the stream goes on after such an event
constexpr Duration settling_time = 50s;     // a report may take the retention time

// A peer whose id differs from the key in a later byte is closer to it. Traces and boot marks tell
// peers apart by the first eight.
Id near(const Id& key, unsigned digit) { return key.with_digit(digit, 8, key.digit(digit, 8) ^ 1); }

class FailureRun {
 public:
  FailureRun(const Combination& combination, std::uint64_t seed, std::ostream* trace)
      : case_(combination), random_(seed), cluster_(config_of(seed)) {
    if (trace) cluster_.simulation().trace().write_to(*trace);
  }

  Outcome run() {
    form_ring();
    if (!case_.begins_in_outage()) start_stream();
    cluster_.run_for(stream_lead + random_.jittered(500ms, 0.9));
    event_at_ = cluster_.now();
    // The newest message must be one that the event concerns.
    if (is(Subscriber::last)) stream_ends_at_ = event_at_ + 1500ms;
    if (case_.begins_in_outage())
      cluster_.after(random_.jittered(2s, 0.95), [this] { start_stream(); });
    if (case_.ends_in_outage())
      stream_ends_at_ = event_at_ + std::min<Duration>(case_.length * 3 / 4, 10s);
    act();
    cluster_.run_for(stream_tail);
    stream_ends_at_ = std::min(stream_ends_at_, cluster_.now());
    cluster_.run_for(settling_time);
    is(Subscriber::last) ? judge_last() : judge_stream();
    judge_publishers();
    for (const std::string& finding : check_promise(case_, outcome_))
      outcome_.findings.push_back(finding);
    return outcome_;
  }

 private:
  static SimulationConfig config_of(std::uint64_t seed) {
    SimulationConfig config;
    config.seed = seed;
    return config;
  }

  bool is(Subscriber kind) const { return case_.subscriber == kind; }
  bool shares_work() const { return case_.shares_work(); }
  bool has_variant(Target target) const { return case_.variant && case_.target == target; }

  // --- The ring and its clients ---

  NodeIndex add_peer(std::optional<Id> id = {}, bool gateway = false) {
    const NodeIndex node = cluster_.add_peer(
        {.place = {random_.unit() * 5, random_.unit() * 5}, .gateway = gateway, .id = id});
    await([&] { return cluster_.serves(node); });
    cluster_.run_for(100ms);
    return node;
  }

  void await(const std::function<bool()>& holds) {
    for (const MonoTime end = cluster_.now() + 1min; !holds(); cluster_.run_for(10ms)) {
      if (cluster_.now() > end) return outcome_.findings.push_back("a step did not complete");
    }
  }

  Id tree_id() const {
    if (!is(Subscriber::pattern)) return PeerCluster::id_of(stream_name);
    return scribe::group_id(scribe::filter_group(PeerCluster::full_name(stream_pattern)), Id::bits);
  }

  // A new root takes the previous one as its child, which then forwards to the subscribers.
  void form_ring() {
    const auto root_if = [this](Target target) {
      const bool is_root = has_variant(target) && case_.event != Event::rolling_restart;
      return is_root ? std::optional(near(tree_id(), 5)) : std::nullopt;
    };
    spare_ = add_peer({}, true);
    // It keeps the other peers from being the table's root by chance.
    const NodeIndex table_root = add_peer(near(scribe::table_group_id(), 4));
    bystander_ = has_variant(Target::bystander) ? table_root : add_peer();
    publishers_ = {add_peer(root_if(Target::publisher))};
    if (case_.publishers == 2) publishers_.push_back(add_peer());
    home_ = add_peer(root_if(Target::subscriber));
    other_ = add_peer();
    root_ = forwarder_ = add_peer(near(tree_id(), 4));
    cluster_.run_for(1s);
    if (is(Subscriber::ordered) || is(Subscriber::durable)) {
      cluster_.create(spare_, stream_name,
                      {is(Subscriber::ordered) ? GroupMode::ordered : GroupMode::durable});
    }
    subscribe();
    if (case_.target == Target::forwarder) root_ = add_peer(near(tree_id(), 5));
    cluster_.run_for(2s);
  }

  void subscribe() {
    const SubscriberSetup setup{
        .queue_group = is(Subscriber::queue) ? "workers" : "",
        .requests = is(Subscriber::responder) ? 1024U : 0U,
        .resumes = !is(Subscriber::responder) && !is(Subscriber::nats) && !is(Subscriber::last),
        .native = !is(Subscriber::nats) && !is(Subscriber::last)};
    const auto join = [this](NodeIndex node, const SubscriberSetup& options) {
      const char* name = is(Subscriber::pattern) ? stream_pattern : stream_name;
      VirtualSubscriber* subscriber = &cluster_.subscribe(node, name, options);
      await([=] { return subscriber->is_reading(); });
      return subscriber;
    };
    const bool is_alone =
        has_variant(Target::root) || (has_variant(Target::subscriber) && !shares_work());
    if (!is_alone || case_.event == Event::rolling_restart) {
      SubscriberSetup other = setup;
      other.native ^= case_.variant &&
                      (case_.target == Target::other_subscriber ||
                       case_.target == Target::forwarder || case_.event == Event::rolling_restart);
      other_subscriber_ = join(other_, other);
    }
    subscriber_ = join(home_, setup);
    keep_subscribed();
  }

  void keep_subscribed() {
    const NodeIndex node = is(Subscriber::bridge) ? spare_ : home_;
    if (subscriber_->can_resume() && cluster_.serves(node)) subscriber_->resume(node);
    if (other_subscriber_ && other_subscriber_->can_resume() && cluster_.serves(other_))
      other_subscriber_->resume(other_);
    cluster_.after(250ms, [this] { keep_subscribed(); });
  }

  void start_stream() {
    for (const NodeIndex publisher : publishers_) publish(publisher);
  }

  void publish(NodeIndex node) {
    if (cluster_.now() >= stream_ends_at_) return;
    if (cluster_.serves(node)) {
      cluster_.send(node, {stream_name},
                    {.kind = is(Subscriber::responder) ? SendKind::request : SendKind::publish});
    }
    cluster_.after(random_.jittered(case_.busy ? 25ms : 700ms, 0.2),
                   [this, node] { publish(node); });
  }

  // --- The event ---

  NodeIndex target() const {
    return std::array{publishers_[0], home_, root_, forwarder_, other_, bystander_}.at(
        static_cast<std::size_t>(case_.target));
  }

  void act() {
    if (case_.event == Event::new_root) return static_cast<void>(add_peer(near(tree_id(), 6)));
    if (case_.event != Event::rolling_restart) return hit(target());
    for (NodeIndex node = 0; node < cluster_.size(); ++node) {
      const bool has_client = node == home_ || std::ranges::count(publishers_, node) != 0;
      if (node == spare_ || (has_client && case_.target == Target::root)) continue;
      hit(node);
      cluster_.run_for(1s);
    }
  }

  // The first publisher and the subscriber are not both among them.
  std::vector<NodeIndex> hit_two_more() {
    const NodeIndex spared = case_.target == Target::subscriber ? publishers_[0] : home_;
    while (hit_.size() < 3) {
      const auto node = static_cast<NodeIndex>(random_.below(cluster_.size()));
      if (node != spare_ && node != spared) hit_.insert(node);
    }
    return {hit_.begin(), hit_.end()};
  }

  void hit(NodeIndex node) {
    hit_.insert(node);
    const bool returns = case_.length != Duration::zero();
    const Duration length = returns ? case_.length : 1h;
    if (case_.event == Event::pause) {
      cluster_.pause(node, length);
    } else if (case_.event == Event::stall) {
      cluster_.stall({node}, length);
    } else if (case_.event == Event::split) {
      cluster_.cut(hit_two_more(), length);
    } else if (case_.event == Event::blackout) {
      cluster_.cut_all(length);
    } else if (case_.is_outage()) {
      cluster_.cut({node}, length);
    } else {
      case_.event == Event::kill ? cluster_.kill_and_reset(node) : cluster_.stop(node);
      await([&] { return cluster_.simulation().stopped(node); });
    }
    cluster_.run_for(returns ? length : absence_for_good);
    if (returns) returned_at_ = cluster_.now();
    if (!returns || !cluster_.simulation().stopped(node)) return;
    cluster_.restart(node);
    await([&] { return cluster_.serves(node); });
  }

  // --- The outcome ---

  bool is_out_of_reach(NodeIndex node) const {
    return case_.length == Duration::zero() && hit_.contains(node) && case_.is_outage();
  }

  // A client whose peer has gone knows that from its connection, and is owed nothing more.
  bool is_listening(const VirtualSubscriber* one) const {
    return one && one->is_reading() && !is_out_of_reach(one->record().node);
  }

  // failures.md: nobody can report what a side acknowledged that never returns.
  bool is_owed(const SentRecord& sent) const {
    return sent.acknowledged() && !(is_out_of_reach(sent.node) && sent.completed_at >= event_at_);
  }

  void judge_stream() {
    const std::vector<SentRecord>& sent = cluster_.history().sent;
    std::vector<const VirtualSubscriber*> readers{subscriber_};
    if (shares_work() && other_subscriber_) readers.push_back(other_subscriber_);
    if (std::ranges::none_of(readers, [this](auto* one) { return is_listening(one); })) return;
    std::vector<unsigned> copies(sent.size());
    for (const VirtualSubscriber* reader : readers) {
      if (is_listening(reader)) outcome_.reports += reader->record().losses.size();
      std::map<NodeIndex, std::size_t> latest;
      for (const ReceivedRecord& got : reader->record().received) {
        const SentRecord& message = sent[got.number];
        if (copies[got.number]++ != 0) continue;
        outcome_.longest_delay = std::max(outcome_.longest_delay, got.at - message.sent_at);
        outcome_.catch_up_time =
            std::max(outcome_.catch_up_time, got.at - std::max(message.sent_at, returned_at_));
        std::size_t& newest = latest[message.node];
        outcome_.reordered += got.number < newest && !shares_work() ? 1 : 0;
        newest = std::max(newest, got.number);
      }
    }
    for (std::size_t number = 0; number < sent.size(); ++number) {
      outcome_.repeated += copies[number] > 1 ? 1 : 0;
      if (!is_owed(sent[number])) continue;
      ++outcome_.acknowledged;
      outcome_.lost += copies[number] == 0 ? 1 : 0;
    }
    // The general checker does not know that some peers stay out of reach.
    if (is_out_of_reach(target())) return;
    DeliveryTally tally;
    for (const std::string& finding : check_guarantees(cluster_.history(), tally))
      outcome_.findings.push_back(finding);
  }

  // Of two publishers, either one's newest message may be the last.
  void judge_last() {
    const std::vector<SentRecord>& sent = cluster_.history().sent;
    std::map<NodeIndex, std::size_t> newest;
    for (const VirtualSubscriber* one : {subscriber_, other_subscriber_}) {
      if (!is_listening(one)) continue;
      for (const ReceivedRecord& got : one->record().received)
        newest[sent[got.number].node] = std::max(newest[sent[got.number].node], got.number);
    }
    if (newest.empty()) return;
    const MonoTime asked_at = cluster_.now();
    const SubscriberRecord& record =
        cluster_.subscribe(spare_, stream_name, {.last = true}).record();
    cluster_.run_for(10s);
    outcome_.acknowledged = 1;
    outcome_.lost = 1;
    if (record.received.empty()) return;
    const ReceivedRecord& last = record.received.front();
    outcome_.lost = last.number < newest[sent[last.number].node] ? 1 : 0;
    outcome_.catch_up_time = outcome_.longest_delay = last.at - asked_at;
  }

  void judge_publishers() {
    std::set<NodeIndex> have_succeeded;
    for (const SentRecord& sent : cluster_.history().sent) {
      if (sent.acknowledged()) {
        have_succeeded.insert(sent.node);
      } else if (sent.error != errc::no_such_group || have_succeeded.contains(sent.node)) {
        ++outcome_.failed_anywhere;
      }
    }
    if (!is_listening(subscriber_) || hit_.contains(home_)) return;
    for (const SentRecord& sent : cluster_.history().sent)
      outcome_.failed += !hit_.contains(sent.node) && !sent.acknowledged() ? 1 : 0;
  }

  const Combination case_;
  Random random_;
  PeerCluster cluster_;
  NodeIndex spare_ = 0;  // the seed and the gateway, which no event hits
  NodeIndex home_ = 0;   // the subscriber's
  NodeIndex other_ = 0;
  NodeIndex root_ = 0;
  NodeIndex forwarder_ = 0;
  NodeIndex bystander_ = 0;
  std::vector<NodeIndex> publishers_;
  std::set<NodeIndex> hit_;
  VirtualSubscriber* subscriber_ = nullptr;
  VirtualSubscriber* other_subscriber_ = nullptr;
  MonoTime event_at_ = never;
  MonoTime returned_at_ = {};
  MonoTime stream_ends_at_ = never;
  Outcome outcome_;
};

}  // namespace

Outcome run(const Combination& combination, std::uint64_t seed, std::ostream* trace) {
  return FailureRun(combination, seed, trace).run();
}

}  // namespace canopy::sim::failures
