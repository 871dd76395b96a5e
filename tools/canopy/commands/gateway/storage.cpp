// canopy storage, queue where and queue migrate.
#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>

#include "canopy/commands/queue/queue_commands.hpp"
#include "canopy/output/output.hpp"
#include "common/progress_bar.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

std::string storage_cell(const json::value& value) {
  if (value.is_null() || value == "") return "-";
  return value.is_string() ? escaped(value.get_string()) : json::serialize(value);
}

void print_storage_table(const json::value& rows, const std::vector<std::string>& members) {
  std::vector<std::vector<std::string>> cells{members};
  for (std::string& heading : cells.front())
    for (char& c : heading) c = static_cast<char>(std::toupper(c));
  for (const json::value& row : rows.as_array()) {
    cells.emplace_back();
    for (const std::string& member : members) cells.back().push_back(storage_cell(row.at(member)));
  }
  print(table(cells));
}

void print_storage(const json::object& report) {
  print_storage_table(report.at("pools"),
                      {"name", "weight", "zone", "partitions", "url", "problem"});
  print_line("");
  print_storage_table(report.at("partitions"),
                      {"pool", "partition", "owner", "queues", "bytes", "problem"});
  for (const auto& pin : report.at("pins").as_object())
    print_line(
        fmt::format("account {} is pinned to {}", escaped(pin.key()), storage_cell(pin.value())));
  for (const json::value& twin : report.at("twins").as_array())
    print_line(
        fmt::format("{} exists both in this gateway's store and elsewhere", storage_cell(twin)));
}

std::string describe_result(const StorageAction& action, const json::object& result) {
  const auto of = [&result](const char* member) { return storage_cell(result.at(member)); };
  const std::string& command = action.command;
  if (command == "attach")
    return fmt::format(
        "attached the pool {}, which takes new queues; `canopy storage drain {}` moves the "
        "existing ones\nAdd `storage = \"URL\"` to the configuration of every gateway, because a "
        "host "
        "with a new data directory does not know the database",
        of("pool"), of("embedded"));
  if (command == "add") return "added the pool " + of("pool");
  if (command == "rm") return "removed the pool " + of("pool");
  if (command == "forget") return "gave up the lost queues of " + of("pool");
  if (command == "pin") return fmt::format("pinned {} to {}", of("account"), of("pool"));
  if (command == "unpin") return "unpinned " + of("account");
  if (command == "drain") return fmt::format("drained {}: moved {}", of("pool"), of("moved"));
  if (command == "rebuild")
    return fmt::format("the catalogue has all {} names{}", of("entries"),
                       result.at("conflicts").as_array().empty()
                           ? ""
                           : "; it has another home for " + of("conflicts"));
  if (command != "migrate")
    return fmt::format("the {} of {} is {}", command, of("pool"), of(command.c_str()));
  if (of("moved") == "0")
    return fmt::format("{} is already in {}", name_of(action.queue), of("pool"));
  return fmt::format("migrated {} to {}; calls paused for {} ms", name_of(action.queue), of("pool"),
                     of("pause_ms"));
}

// The job goes on in the daemon if this command is interrupted.
json::object await_job(QueueClient& queues, const json::object& job, std::string_view title) {
  ProgressBar bar;
  while (true) {
    queues.context().client.run([] { return false; },
                                std::chrono::steady_clock::now() + std::chrono::milliseconds(50));
    const json::object state = queues.ask("Storage.job", job);
    if (state.at("finished").as_bool()) return state.at("result").as_object();
    if (const auto total = state.at("total").to_number<double>(); total > 0)
      bar.show(title, state.at("done").to_number<double>() / total);
  }
}

}  // namespace

int run(QueueClient& queues, const StorageAction& action) {
  json::object parameters;
  const auto set = [&parameters](const char* member, const auto& value) {
    if (value) parameters[member] = *value;
  };
  if (!action.queue.empty()) parameters["queue"] = queues.parameters().at("QueueUrl");
  set("pool", action.pool);
  set("url", action.url);
  set("zone", action.zone);
  set("account", action.account);
  set("weight", action.weight);
  set("partitions", action.partitions);
  if (action.allow_unreplicated) parameters["allow_unreplicated"] = true;
  if (action.delete_duplicates) parameters["delete_duplicates"] = true;
  json::object result = queues.ask("Storage." + action.command, parameters);
  if (result.contains("job")) result = await_job(queues, result, action.command);

  if (queues.context().json)
    print_json(result);
  else if (action.command == "ls")
    print_storage(result);
  else if (action.command == "where")
    print_storage_table(result.at("shards"), {"pool", "partition", "owner", "zone"});
  else
    print_line(describe_result(action, result));
  return 0;
}

}  // namespace canopy::tools
