#include "clients/queues/gateway_queues.hpp"

#include <algorithm>
#include <utility>

#include <boost/asio/steady_timer.hpp>

#include "gateway/aws/failure.hpp"
#include "gateway/aws/queue_url.hpp"
#include "gateway/cluster/storage_calls.hpp"
#include "gateway/gateway_core.hpp"
#include "io/clock.hpp"
#include "io/entropy.hpp"
#include "io/log.hpp"
#include "storage/dispatch/request.hpp"
#include "storage/queue/api/arn.hpp"
#include "storage/store/checkpoint.hpp"

namespace canopy::clients {
namespace {

constexpr auto survey_timeout = std::chrono::seconds(4);  // below Prometheus's default of 10 s
constexpr std::size_t large_survey_queues = 100;
constexpr std::size_t region_bytes_max = 64;

// Measuring reads every log, so the more there are, the longer a result is reused.
Duration log_usage_lifetime(const node::LogUsage& usage) {
  if (usage.log_count < large_survey_queues) return {};
  return std::chrono::milliseconds(std::min<std::uint64_t>(usage.log_count * 3, 60'000));
}

Duration topic_traffic_lifetime(const topic::TrafficReport& report) {
  return std::chrono::seconds(report.complete ? 0 : 1);
}

queue::Error store_silence() {
  return {queue::ErrorCode::service_unavailable,
          "The store did not answer in time. A change may still take effect."};
}

bool is_region(std::string_view text) {
  return text.size() <= region_bytes_max && !queue::is_hidden_region(text) &&
         std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

void check_queue_of(gateway::Work& work, const gateway::AccessRules& defaults,
                    const Queues::Call& call) {
  const queue::QueueName* queue = routing::queue_of(work.action);
  if (queue == nullptr) return call.check_queue({}, false);
  call.check_queue(queue->name, queue->account == defaults.default_account &&
                                    queue->region == defaults.default_region &&
                                    work.caller.account == defaults.default_account);
  work.caller.creates_on_first_use = false;
}

void report_failure(const gateway::Failure& failure, const Queues::Answered& done) {
  gateway::Answer answer = gateway::write_failure(gateway::Protocol::json, failure, {});
  done(answer.status, std::move(answer.body));
}

}  // namespace

struct GatewayQueues::Pending final : gateway::PendingCall::Owner {
  Pending(GatewayQueues& owner, CallId number, OnOutcome handler)
      : queues(owner), id(number), done(std::move(handler)) {}
  ~Pending() {
    if (call) call->abandon();
  }
  void on_outcome(queue::Outcome outcome) override {
    call.reset();
    queues.complete(id, outcome);
  }

  GatewayQueues& queues;
  const CallId id;
  const OnOutcome done;
  std::shared_ptr<gateway::PendingCall> call =
      std::make_shared<gateway::PendingCall>(queues.mailbag_, queues.shared_.service);
  boost::asio::steady_timer timer{queues.io_};
};

GatewayQueues::GatewayQueues(boost::asio::io_context& io, Gateway& gateway)
    : io_(io),
      gateway_(gateway),
      shared_(gateway.core().shared()),
      front_(shared_, node::system_entropy()),
      mailbag_(std::make_shared<gateway::Mailbag>(
          std::shared_ptr<boost::asio::io_context>(std::shared_ptr<void>(), &io), shared_.service)),
      log_usage_(std::make_shared<SharedReading<node::LogUsage>>(
          io, std::bind_front(&detail::GatewayCore::measure_logs, &gateway.core()),
          log_usage_lifetime)),
      topic_traffic_(std::make_shared<SharedReading<topic::TrafficReport>>(
          io, std::bind_front(&detail::GatewayCore::measure_topics, &gateway.core()),
          topic_traffic_lifetime)) {}

GatewayQueues::~GatewayQueues() { mailbag_->close(); }

gateway::Identity GatewayQueues::owner_of(const Call& call) const {
  const gateway::AccessRules& defaults = shared_.options.access;
  return {queue::Caller::local_root(call.account.empty() ? defaults.default_account : call.account),
          call.region.empty() ? defaults.default_region : call.region};
}

Queues::CallId GatewayQueues::call(const Call& call, Answered done) {
  const auto refuse = [&done](const std::string& value, const char* name, const char* rule) {
    report_failure(gateway::invalid_parameter(value, name, rule), done);
    return CallId();
  };
  if (!call.account.empty() && !queue::is_account_id(call.account))
    return refuse(call.account, "account", "Must be twelve digits.");
  if (!is_region(call.region)) return refuse(call.region, "region", "Must be a short name.");
  if (constexpr std::string_view storage = "Storage."; call.action.starts_with(storage)) {
    Call command = call;
    command.action.remove_prefix(storage.size());
    return call_storage(command, [done](const queue::Outcome& outcome) {
      if (!outcome) return report_failure(gateway::failure_of(outcome.error()), done);
      done(200, std::string(get<queue::ExtensionResult>(*outcome).bodies.at(0).view()));
    });
  }
  const auto answer = [done](gateway::Answer ready) { done(ready.status, std::move(ready.body)); };
  auto taken = front_.take_call(call.action, call.parameters, owner_of(call), gateway_.url());
  if (auto* ready = std::get_if<gateway::Answer>(&taken)) {
    answer(std::move(*ready));
    return 0;
  }
  auto& work = std::get<gateway::Work>(taken);
  if (call.check_queue) check_queue_of(work, shared_.options.access, call);
  return submit(std::move(work.caller), std::move(work.action), call.timeout,
                [this, reply = std::move(work.reply), answer](const queue::Outcome& outcome) {
                  answer(front_.finish(reply, outcome));
                });
}

Queues::CallId GatewayQueues::call_storage(const Call& call, OnOutcome done) {
  const gateway::Identity owner = owner_of(call);
  auto action = node::storage_call(
      call.action, call.parameters,
      shared_.options.local_place(owner.region, owner.caller.account, gateway_.url()));
  if (action) return submit(owner.caller, std::move(*action), call.timeout, std::move(done));
  done(action.error());
  return 0;
}

void GatewayQueues::survey(SurveyHandler done) {
  if (net::mono_now() < survey_expires_) return done(survey_);
  awaiting_survey_.push_back(std::move(done));
  if (awaiting_survey_.size() > 1) return;
  search({}, [this](const SurveyOutcome& outcome) {
    survey_ = outcome;
    if (survey_ && survey_->queues.size() >= large_survey_queues)
      survey_expires_ = net::mono_now() + std::chrono::seconds(1);
    for (const SurveyHandler& waiting : std::exchange(awaiting_survey_, {})) waiting(survey_);
  });
}

void GatewayQueues::search(std::string_view prefix, SurveyHandler done) {
  queue::ExtensionCall request;
  request.extension = queue::survey_extension;
  request.body = Buffer::copy_of(prefix);
  submit(owner_of({}).caller, std::move(request), survey_timeout,
         [done = std::move(done)](const queue::Outcome& outcome) {
           if (!outcome && outcome.error().message == store_silence().message)
             return done(queue::Error{outcome.error().code, "The store did not answer in time."});
           if (!outcome) return done(outcome.error());
           done(queue::decode_survey(get<queue::ExtensionResult>(*outcome)));
         });
}

Queues::CallId GatewayQueues::submit(queue::Caller caller, queue::Action action, Duration timeout,
                                     OnOutcome done) {
  const CallId id = ++last_id_;
  const auto pending = pending_[id] = std::make_shared<Pending>(*this, id, std::move(done));
  pending->call->begin(*pending, std::move(caller), std::move(action));
  if (timeout == Duration()) return id;
  pending->timer.expires_after(timeout);
  pending->timer.async_wait([this, id, weak = std::weak_ptr(pending)](boost::system::error_code) {
    if (!weak.expired()) complete(id, store_silence());
  });
  return id;
}

void GatewayQueues::complete(CallId id, const queue::Outcome& outcome) {
  pending_.extract(id).mapped()->done(outcome);
}

void GatewayQueues::cancel(CallId id) { pending_.erase(id); }

void GatewayQueues::fail_all() {
  while (!pending_.empty()) complete(pending_.begin()->first, store_silence());
  topic_traffic_->answer();
  log_usage_->answer();
}

void GatewayQueues::add_bridge(BridgeSpec spec, detail::Completion<BridgeInfo> done) {
  gateway_.async_add_bridge(std::move(spec), std::move(done));
}

void GatewayQueues::remove_bridge(BridgeSpec spec, UnstoredMessages unstored,
                                  detail::Completion<> done) {
  gateway_.async_remove_bridge(std::move(spec), unstored, std::move(done));
}

void GatewayQueues::list_bridges(detail::Completion<std::vector<BridgeInfo>> done) {
  gateway_.async_bridges(std::move(done));
}

std::future<void> GatewayQueues::checkpoint(const std::string& directory) {
  const auto task = std::make_shared<std::packaged_task<void(store::KeyValueStore*)>>(
      [directory](store::KeyValueStore* open) {
        const MonoTime began = net::mono_now();
        store::write_checkpoint(open, directory);
        log::info("backup: the checkpoint paused the queues for {} ms",
                  (net::mono_now() - began) / std::chrono::milliseconds(1));
      });
  std::future<void> done = task->get_future();
  gateway_.core().with_store([task](store::KeyValueStore* open) { (*task)(open); });
  return done;
}

std::string GatewayQueues::checkpoint_omission() const { return gateway_.core().backup_omission(); }

CertificateTerm GatewayQueues::certificate_term() const {
  return gateway_.core().certificate_term();
}

boost::json::object GatewayQueues::describe() const {
  const gateway::Identity owner = owner_of({});
  return {{"url", gateway_.url()}, {"account", owner.caller.account}, {"region", owner.region}};
}

}  // namespace canopy::clients
