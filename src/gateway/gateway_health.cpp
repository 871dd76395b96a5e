#include "gateway/gateway_health.hpp"

#include <set>

#include <boost/json/parse.hpp>
#include <fmt/format.h>

#include "base/id.hpp"
#include "io/clock.hpp"
#include "io/log.hpp"
#include "storage/dispatch/definition_copies.hpp"
#include "storage/queue/api/arn.hpp"
#include "storage/queue/handlers/survey.hpp"
#include "storage/topic/handlers/delivery_check.hpp"

namespace canopy::node {
namespace {

constexpr std::chrono::minutes notable_message_age{30};
// Reading very many logs takes a while, so their results are reused.
constexpr std::uint64_t logs_read_anew_max = 1'000;
constexpr Duration reuse_per_log = std::chrono::milliseconds(10);

// The first few bridges or topics that have lost messages, by the name of the counter.
using AffectedNames = std::map<std::string, std::string>;

void add_affected(AffectedNames& affected, const char* counter, std::uint64_t count,
                  const std::string& name) {
  constexpr std::size_t bytes_max = 300;
  constexpr std::string_view others = " and others";
  if (count == 0) return;
  std::string& names = affected[counter];
  if (names.size() < bytes_max)
    names += (names.empty() ? "" : ", ") + name;
  else if (!names.ends_with(others))
    names += others;
}

// Collects the answers of one examination, which arrive on several threads. The last owner reports.
class Answers {
 public:
  explicit Answers(std::function<void(const Answers&)> report) : report_(std::move(report)) {}
  ~Answers() { report_(*this); }
  Answers(const Answers&) = delete;
  Answers& operator=(const Answers&) = delete;

  std::vector<std::string> bridges;
  std::vector<std::string> subscriptions;
  std::vector<std::string> dead_letter_queues;  // of subscriptions
  std::vector<std::string> redrives;            // of queues
  bool too_many_queues = false;
  bool too_many_subscriptions = false;
  std::vector<std::string> dead_letters;
  std::vector<std::string> old_messages;
  AffectedNames affected_bridges;
  AffectedNames affected_topics;
  std::optional<LogUsage> logs;

 private:
  const std::function<void(const Answers&)> report_;
};

void take_depths(const queue::Survey& survey, Answers& answers) {
  std::set<std::string> targets;
  for (const queue::QueueSummary& one : survey.queues) targets.insert(one.dead_letter_arn);
  for (const queue::QueueSummary& one : survey.queues) {
    const std::string arn = queue::arn_of(one.name);
    if (targets.contains(arn)) {
      if (one.visible != 0)
        answers.dead_letters.push_back(fmt::format("{} holds {} dead letter(s)", arn, one.visible));
    } else if (std::chrono::milliseconds(one.oldest_age_ms) > notable_message_age) {
      answers.old_messages.push_back(fmt::format("a message has been in {} for over {} minutes",
                                                 arn, notable_message_age.count()));
    }
  }
}

// A queue is known to be missing only if the survey lists all of them.
void take_survey(const queue::Outcome& outcome, Answers& answers) {
  if (!outcome) return;
  const queue::Survey survey = queue::decode_survey(get<queue::ExtensionResult>(*outcome));
  take_depths(survey, answers);
  answers.too_many_queues = !survey.complete;
  if (!survey.complete) return;
  std::set<std::string> arns;
  for (const queue::QueueSummary& one : survey.queues) arns.insert(queue::arn_of(one.name));
  for (const queue::QueueSummary& one : survey.queues)
    if (!one.dead_letter_arn.empty() && !arns.contains(one.dead_letter_arn))
      answers.redrives.push_back(fmt::format("the dead-letter queue {} of {} does not exist",
                                             one.dead_letter_arn, queue::arn_of(one.name)));
}

// A partition may answer with an error, which has neither list.
void take_deliveries(const queue::Outcome& outcome, Answers& answers) {
  if (!outcome) return;
  for (const Buffer& body : get<queue::ExtensionResult>(*outcome).bodies) {
    boost::system::error_code error;
    const boost::json::value response = boost::json::parse(body.view(), error);
    const auto take = [&](std::string_view pointer, std::vector<std::string>& texts) {
      const boost::json::value* list = response.find_pointer(pointer, error);
      if (list == nullptr || !list->is_array()) return;
      for (const boost::json::value& text : list->get_array())
        if (text.is_string()) texts.emplace_back(text.get_string());
    };
    take("/Subscriptions", answers.subscriptions);
    take("/DeadLetterQueues", answers.dead_letter_queues);
    if (const auto* complete = response.find_pointer("/Complete", error))
      answers.too_many_subscriptions |= *complete == false;
  }
}

void take_bridges(const std::vector<BridgeInfo>& bridges, Answers& answers) {
  for (const BridgeInfo& bridge : bridges) {
    const std::string name =
        bridge.direction == BridgeDirection::to_group
            ? fmt::format("'{}' to the group '{}'", bridge.queue, bridge.group.name)
            : fmt::format("'{}' to '{}'", bridge.group.name, bridge.queue);
    add_affected(answers.affected_bridges, "bridge.lost", bridge.counts.lost, name);
    add_affected(answers.affected_bridges, "bridge.late", bridge.counts.late, name);
    if (!bridge.problem.empty())
      answers.bridges.push_back(
          fmt::format("the bridge from {} does not work: {}", name, bridge.problem));
  }
}

void take_logs(const LogUsage& usage, ConsumerCheck& consumers, GatewayFacts& facts) {
  const std::vector<std::string>& overtaken = facts.overtaken_consumers;
  const std::size_t before = overtaken.size();
  consumers.update(usage, facts);
  if (overtaken.size() > before)
    log::warn("{}. `canopy doctor` reports {} such consumer(s)", overtaken.front(),
              overtaken.size());
}

bool has_all_partitions(const GatewayFacts& facts) {
  return std::ranges::all_of(facts.pools, [](const PoolFacts& pool) { return pool.troubled == 0; });
}

}  // namespace

void GatewayHealth::close() {
  agreement_->stop();
  const std::lock_guard lock(mutex_);
  closed_ = true;
  final_counters_ = sources_.counters();
}

std::vector<Counter> GatewayHealth::counters() {
  const std::lock_guard lock(mutex_);
  return closed_ ? final_counters_ : sources_.counters();
}

StoragePlace GatewayHealth::place() const {
  const auto digest = [](const std::string& text) {
    return Id::hash_of("storage place " + text).to_hex().substr(0, 8);
  };
  if (const routing::DefinitionCopies* copies = sources_.queues.definition_copies())
    return {sources_.name, StoragePlace::Kind::database, digest(copies->cluster_uuid()),
            sources_.settings};
  if (sources_.queues.is_clustered())
    return {sources_.name, StoragePlace::Kind::ring, "ring", sources_.settings};
  return {sources_.name, StoragePlace::Kind::local, {}};
}

void GatewayHealth::tick() {
  const std::lock_guard lock(mutex_);
  if (!closed_ && !sources_.is_separate && !sources_.queues.awaits_database())
    agreement_->tick(place(), net::mono_now());
}

GatewayFacts GatewayHealth::facts() {
  const std::lock_guard lock(mutex_);
  if (closed_) return {};
  GatewayFacts all = sources_.queues.facts();
  all.place = place();
  all.other_places = agreement_->others(net::mono_now());
  all.partners = agreement_->partners();
  const std::lock_guard reading(examined_->mutex);
  all.bridges = examined_->facts.bridges;
  all.subscriptions = examined_->facts.subscriptions;
  all.dead_letter_queues = examined_->facts.dead_letter_queues;
  all.too_many_queues = examined_->facts.too_many_queues;
  all.too_many_subscriptions = examined_->facts.too_many_subscriptions;
  all.dead_letters = examined_->facts.dead_letters;
  all.old_messages = examined_->facts.old_messages;
  all.lagging_consumers = examined_->facts.lagging_consumers;
  all.overtaken_consumers = examined_->facts.overtaken_consumers;
  all.affected = examined_->facts.affected;
  return all;
}

void GatewayHealth::examine(std::function<void()> done) {
  const std::lock_guard lock(mutex_);
  if (closed_ || sources_.queues.awaits_database() || examined_->running.exchange(true))
    return done();
  const auto answers =
      std::make_shared<Answers>([examined = examined_, done = std::move(done)](const Answers& all) {
        const std::lock_guard writing(examined->mutex);
        GatewayFacts& found = examined->facts;
        found.bridges = all.bridges;
        found.too_many_queues = all.too_many_queues;
        found.subscriptions = all.subscriptions;
        found.dead_letter_queues = all.redrives;
        for (const std::string& text : all.dead_letter_queues)
          found.dead_letter_queues.push_back(text);
        found.too_many_subscriptions = all.too_many_subscriptions;
        found.dead_letters = all.dead_letters;
        found.old_messages = all.old_messages;
        found.affected = all.affected_bridges;
        found.affected.insert(all.affected_topics.begin(), all.affected_topics.end());
        if (all.logs) take_logs(*all.logs, examined->consumers, found);
        if (all.logs && all.logs->log_count > logs_read_anew_max)
          examined->logs_due =
              net::mono_now() + reuse_per_log * static_cast<std::int64_t>(all.logs->log_count);
        examined->running = false;
        done();
      });
  const auto ask = [&](const queue::ExtensionCall& request, auto take) {
    sources_.queues.call(queue::Caller::local_root(sources_.account), request,
                         gateway::make_call([owner = answers, take](const auto& outcome) mutable {
                           take(outcome, *std::exchange(owner, nullptr));
                         }));
  };
  // A survey leaves out the partitions that are away.
  if (has_all_partitions(sources_.queues.facts())) {
    queue::ExtensionCall survey;
    survey.extension = queue::survey_extension;
    ask(survey, take_survey);
  }
  ask(topic::internal_call(topic::delivery_check_action, {}), take_deliveries);
  if (net::mono_now() >= examined_->logs_due.load())
    sources_.measure_logs([answers](LogUsage usage) { answers->logs = std::move(usage); });
  sources_.measure_topics([answers](const topic::TrafficReport& report) {
    for (const topic::TopicTraffic& one : report.topics)
      add_affected(answers->affected_topics, "topic.dropped", one[topic::Count::dropped],
                   one.name.arn());
  });
  sources_.bridges()->list(
      [answers](boost::system::error_code /*error*/, const std::vector<BridgeInfo>& bridges) {
        take_bridges(bridges, *answers);
      });
}

}  // namespace canopy::node
