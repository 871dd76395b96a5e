// canopy storage, queue where and queue migrate.
#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>

#include "canopy/commands/queue/queue_commands.hpp"
#include "canopy/output/output.hpp"
#include "common/progress_bar.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

struct StorageAction : QueueCommand {
  std::string command;
  std::optional<std::string> pool;
  std::optional<std::string> url;
  std::optional<std::string> zone;
  std::optional<std::string> account;
  std::optional<std::uint64_t> weight;
  std::optional<std::uint64_t> partitions;
  bool allow_unreplicated = false;
  bool delete_duplicates = false;
};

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

int run_storage(QueueClient& queues, const StorageAction& action) {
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

void declare_storage(Command& storage) {
  auto& action = storage.options<StorageAction>();
  storage.footer(
      "Examples:\n"
      "  canopy storage ls\n"
      "  canopy storage attach postgresql://canopy@db1,db2,db3/canopy\n"
      "  canopy storage add big postgresql://canopy@db4,db5,db6/canopy --weight 3\n"
      "  canopy storage drain peer:a    move gateway a's queues to PostgreSQL or other gateways");
  const auto add = [&](const char* name, const char* help) -> cli::Command {
    Command& command = storage.add_subcommand(name, help);
    command.runs([&action, name](Context& context) {
      action.command = name;
      const QueueScope daemons_own;
      QueueClient queues(context, daemons_own, {});
      return run_storage(queues, action);
    });
    return command;
  };
  const auto with_pool = [&action](cli::Command command) {
    command.option("pool", action.pool, "Name of the pool").required().value_name("POOL");
    return command;
  };
  const auto with_account = [&action](cli::Command command) {
    command.option("account", action.account, "Twelve digits").required().value_name("ACCOUNT");
    return command;
  };

  const auto with_database = [&action](cli::Command command) {
    command.option("url", action.url, "postgresql://USER@HOST1,HOST2/DATABASE, without a password")
        .required()
        .value_name("URL");
    command.option("--partitions", action.partitions, "Number of partitions (default 8)")
        .value_name("N");
    return command;
  };

  add("ls", "List the pools, their partitions and their owners").also_called("list");
  with_database(add("attach", "Connect a gateway with embedded queues to its first database"))
      .flag("--storage-allow-unreplicated", action.allow_unreplicated,
            "Accept a server without synchronous replication or fsync");
  cli::Command create = with_database(with_pool(add("add", "Add a PostgreSQL group as a pool")));
  create.option("--weight", action.weight, "Its share of new queues (default 1)").value_name("N");
  create.option("--zone", action.zone, "Prefer gateways with this --zone as owners")
      .value_name("ZONE");
  with_pool(add("weight", "Set a pool's share of new queues"))
      .option("weight", action.weight, "0 to 1000000")
      .required()
      .value_name("N");
  with_pool(add("zone", "Set the zone whose gateways own a pool's partitions"))
      .option("zone", action.zone, "A gateway's --zone, or '' for any")
      .required()
      .value_name("ZONE");
  with_pool(with_account(add("pin", "Create an account's new queues in one pool")));
  with_account(add("unpin", "Place an account's new queues by weight again"));
  with_pool(add("drain", "Set a pool's weight to 0 and migrate everything out of it"))
      .flag("--delete-duplicates", action.delete_duplicates,
            "Delete the embedded queues, topics and durable groups that also exist elsewhere, with "
            "their messages");
  with_pool(add("rm", "Remove an empty pool, or the store of a gateway that is gone"))
      .also_called("remove");
  with_pool(add("forget", "Give up the queues that a gateway lost with its data directory"));
  add("rebuild", "Restore the catalogue's entries from the pools");
}

const Registration storage_entry(Section::gateway, 40, "storage", declare_storage,
                                 "Show and change where queues are stored");

void declare_queue_where(Command& command) {
  auto& given = runs_on_queue(command, run_storage);
  given.command = "where";
  add_queue(command, given.queue);
}

const Registration queue_where_entry("queue", 110, "where", declare_queue_where,
                                     "Show the pool, partition and gateway that hold a queue");

void declare_queue_migrate(Command& command) {
  auto& given = runs_on_queue(command, run_storage);
  given.command = "migrate";
  add_queue(command, given.queue);
  command.option("--to", given.pool, "A pool, or peer:NAME for a gateway's embedded store")
      .required()
      .value_name("POOL");
}

const Registration queue_migrate_entry("queue", 120, "migrate", declare_queue_migrate,
                                       "Move a queue to another pool while it is in use");

}  // namespace
}  // namespace canopy::tools
