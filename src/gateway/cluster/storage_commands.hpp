// The commands of `canopy storage` and /v1/storage, with JSON parameters and results.
//
// Commands that change something run one at a time as jobs: they return {"job": N}, and the
// command "job" reports progress and the result. Thread-safe.
#pragma once

#include <boost/json/object.hpp>

#include "gateway/cluster/cluster.hpp"
#include "gateway/cluster/pool_admin.hpp"

namespace canopy::routing {

class StorageCommands {
 public:
  StorageCommands(ClusterParts& parts, Attach attach)
      : parts_(parts), attach_(std::move(attach)), admin_(parts) {}

  // The body is an object with the member "command".
  void call(const queue::ExtensionCall& request, const std::shared_ptr<gateway::Call>& call);

  // Waits for the running command and job, and drops the others.
  void stop() {
    commands_thread_.stop();
    jobs_thread_.stop();
  }

 private:
  using Work = std::function<boost::json::object(const Migrator::Progress&)>;
  struct Job {
    std::uint64_t done = 0;
    std::uint64_t total = 0;
    std::optional<Outcome> outcome;
  };

  Outcome execute(const queue::ExtensionCall& request);
  Outcome attach(const boost::json::object& parameters) const;
  Work plan(const std::string& command, const QueueName& name,
            const boost::json::object& parameters);
  Outcome start_job(Work work);
  Outcome report_job(std::uint64_t id);

  ClusterParts& parts_;
  const Attach attach_;
  PoolAdmin admin_;
  std::atomic<unsigned> waiting_ = 0;
  std::mutex mutex_;
  std::map<std::uint64_t, Job> jobs_;
  Worker jobs_thread_{"canopy-jobs"};
  Worker commands_thread_{"canopy-admin"};
};

}  // namespace canopy::routing
