// The operations of canopy/files.hpp as jobs, whose progress the application asks for.
#include <deque>

#include <boost/json/value.hpp>

#include <canopy/files.hpp>

#include "c_api/node_state.hpp"
#include "c_api/options.hpp"
#include "clients/session/transfer_json.hpp"
#include "files/pacer.hpp"

namespace canopy::c_api {
namespace {

namespace json = boost::json;

constexpr std::size_t job_events_max = 1024;

json::object result_json(const FileTransfer& transfer) {
  json::object object = clients::transfer_json(transfer, printable, false);
  json::array names;
  for (const std::string& name : transfer.names) names.emplace_back(printable(name));
  if (!names.empty()) object["names"] = std::move(names);
  return object;
}
json::object result_json(const FileStatus& found) {
  return clients::file_status_json(found, printable, true);
}
json::object result_json(const std::string& /*problem*/) { return {}; }

// The operation keeps it alive until it has ended.
class FileJob final : public Part, public std::enable_shared_from_this<FileJob> {
 public:
  explicit FileJob(NodeState& state) : state_(state) {}

  TransferHandler on_progress() {
    return [this](const FileTransfer& transfer) {
      const std::lock_guard lock(mutex_);
      progress_ = transfer;
    };
  }

  TransferHandler on_change() {
    return [this](const FileTransfer& transfer) {
      const std::lock_guard lock(mutex_);
      if (progress_ && progress_->id == transfer.id) progress_ = transfer;
      events_.push_back(transfer);
      if (events_.size() > job_events_max) {
        events_.pop_front();
        ++dropped_;
      }
      changed_.notify_all();
    };
  }

  auto completion() {
    return boost::asio::bind_cancellation_slot(
        signal_.slot(),
        [self = shared_from_this()](boost::system::error_code error, const auto& result) {
          const std::lock_guard lock(self->mutex_);
          self->error_ = error;
          self->result_ = result_json(result);
          self->changed_.notify_all();
        });
  }

  void interrupt() override {
    const std::lock_guard lock(mutex_);
    if (!error_)
      state_.post([self = shared_from_this()] {
        self->signal_.emit(boost::asio::cancellation_type::terminal);
      });
  }

  void finish(const Deadline& /*deadline*/) override {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return error_.has_value(); });
  }

  int wait(const Deadline& deadline, char** text) {
    std::unique_lock lock(mutex_);
    deadline.wait(changed_, lock, [&] { return error_ || (text != nullptr && !events_.empty()); });
    if (text != nullptr) {
      json::array events;
      for (const FileTransfer& transfer : std::exchange(events_, {}))
        events.push_back(result_json(transfer));
      json::object object{{"events", std::move(events)},
                          {"dropped_events", std::exchange(dropped_, 0)}};
      if (progress_) object["progress"] = result_json(*progress_);
      if (error_) object["result"] = result_;
      if (const auto advice = state_.dialability->advice(); !advice.empty())
        object["advice"] = advice;
      *text = c_text(object);
    }
    if (!error_) return fail(CANOPY_BUSY, "the job is still running");
    if (*error_ == errc::cancelled) state_.require_open();
    return *error_ ? fail(error_->value(), error_->message()) : CANOPY_OK;
  }

 private:
  NodeState& state_;
  boost::asio::cancellation_signal signal_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<FileTransfer> progress_;
  std::deque<FileTransfer> events_;
  std::uint64_t dropped_ = 0;
  std::optional<boost::system::error_code> error_;  // once it has ended
  json::object result_;
};

SendFilesOptions send_options_from(const char* const* paths, Options& options) {
  SendFilesOptions chosen;
  for (required(paths, "paths"); *paths != nullptr; ++paths) chosen.paths.emplace_back(*paths);
  options.read("require", chosen.require);
  chosen.wait_for_commands = options.flag("wait-exec");
  chosen.discard_changes = options.flag("discard-changes");
  chosen.replace = options.flag("replace");
  chosen.exclude = options.all("exclude");
  chosen.copy_links = options.flag("copy-links");
  chosen.unsafe_links = options.flag("unsafe-links");
  chosen.times = options.flag("times");
  chosen.sparse = options.flag("sparse");
  chosen.dry_run = options.flag("dry-run");
  chosen.bytes_per_second =
      options.parsed("bwlimit", files::parse_rate, "a rate such as 500KiB or 20MiB").value_or(0);
  return chosen;
}

ReceiveFilesOptions receive_options_from(const char* into, Options& options) {
  ReceiveFilesOptions chosen{required(into, "into")};
  options.read("count", chosen.count);
  chosen.until_current = options.flag("until-current");
  chosen.require_majority = options.flag("require-majority");
  chosen.bytes_max = options.size("max-size").value_or(0);
  chosen.allow_replace = options.flag("allow-replace");
  chosen.allow_unsafe_links = options.flag("allow-unsafe-links");
  options.read("keep", chosen.keep);
  chosen.repair = !options.flag("no-repair");
  chosen.permissions = !options.flag("no-perms");
  return chosen;
}

}  // namespace
}  // namespace canopy::c_api

struct canopy_job {
  std::shared_ptr<canopy::c_api::NodeState> node;
  std::shared_ptr<canopy::c_api::FileJob> job;
};

namespace canopy::c_api {
namespace {

// `read` returns the operation's options, and start(node, group, options, job) begins it.
template <class Read, class Start>
int start_file_job(canopy_node* handle, const char* name, const char* const* given,
                   canopy_job** place, const Read& read, const Start& start) {
  return guarded([&] {
    canopy_job*& result = result_place(place, "job");
    NodeState& state = *required(handle, "node")->node;
    const GroupName group = group_named(name);
    Options options(given);
    auto chosen = read(options);
    chosen.token = options.token();
    options.finish();
    const auto job = std::make_shared<FileJob>(state);
    state.with_node([&](Node& node) {
      start(node, group, chosen, *job);
      state.attach(job);
    });
    result = new canopy_job{handle->node, job};
  });
}

}  // namespace
}  // namespace canopy::c_api

int canopy_send_files(canopy_node* node, const char* group, const char* const* paths,
                      const char* const* options, canopy_job** job) {
  return canopy::c_api::start_file_job(
      node, group, options, job,
      [&](auto& given) { return canopy::c_api::send_options_from(paths, given); },
      [](auto& peer, auto& name, auto& chosen, auto& started) {
        chosen.on_progress = started.on_progress();
        async_send_files(peer, name, chosen, started.completion());
      });
}

int canopy_receive_files(canopy_node* node, const char* group, const char* into,
                         const char* const* options, canopy_job** job) {
  return canopy::c_api::start_file_job(
      node, group, options, job,
      [&](auto& given) { return canopy::c_api::receive_options_from(into, given); },
      [](auto& peer, auto& name, auto& chosen, auto& started) {
        chosen.on_progress = started.on_progress();
        chosen.on_change = started.on_change();
        async_receive_files(peer, name, chosen, started.completion());
      });
}

int canopy_activate_files(canopy_node* node, const char* group, const char* version,
                          const char* const* options, canopy_job** job) {
  const auto read = [&](canopy::c_api::Options& given) {
    canopy::ActivateFilesOptions chosen{version != nullptr ? version : ""};
    given.read("require", chosen.require);
    chosen.wait_for_commands = given.flag("wait-exec");
    chosen.discard_changes = given.flag("discard-changes");
    return chosen;
  };
  return canopy::c_api::start_file_job(
      node, group, options, job, read, [](auto& peer, auto& name, auto& chosen, auto& started) {
        chosen.on_progress = started.on_progress();
        async_activate_files(peer, name, chosen, started.completion());
      });
}

int canopy_withdraw_files(canopy_node* node, const char* group, const char* transfer,
                          const char* const* options, canopy_job** job) {
  return canopy::c_api::start_file_job(
      node, group, options, job,
      [&](auto&) {
        return canopy::WithdrawFilesOptions{canopy::c_api::required(transfer, "transfer")};
      },
      [](auto& peer, auto& name, auto& chosen, auto& started) {
        async_withdraw_files(peer, name, chosen, started.completion());
      });
}

int canopy_check_files(canopy_node* node, const char* group, const char* const* options,
                       canopy_job** job) {
  return canopy::c_api::start_file_job(
      node, group, options, job,
      [](auto& given) { return canopy::CheckFilesOptions{given.flag("verify")}; },
      [](auto& peer, auto& name, auto& chosen, auto& started) {
        async_check_files(peer, name, chosen, started.completion());
      });
}

int canopy_job_wait(canopy_job* job, int timeout_ms, char** json) {
  using namespace canopy::c_api;
  return guarded([&] {
    if (json != nullptr) *json = nullptr;
    required(job, "job")->node->require_open();
    return job->job->wait(Deadline(timeout_ms), json);
  });
}

int canopy_job_cancel(canopy_job* job) {
  using namespace canopy::c_api;
  return guarded([&] {
    required(job, "job")->node->require_open();
    job->job->interrupt();
  });
}

void canopy_job_free(canopy_job* job) {
  if (job != nullptr && job->node->is_open()) canopy_job_cancel(job);
  canopy::c_api::free_handle(job);
}
