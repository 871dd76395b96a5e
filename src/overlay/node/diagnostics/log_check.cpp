#include "overlay/node/diagnostics/log_check.hpp"

#include <map>

#include "overlay/durable/client.hpp"

namespace canopy::node {
namespace {

constexpr std::size_t checked_logs_max = 64;
constexpr std::size_t checked_logs_per_store_max = 16;

std::vector<wire::GroupState> sample_durable_groups(const scribe::Scribe& scribe) {
  std::vector<wire::GroupState> groups;
  std::map<std::uint64_t, std::size_t> counts;
  scribe.for_each_root_state([&](const wire::GroupState& state) {
    if (state.mode != wire::GroupMode::durable || state.deleted()) return;
    if (groups.size() < checked_logs_max &&
        ++counts[state.first_store] <= checked_logs_per_store_max)
      groups.push_back(state);
  });
  return groups;
}

}  // namespace

void check_logs(durable::Client& client, const std::function<void(std::vector<LogFacts>)>& done) {
  struct Survey {
    std::size_t pending = 0;
    std::multimap<std::string, boost::system::error_code> problems;
  };
  const std::vector<wire::GroupState> groups = sample_durable_groups(client.host().scribe);
  if (groups.empty()) return done({});
  const auto survey = std::make_shared<Survey>(Survey{groups.size(), {}});
  for (const wire::GroupState& group : groups) {
    client.check(group, [survey, done, name = group.name.name](boost::system::error_code error) {
      if (error) survey->problems.emplace(name, error);
      if (--survey->pending != 0) return;
      std::vector<LogFacts> logs;
      for (const auto& [unserved, problem] : survey->problems)
        logs.push_back({unserved, problem.message()});
      done(std::move(logs));
    });
  }
}

}  // namespace canopy::node
