#include "gateway/cluster/storage_commands.hpp"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include "base/text.hpp"
#include "gateway/cluster/command_parameters.hpp"
#include "gateway/cluster/storage_report.hpp"
#include "storage/queue/api/arn.hpp"
#include "storage/queue/api/shard_name.hpp"

namespace canopy::routing {

namespace json = boost::json;

namespace {

constexpr unsigned commands_waiting_max = 64;
constexpr std::size_t jobs_kept_max = 64;
constexpr std::uint32_t weight_max = 1'000'000;

Outcome json_reply(const json::object& result) { return op::packed_reply(json::serialize(result)); }

json::object describe_move(const std::string& pool, const PoolAdmin::Moved& moved) {
  return {{"pool", pool},
          {"moved", moved.queues},
          {"pause_ms", moved.longest_pause / std::chrono::milliseconds(1)}};
}

}  // namespace

void StorageCommands::call(const queue::ExtensionCall& request,
                           const std::shared_ptr<gateway::Call>& call) {
  if (waiting_ >= commands_waiting_max)
    return call->done(queue::unavailable_because("64 storage commands are waiting"));
  ++waiting_;
  commands_thread_.post([this, request, call] {
    --waiting_;
    if (!call->cancelled()) call->done(or_failure([&] { return execute(request); }));
  });
}

Outcome StorageCommands::execute(const queue::ExtensionCall& request) {
  const json::object parameters = json::parse(request.body.view()).as_object();
  const std::string command = text_member(parameters, "command");
  if (command == "ls") return json_reply(report_storage(parts_));
  if (command == "where") return json_reply(report_queue(parts_, request.queue));
  if (command == "attach") return attach(parameters);
  if (command == "job") return report_job(number_member(parameters, "job", UINT32_MAX));
  if (command == "forget-empty") {
    admin_.forget_empty(text_member(parameters, "pool"));
    return json_reply(parameters);
  }
  return start_job(plan(command, request.queue, parameters));
}

// Repeating the command succeeds.
Outcome StorageCommands::attach(const json::object& parameters) const {
  const std::string url = url_member(parameters);
  if (!parts_.pools)
    attach_({url, number_member(parameters, "partitions", pool_partitions_max, 0),
             flag_member(parameters, "allow_unreplicated")});
  else if (parts_.pools->first().url != url)
    throw CommandFailed(
        "This gateway already uses another database. Add further ones with `canopy storage add`.");
  return json_reply({{"pool", placement::first_pool},
                     {"embedded", placement::embedded_partition(parts_.self.peer.name).pool}});
}

StorageCommands::Work StorageCommands::plan(const std::string& command, const QueueName& name,
                                            const json::object& parameters) {
  const auto simply = [&parameters](auto change) -> Work {
    return [change = std::move(change), parameters](const Migrator::Progress&) {
      change();
      return parameters;
    };
  };
  if (command == "rebuild") {
    return [this](const Migrator::Progress& progress) {
      const PoolAdmin::Registered result = admin_.rebuild(progress);
      json::array conflicts;
      for (const QueueName& conflict : result.conflicts)
        conflicts.emplace_back(queue::arn_of(conflict));
      return json::object{{"entries", result.entries}, {"conflicts", conflicts}};
    };
  }
  if (command == "pin" || command == "unpin") {
    const std::string account = text_member(parameters, "account");
    if (!queue::is_account_id(account)) throw CommandFailed("An account id has twelve digits.");
    return simply([this, account, pool = command == "pin" ? text_member(parameters, "pool") : ""] {
      admin_.pin(account, pool);
    });
  }
  const std::string pool = text_member(parameters, "pool");
  if (command == "add") {
    const placement::PoolInfo info{url_member(parameters),
                                   {},
                                   number_member(parameters, "partitions", pool_partitions_max, 0),
                                   number_member(parameters, "weight", weight_max, 1),
                                   text_member(parameters, "zone", false)};
    return simply([this, pool, info] { admin_.add(pool, info); });
  }
  if (command == "weight")
    return simply([this, pool, weight = number_member(parameters, "weight", weight_max)] {
      admin_.set_weight(pool, weight);
    });
  if (command == "zone")
    return simply(
        [this, pool, zone = text_member(parameters, "zone")] { admin_.set_zone(pool, zone); });
  if (command == "forget") return simply([this, pool] { admin_.forget(pool); });
  if (command == "rm") return simply([this, pool] { admin_.remove(pool); });
  if (command == "drain")
    return [this, pool, delete_twins = flag_member(parameters, "delete_duplicates")](
               const Migrator::Progress& progress) {
      return describe_move(pool, admin_.drain(pool, delete_twins, progress));
    };
  if (command == "migrate")
    return [this, name, pool](const Migrator::Progress& progress) {
      return describe_move(pool, admin_.migrate(name, pool, progress));
    };
  throw CommandFailed(fmt::format("There is no storage command '{}'.", command));
}

Outcome StorageCommands::start_job(Work work) {
  const std::lock_guard lock(mutex_);
  if (jobs_.size() >= jobs_kept_max) {
    if (!jobs_.begin()->second.outcome)
      return queue::unavailable_because("64 storage jobs are waiting");
    jobs_.erase(jobs_.begin());
  }
  const std::uint64_t id = jobs_.empty() ? 1 : jobs_.rbegin()->first + 1;
  jobs_thread_.post([this, &job = jobs_[id], work = std::move(work)] {
    const auto progress = [&](std::uint64_t done, std::uint64_t total) {
      const std::lock_guard updating(mutex_);
      job = {done, total, {}};
    };
    Outcome outcome = or_failure([&] {
      return json_reply({{"finished", true}, {"result", work(progress)}});
    });
    const std::lock_guard finishing(mutex_);
    job.outcome = std::move(outcome);
  });
  return json_reply({{"job", id}, {"finished", false}});
}

Outcome StorageCommands::report_job(std::uint64_t id) {
  const std::lock_guard lock(mutex_);
  const auto found = jobs_.find(id);
  if (found == jobs_.end())
    return queue::Error{ErrorCode::resource_not_found,
                        "This gateway has no such job among its last 64."};
  const Job& job = found->second;
  return job.outcome.value_or(
      json_reply({{"finished", false}, {"done", job.done}, {"total", job.total}}));
}

}  // namespace canopy::routing
