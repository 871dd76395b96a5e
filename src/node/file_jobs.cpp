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
#include "files/host/loop_env.hpp"
#include "files/receiver.hpp"
#include "io/directories.hpp"
#include "io/operation.hpp"
#include "io/signal_guard.hpp"
#include "node/publish_intake.hpp"
#include "overlay/peer/catalogs/catalog_rules.hpp"

namespace canopy::files {
namespace {

using boost::system::error_code;

Problem problem_from(const error_code& error) {
  return error ? Problem{static_cast<errc>(error.value()), error.message()} : Problem();
}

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

Payload payload_of(const Buffer& bytes) { return {bytes.slab(), bytes.view()}; }

Buffer buffer_of(const Payload& bytes) {
  return {std::shared_ptr<const char[]>(bytes.owner(), bytes.view().data()), 0, bytes.size()};
}

class NodeEnv final : public LoopEnv {
 public:
  NodeEnv(const std::shared_ptr<boost::asio::io_context>& loop, Locality locality, Node& node,
          std::string token)
      : LoopEnv(*loop, std::move(locality)),
        weak_loop_(loop),
        node_(node),
        token_(std::move(token)) {}

  bool node_stopped() const noexcept { return node_stopped_; }

 private:
  struct Member {
    Interest interest;
    Done on_state;
    Subscription subscription = {};
    bool left = false;
  };

  // Moves a completion to the loop, which no longer runs once this object is gone.
  template <class Handler>
  auto on_loop(Handler handler) {
    return [this, weak = weak_loop_, handler](error_code error, auto... results) {
      const auto loop = weak.lock();
      if (!loop) return;
      boost::asio::post(*loop, [this, handler, error, ... values = std::move(results)]() mutable {
        node_stopped_ |= error == errc::shutting_down;
        handler(problem_from(error), std::move(values)...);
      });
    };
  }

  Task join(const Interest& interest, Done on_state) override {
    const auto member = std::make_shared<Member>(Member{interest, std::move(on_state)});
    const JoinOptions options{
        .queue_bytes_max = std::size_t{8} << 20,
        .accept_anycast = false,
        .requests = interest.requests,
        .token = token_,
        .last = interest.last,
        .flow = FlowPolicy::automatic,
        .name = interest.needs_majority ? peer::majority_subscriber : "files"};
    node_.async_join({interest.group, here.creator}, options,
                     on_loop([this, member](const Problem& problem, Subscription joined) {
                       if (member->left) return;
                       member->subscription = std::move(joined);
                       if (!problem) receive(member);
                       member->on_state(problem);
                     }));
    return [member] {
      member->left = true;
      member->subscription.leave();
    };
  }

  void receive(const std::shared_ptr<Member>& member) {
    member->subscription.async_receive(
        16, on_loop([this, member](const Problem& problem, const std::vector<Event>& events) {
          for (const Event& event : events)
            if (!member->left) deliver(*member, event);
          if (!member->left) problem ? member->on_state(problem) : receive(member);
        }));
  }

  void deliver(const Member& member, const Event& event) {
    if (const auto* message = std::get_if<Message>(&event)) {
      const auto respond = [this, request = *message](const std::optional<Buffer>& reply) {
        if (reply) node_.async_reply(request, payload_of(*reply), {}, [](error_code) {});
      };
      // Letting go of a request without a reply declines it.
      member.interest.on_message(buffer_of(message->payload),
                                 message->request ? Respond(respond) : nullptr);
    } else if (std::holds_alternative<NoLast>(event)) {
      member.interest.on_message({}, nullptr);
    } else if (const auto* detached = std::get_if<Detached>(&event)) {
      member.on_state(problem_from(detached->reason));
    } else if (member.interest.last) {
      member.on_state({errc::not_joined, "messages were lost"});
    }
  }

  void publish(const std::string& group, Buffer payload, bool count_members,
               OnPublished done) override {
    node_.async_publish({group, here.creator}, payload_of(payload),
                        {.ack = count_members ? Ack::members : Ack::root,
                         .members_time = members_time,
                         .token = token_},
                        on_loop([done](const Problem& problem, const PublishResult& result) {
                          done(problem, result.members_reached.value_or(0));
                        }));
  }

  void request(const std::string& group, Buffer payload, bool to_all, OnReplies done) override {
    RequestOptions options{.to = to_all ? Audience::all : Audience::one, .token = token_};
    if (to_all) options.within = members_time;
    node_.async_request({group, here.creator}, payload_of(payload), options,
                        on_loop([done](const Problem& problem, const RequestResult& result) {
                          std::vector<Buffer> replies;
                          for (const Reply& reply : result.replies)
                            replies.push_back(buffer_of(reply.payload));
                          done(problem, replies);
                        }));
  }

  void create(const std::string& group, Done done) override {
    node_.async_create(
        {group, here.creator}, CreateOptions{.token = token_},
        on_loop([done](const Problem& problem, const CreateResult&) { done(problem); }));
  }

  void remove(const std::string& group, Done done) override {
    node_.async_delete_group({group, here.creator}, token_, on_loop(std::move(done)));
  }

  void ask_restriction(OnRestriction done) override {
    const auto tell = [done](const Problem& problem, const GroupDefinition& group) {
      done(problem, {group.created, group.access && !group.access->publish.everybody});
    };
    const GroupName name{here.group, here.creator};
    node_.async_access(
        name, on_loop([this, name, tell](const Problem& problem, const GroupDefinition& group) {
          if (problem.code != errc::denied) return tell(problem, group);
          // A client's token may lack the right to read the list.
          node::PublishIntake::of(node_).restrictions(name, on_loop(tell));
        }));
  }

  const std::weak_ptr<boost::asio::io_context> weak_loop_;
  Node& node_;
  const std::string token_;
  bool node_stopped_ = false;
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
    NodeEnv env(loop, here, node, token);
    const std::unique_ptr<Job> job = make(env);
    while (!job->outcome()) {
      if (cancelled) job->stop(problem_from(errc::cancelled));
      if (env.node_stopped()) job->stop(problem_from(errc::shutting_down));
      job->tick();
      loop->run_for(Job::tick_interval);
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
