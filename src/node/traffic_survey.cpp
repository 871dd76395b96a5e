#include "node/traffic_survey.hpp"

#include <algorithm>

#include <canopy/pattern.hpp>

#include "node/census_lists.hpp"

namespace canopy::node {
namespace {

constexpr std::size_t concurrent_surveys_max = 8;
constexpr std::size_t meters_max = 16;          // for the surveys of all peers
constexpr std::size_t survey_samples = 32'768;  // of all peers together
constexpr std::size_t peer_samples_min = 16;
constexpr std::size_t peer_samples_max = 1024;
constexpr std::size_t candidates_max = 2 * TrafficOptions::names_max + 32;
constexpr std::size_t peer_slow_max = 32;
constexpr std::size_t listed_slow_max = 100;
// It outlasts two rounds that wait for a silent peer.
constexpr auto counting_reserve = std::chrono::seconds(10);
constexpr auto counting_time_max = std::chrono::seconds(70);

void set_name(auto& to, const auto& from) {
  to.set_name(from.name);
  to.set_creator(from.creator);
}

void for_each_report(const calls::Census& census, const auto& visit) {
  for (const auto& [id, entry] : census.entries)
    if (entry.answer.error() == 0) visit(entry.peer.name, entry.answer.listing().traffic());
}

std::vector<GroupName> candidates_in(const calls::Census& census, const TrafficOptions& options) {
  boost::unordered_flat_map<std::uint64_t, std::pair<double, const durable::TrafficReport::Name*>>
      sums;
  for_each_report(census, [&](const auto& /*peer*/, const durable::TrafficReport& report) {
    for (const auto& sampled : report.names()) {
      auto& sum = sums[interest::hash_name(sampled.creator(), sampled.name())];
      sum = {sum.first + std::max(0.0F, sampled.messages()), &sampled};
    }
  });
  std::vector<std::pair<double, const durable::TrafficReport::Name*>> ranked;
  ranked.reserve(sums.size());
  for (const auto& [hash, sum] : sums) ranked.push_back(sum);
  std::sort(ranked.rbegin(), ranked.rend());
  std::vector<GroupName> candidates;
  for (const auto& [sum, sampled] : ranked) {
    if (candidates.size() == 2 * options.names + 32) break;
    GroupName name{sampled->name(), sampled->creator()};
    if (options.is_visible(name)) candidates.push_back(std::move(name));
  }
  return candidates;
}

void add_totals_and_slow(const calls::Census& census, const TrafficOptions& options,
                         Traffic& traffic) {
  for_each_report(census, [&](const std::string& peer, const durable::TrafficReport& report) {
    ++traffic.peers;
    traffic.messages_per_s += report.messages();
    traffic.bytes_per_s += report.bytes();
    for (const auto& slow : report.slow()) {
      GroupName name{slow.name(), slow.creator()};
      const auto state = static_cast<peer::SlowState>(
          std::min(slow.state(), static_cast<std::uint32_t>(peer::SlowState::losing)));
      if (options.is_visible(name))
        traffic.slow.push_back({std::move(name), peer, slow.subscriber(), state, slow.lost()});
    }
  });
  std::sort(traffic.slow.begin(), traffic.slow.end(), [](const auto& one, const auto& other) {
    return std::tie(other.state, other.lost, one.name, one.peer) <
           std::tie(one.state, one.lost, other.name, other.peer);
  });
  if (traffic.slow.size() > listed_slow_max) traffic.slow.resize(listed_slow_max);
}

Traffic::Name sum_of(const calls::Census& census, const GroupName& name, int index) {
  Traffic::Name sum{name};
  std::vector<std::pair<float, std::string>> publishers;
  for_each_report(census, [&](const std::string& peer, const durable::TrafficReport& report) {
    if (index >= report.names_size()) return;
    const durable::TrafficReport::Name& counted = report.names(index);
    if (counted.subscribed()) sum.subscribers.push_back(peer);
    if (!(counted.messages() > 0)) return;
    sum.messages_per_s += counted.messages();
    sum.bytes_per_s += counted.bytes();
    publishers.emplace_back(-counted.messages(), peer);
  });
  std::sort(publishers.begin(), publishers.end());
  for (auto& [rate, peer] : publishers) sum.publishers.push_back(std::move(peer));
  std::sort(sum.subscribers.begin(), sum.subscribers.end());
  return sum;
}

bool matches_any(const durable::TrafficRequest& request, const std::string& name,
                 const std::string& creator) {
  return request.patterns().empty() ||
         std::ranges::any_of(request.patterns(), [&](const auto& pattern) {
           return pattern.creator() == creator && pattern_error(pattern.name()).empty() &&
                  pattern_matches(pattern.name(), name);
         });
}

void report_slow(const peer::TrafficMeter::Window& window, const durable::TrafficRequest& request,
                 durable::TrafficReport& report) {
  using peer::SlowState;
  for (const SlowState state :
       {SlowState::losing, SlowState::lagging, SlowState::limiting, SlowState::behind}) {
    for (const auto& [subscriber, slow] : window.slow) {
      const auto& [name, creator, own_name] = subscriber;
      if (slow.state != state || std::cmp_equal(report.slow_size(), peer_slow_max) ||
          !matches_any(request, name, creator))
        continue;
      durable::TrafficReport::Slow& added = *report.add_slow();
      added.set_name(name);
      added.set_creator(creator);
      added.set_subscriber(own_name);
      added.set_state(static_cast<std::uint32_t>(state));
      added.set_lost(slow.lost);
    }
  }
}

}  // namespace

struct TrafficSurvey::Run {
  TrafficOptions options;
  std::shared_ptr<Operation<Traffic>> done;
  std::uint64_t number = 0;                // random
  std::vector<PeerDescriptor> peers = {};  // that have answered so far
  Traffic traffic = {};

  void note_answers(const calls::Census& census) {
    peers.clear();
    for (const auto& [id, entry] : census.entries)
      if (entry.answer.error() == 0) peers.push_back(entry.peer);
    for (MissingPeer& missing : unanswered_peers(census))
      traffic.missing.push_back(std::move(missing));
    traffic.complete = traffic.complete && traffic.missing.empty() && !census.truncated;
  }
};

TrafficSurvey::TrafficSurvey(const OperationContext& node, durable::Parts& peer,
                             CensusTaker& census, Memberships& memberships)
    : node_(node), peer_(peer), census_(census), memberships_(memberships) {
  census.answer_traffic = [this](const auto& request, auto& report) {
    return answer(request, report);
  };
}

// --- Asking ---

void TrafficSurvey::start(TrafficOptions options, std::shared_ptr<Operation<Traffic>> done) {
  if (node_.refuse(done, nullptr)) return;
  if (running_ == concurrent_surveys_max) return done->fail(errc::limit);
  ++running_;
  const auto run =
      std::make_shared<Run>(Run{std::move(options), std::move(done), node_.host.random().next()});
  run->traffic.complete = true;
  durable::Call call = durable::make_call(durable::Call::REPORT_TRAFFIC, {});
  call.mutable_traffic()->set_survey(run->number);
  call.mutable_traffic()->set_count_for_ms(
      static_cast<std::uint32_t>((run->options.window + counting_reserve).count()));
  census_.ask_all(std::move(call), [this, run](const calls::Census& census) {
    run->note_answers(census);
    node_.host.after(run->options.window, [this, run] { take_samples(run); });
  });
}

void TrafficSurvey::ask(const std::shared_ptr<Run>& run, durable::Call call,
                        std::function<void(const calls::Census&)> then) {
  if (run->peers.empty() || node_.is_stopping()) {
    --running_;
    return run->done->fail(node_.is_stopping() ? errc::shutting_down : errc::timed_out);
  }
  call.mutable_traffic()->set_survey(run->number);
  calls::take_census(peer_.transport, run->peers, std::move(call),
                     [run, then = std::move(then)](calls::Census&& census) {
                       run->note_answers(census);
                       then(census);
                     });
}

void TrafficSurvey::take_samples(const std::shared_ptr<Run>& run) {
  durable::Call call = durable::make_call(durable::Call::REPORT_TRAFFIC, {});
  const std::size_t share = survey_samples / std::max<std::size_t>(run->peers.size(), 1);
  call.mutable_traffic()->set_samples(
      static_cast<std::uint32_t>(std::clamp(share, peer_samples_min, peer_samples_max)));
  for (const GroupName& pattern : run->options.patterns)
    set_name(*call.mutable_traffic()->add_patterns(), pattern);
  ask(run, std::move(call), [this, run](const calls::Census& samples) {
    add_totals_and_slow(samples, run->options, run->traffic);
    const std::vector<GroupName> candidates = candidates_in(samples, run->options);
    durable::Call exact = durable::make_call(durable::Call::REPORT_TRAFFIC, {});
    for (const GroupName& name : candidates) set_name(*exact.mutable_traffic()->add_names(), name);
    ask(run, std::move(exact), [this, run, candidates](const calls::Census& counts) {
      std::vector<Traffic::Name>& names = run->traffic.names;
      int index = 0;
      for (const GroupName& name : candidates) names.push_back(sum_of(counts, name, index++));
      std::sort(names.begin(), names.end(), [](const auto& one, const auto& other) {
        return std::tie(other.messages_per_s, one.name) < std::tie(one.messages_per_s, other.name);
      });
      while (names.size() > run->options.names ||
             (!names.empty() && names.back().publishers.empty()))
        names.pop_back();
      --running_;
      run->done->complete({}, std::move(run->traffic));
    });
  });
}

// --- Answering ---

errc TrafficSurvey::answer(const durable::TrafficRequest& request, durable::TrafficReport& report) {
  const MonoTime now = node_.host.now();
  peer::TrafficMeters& meters = memberships_.flow().traffic();
  if (request.count_for_ms() != 0) {
    if (meters.size() >= meters_max) return errc::limit;
    meters.try_emplace(request.survey(), now);
    const Duration time = std::chrono::milliseconds(request.count_for_ms());
    node_.host.after(std::min<Duration>(time, counting_time_max),
                     [&meters, survey = request.survey()] { meters.erase(survey); });
    return {};
  }
  const auto meter = meters.find(request.survey());
  if (meter == meters.end()) return errc::timed_out;
  const peer::TrafficMeter::Window& window = meter->second.window();
  if (window.is_open()) {
    for (const auto& [subscriber, unread] : memberships_.watch().far_behind())
      meter->second.note_slow(subscriber, peer::SlowState::behind, 0);
    meter->second.end_window(now);
  }
  if (request.samples() != 0 &&
      std::cmp_less_equal(request.patterns_size(), TrafficOptions::patterns_max)) {
    report.set_messages(window.rate(static_cast<double>(window.messages)));
    report.set_bytes(window.rate(static_cast<double>(window.bytes)));
    const auto admits = [&](const wire::GroupName& name) {
      return matches_any(request, name.name, name.creator);
    };
    const std::size_t size = std::min<std::size_t>(request.samples(), peer_samples_max);
    for (const auto& [count, estimate] : window.sample(size, node_.host.random().next(), admits)) {
      durable::TrafficReport::Name& added = *report.add_names();
      set_name(added, count->name);
      added.set_messages(window.rate(estimate));
    }
    report_slow(window, request, report);
    return {};
  }
  for (const auto& asked : request.names()) {
    if (std::cmp_equal(report.names_size(), candidates_max)) break;
    durable::TrafficReport::Name& added = *report.add_names();
    added.set_subscribed(is_subscribed({asked.name(), asked.creator()}));
    const peer::TrafficMeter::Count* count = window.find(asked.creator(), asked.name());
    if (count == nullptr) continue;
    added.set_messages(window.rate(static_cast<double>(count->messages)));
    added.set_bytes(window.rate(static_cast<double>(count->bytes)));
  }
  meters.erase(meter);
  return {};
}

bool TrafficSurvey::is_subscribed(const wire::GroupName& name) {
  if (memberships_.subscriptions_of(scribe::group_id(name, Id::bits)) != 0) return true;
  const auto is_own = [this](const interest::Entry* entry) {
    return entry->owner == peer_.host.self;
  };
  interest::Matches matches;
  memberships_.interest_index().match(name.creator, name.name, matches);
  for (const interest::Targets* targets : matches) {
    if (std::ranges::any_of(targets->subscribers, is_own) ||
        std::ranges::any_of(targets->routes, is_own))
      return true;
    for (const interest::Targets::Queue& queue : targets->queues())
      if (std::ranges::any_of(queue.members, is_own)) return true;
  }
  return false;
}

}  // namespace canopy::node
