#include "canopy/queues/storage_arguments.hpp"

namespace canopy::tools {

void declare_storage_commands(cli::Command storage, StorageAction& action) {
  storage.require_command();
  storage.footer(
      "Examples:\n"
      "  canopy storage ls\n"
      "  canopy storage attach postgresql://canopy@db1,db2,db3/canopy\n"
      "  canopy storage add big postgresql://canopy@db4,db5,db6/canopy --weight 3\n"
      "  canopy storage drain peer:a    move gateway a's queues to PostgreSQL or other gateways");
  const auto add = [&](const char* name, const char* help) {
    cli::Command command = storage.command(name, help);
    command.take_options_of_parent();
    command.footer("");
    command.action([&action, name] { action.command = name; });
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

}  // namespace canopy::tools
