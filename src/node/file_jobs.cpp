// Runs the operations of canopy/files.hpp on a Node, each on an event loop of its own.
#include <atomic>
#include <future>
#include <thread>

#include <boost/asio/executor_work_guard.hpp>

#include <canopy/files.hpp>

#include "base/error_cause.hpp"
#include "files/commands/dry_run.hpp"
#include "files/commands/status_query.hpp"
#include "files/commands/version_jobs.hpp"
#include "files/host/disk.hpp"
#include "files/receiver.hpp"
#include "io/directories.hpp"
#include "io/operation.hpp"
#include "io/signal_guard.hpp"
#include "node/client/node_env.hpp"
#include "node/publish_intake.hpp"

namespace canopy::files {
namespace {

using boost::system::error_code;

error_code error_from(const Problem& problem) {
  if (!problem) return {};
  if (problem.text.empty() || problem.text == make_error_code(problem.code).message())
    return problem.code;
  return explained(problem.code, ErrorCause::file_transfer, abridged(problem.text));
}

void add_advice(Problem& problem, const Dialability& dialability) {
  const std::string_view advice = dialability.advice();
  if (problem && problem.text.find(advice) == std::string::npos &&
      dialability.explain(problem.code).message().ends_with(advice))
    problem.text.append(". Note that ").append(advice);
}

// Gives a NodeEnv the one operation that Node lacks.
class JobEnv final : public NodeEnv<Node> {
 public:
  using NodeEnv::NodeEnv;

 private:
  void ask_for_restrictions(const GroupName& group, OnDefinition done) override {
    node::PublishIntake::of(node()).restrictions(group, std::move(done));
  }
};

using MakeJob = std::function<std::unique_ptr<Job>(Env&)>;

struct JobResult {
  Problem problem;
  FileStatus found = {};
};

JobResult run_job(Node& node, const Locality& here, const std::string& token, const MakeJob& make,
                  const std::atomic<bool>& cancelled) {
  try {
    const auto loop = std::make_shared<boost::asio::io_context>();
    const auto work = boost::asio::make_work_guard(*loop);
    JobEnv env(loop, here, node, token, "files");
    const std::unique_ptr<Job> job = make(env);
    while (!job->outcome()) {
      if (cancelled) job->stop(problem_from(errc::cancelled));
      if (env.node_stopped()) job->stop(problem_from(errc::shutting_down));
      job->tick();
      const auto next_tick = std::chrono::steady_clock::now() + Job::tick_interval;
      while (!job->outcome() && loop->run_one_until(next_tick) != 0) continue;
    }
    const auto* query = dynamic_cast<const StatusQuery*>(job.get());
    return {*job->outcome(), query ? query->status() : FileStatus{.transfers = job->transfers()}};
  } catch (const std::exception& error) {
    return {{errc::unavailable, error.what()}};
  }
}

FileTransfer only_transfer(const JobResult& result) {
  if (!result.found.transfers.empty()) return result.found.transfers.front();
  return {.state = TransferState::failed, .problem = result.problem.text};
}

template <class Result>
void start_job(Node* host, const GroupName& group, const std::string& token, const MakeJob& make,
               Result (*present)(const JobResult&), detail::Completion<Result> done) {
  using boost::asio::cancellation_type;
  if (host->is_inherited())
    return std::move(done)(forked_error(), present({problem_from(forked_error())}));
  const auto cancelled = std::make_shared<std::atomic<bool>>(false);
  if (auto slot = boost::asio::get_associated_cancellation_slot(done); slot.is_connected()) {
    slot.assign([cancelled](cancellation_type type) {
      if (!!(type & (cancellation_type::terminal | cancellation_type::partial))) *cancelled = true;
    });
  }
  const auto operation =
      std::make_shared<node::Operation<Result>>(host->get_executor(), std::move(done));
  host->async_status([=](error_code error, const NodeStatus& status) {
    if (!error && status.state != NodeState::active) error = errc::not_active;
    if (error) return void(operation->complete(error, present({problem_from(error)})));
    const Locality here{group.name, group.creator.empty() ? status.cluster : group.creator,
                        status.self.name, Id::from_bytes(status.self.id.bytes),
                        host->payload_bytes_max()};
    // The thread is joined before the completion, so the caller may then destroy everything.
    const auto thread = std::make_shared<std::promise<std::thread>>();
    const node::SignalGuard guard;
    thread->set_value(std::thread([=] {
      JobResult result = run_job(*host, here, token, make, *cancelled);
      add_advice(result.problem, *node::PublishIntake::of(*host).dialability);
      boost::asio::post(host->get_executor(), [=] {
        thread->get_future().get().join();
        operation->complete(error_from(result.problem), present(result));
      });
    }));
  });
}

}  // namespace
}  // namespace canopy::files

namespace canopy::detail {

void send_files(Node* node, const GroupName& group, const SendFilesOptions& options,
                Completion<FileTransfer> done) {
  SendFilesOptions resolved = options;
  for (std::string& path : resolved.paths) files::make_absolute(path);
  const auto make = [resolved](files::Env& env) {
    return files::make_send_job(env, files::open_source(resolved), resolved);
  };
  files::start_job(node, group, options.token, make, files::only_transfer, std::move(done));
}

void activate_files(Node* node, const GroupName& group, const ActivateFilesOptions& options,
                    Completion<FileTransfer> done) {
  const auto make = [options](files::Env& env) {
    return std::make_unique<files::Activation>(env, options);
  };
  files::start_job(node, group, options.token, make, files::only_transfer, std::move(done));
}

void withdraw_files(Node* node, const GroupName& group, const WithdrawFilesOptions& options,
                    Completion<FileTransfer> done) {
  const auto make = [options](files::Env& env) {
    return std::make_unique<files::Withdrawal>(env, options);
  };
  files::start_job(node, group, options.token, make, files::only_transfer, std::move(done));
}

void check_files(Node* node, const GroupName& group, const CheckFilesOptions& options,
                 Completion<FileStatus> done) {
  const auto make = [verify = options.verify](files::Env& env) {
    return std::make_unique<files::StatusQuery>(env, verify);
  };
  const auto present = [](const files::JobResult& result) { return result.found; };
  files::start_job(node, group, options.token, make, +present, std::move(done));
}

void receive_files(Node* node, const GroupName& group, const ReceiveFilesOptions& options,
                   Completion<std::string> done) {
  ReceiveFilesOptions resolved = options;
  files::make_absolute(resolved.into);
  const auto make = [resolved](files::Env& env) {
    return std::make_unique<files::Receiver>(env, files::open_destination(resolved, env.here),
                                             resolved);
  };
  const auto present = [](const files::JobResult& result) { return result.problem.text; };
  files::start_job(node, group, options.token, make, +present, std::move(done));
}

void file_status(Node* node, const GroupName& group, const std::string& secret,
                 Completion<std::vector<FileTransfer>> done) {
  const auto make = [](files::Env& env) { return std::make_unique<files::StatusQuery>(env); };
  const auto present = [](const files::JobResult& result) { return result.found.transfers; };
  files::start_job(node, group, secret, make, +present, std::move(done));
}

}  // namespace canopy::detail
