#include "node/diagnostics/log_check.hpp"

#include <algorithm>
#include <map>
#include <set>

#include "overlay/durable/client.hpp"
#include "overlay/durable/rivals.hpp"

namespace canopy::node {
namespace {

std::vector<wire::GroupState> sample_durable_groups(const scribe::Scribe& scribe,
                                                    Turns<wire::GroupState>& turns,
                                                    const std::vector<LogFacts>& earlier) {
  std::set<std::uint64_t> stores;
  scribe.for_each_root_state([&](const wire::GroupState& state) {
    if (state.mode != wire::GroupMode::durable || state.deleted()) return;
    turns.offer(state.group, state,
                stores.insert(state.first_store).second ||
                    std::ranges::count(earlier, state.name.name, &LogFacts::group) != 0);
  });
  return turns.take();
}

std::vector<LogFacts> logs_set_aside(const durable::Host& host) {
  std::map<Id, wire::GroupState> states = host.incidents.set_aside;
  host.scribe.for_each_root_state([&](const wire::GroupState& state) {
    if (!state.subjects.empty() && !durable::former_name(state).empty())
      states.emplace(state.group, state);
  });
  std::vector<LogFacts> logs;
  for (const auto& [id, state] : states)
    if (logs.size() < checked_logs_max)
      logs.push_back(
          {state.name.name, durable::set_aside_text(state), durable::set_aside_remedy(state)});
  return logs;
}

}  // namespace

void check_logs(durable::Client& client, Turns<wire::GroupState>& turns,
                const std::vector<LogFacts>& earlier,
                const std::function<void(std::vector<LogFacts>)>& done) {
  struct Survey {
    std::size_t pending = 0;
    std::multimap<std::string, boost::system::error_code> problems;
  };
  const std::vector<wire::GroupState> groups =
      sample_durable_groups(client.host().scribe, turns, earlier);
  if (groups.empty()) return done(logs_set_aside(client.host()));
  const auto survey = std::make_shared<Survey>(Survey{groups.size(), {}});
  for (const wire::GroupState& group : groups) {
    client.check(group,
                 [&client, survey, done, name = group.name.name](boost::system::error_code error) {
                   if (error) survey->problems.emplace(name, error);
                   if (--survey->pending != 0) return;
                   std::vector<LogFacts> logs = logs_set_aside(client.host());
                   for (const auto& [unserved, problem] : survey->problems)
                     logs.push_back({unserved, problem.message()});
                   done(std::move(logs));
                 });
  }
}

}  // namespace canopy::node
