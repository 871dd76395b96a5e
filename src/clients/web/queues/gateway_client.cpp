#include "clients/web/queues/gateway_client.hpp"

#include <utility>

#include <boost/asio/post.hpp>

#include "gateway/cluster/storage_calls.hpp"
#include "gateway/gateway_core.hpp"
#include "io/clock.hpp"
#include "io/entropy.hpp"

namespace canopy::web {
namespace {

constexpr auto survey_timeout = std::chrono::seconds(4);  // below Prometheus's default of 10 s
constexpr auto action_timeout = std::chrono::seconds(30);
constexpr std::size_t large_survey_queues = 100;

Response from_answer(gateway::Answer answer) {
  return {answer.status, "application/json", answer.body.empty() ? "{}" : std::move(answer.body)};
}

}  // namespace

// Carries an outcome from the store's thread to the executor.
class GatewayClient::Relay final : public gateway::Call {
 public:
  Relay(GatewayClient& client, std::uint64_t number)
      : executor_(client.executor_), client_(client.weak_from_this()), number_(number) {}

  bool cancelled() const noexcept override { return false; }
  void done(queue::Outcome outcome) override {
    boost::asio::post(executor_, [weak = client_, number = number_, result = std::move(outcome)] {
      if (const auto client = weak.lock()) client->complete(number, result);
    });
  }

 private:
  const boost::asio::any_io_executor executor_;
  const std::weak_ptr<GatewayClient> client_;
  const std::uint64_t number_;
};

GatewayClient::GatewayClient(boost::asio::any_io_executor executor, Gateway& gateway)
    : executor_(std::move(executor)),
      gateway_(gateway),
      shared_(gateway.core().shared()),
      front_(shared_, node::system_entropy()) {}

void GatewayClient::call(std::string_view action, std::string_view parameters,
                         const gateway::Identity& owner, std::function<void(Response)> done) {
  auto taken = front_.take_call(action, parameters, owner, gateway_.url());
  if (auto* answer = std::get_if<gateway::Answer>(&taken))
    return done(from_answer(std::move(*answer)));
  auto& work = std::get<gateway::Work>(taken);
  submit(std::move(work.caller), std::move(work.action), action_timeout,
         [this, reply = std::move(work.reply), done = std::move(done)](
             const queue::Outcome& outcome) { done(from_answer(front_.finish(reply, outcome))); });
}

void GatewayClient::call_storage(std::string_view command, std::string_view parameters,
                                 std::function<void(const queue::Outcome&)> done) {
  const auto& defaults = shared_.options.access;
  auto action =
      node::storage_call(command, parameters,
                         shared_.options.local_place(defaults.default_region,
                                                     defaults.default_account, gateway_.url()));
  if (!action) return done(action.error());
  submit(queue::Caller::local_root(defaults.default_account), std::move(*action), action_timeout,
         std::move(done));
}

void GatewayClient::survey(SurveyHandler done) {
  if (net::mono_now() < survey_expires_) return done(survey_);
  awaiting_survey_.push_back(std::move(done));
  if (awaiting_survey_.size() > 1) return;
  const auto finished = [this](const queue::Outcome& outcome) {
    if (outcome)
      survey_ = queue::decode_survey(std::get<queue::ExtensionResult>(*outcome));
    else
      survey_ = outcome.error();
    if (survey_ && survey_->queues.size() >= large_survey_queues)
      survey_expires_ = net::mono_now() + std::chrono::seconds(1);
    for (const SurveyHandler& waiting : std::exchange(awaiting_survey_, {})) waiting(survey_);
  };
  queue::ExtensionCall request;
  request.extension = queue::survey_extension;
  submit(queue::Caller::local_root(shared_.options.access.default_account), std::move(request),
         survey_timeout, finished);
}

void GatewayClient::submit(queue::Caller caller, queue::Action action, Duration timeout,
                           OutcomeHandler done) {
  pending_[++calls_] = {net::mono_now() + timeout, std::move(done)};
  shared_.service.call(std::move(caller), std::move(action),
                       std::make_shared<Relay>(*this, calls_));
}

void GatewayClient::complete(std::uint64_t number, const queue::Outcome& outcome) {
  if (const auto entry = pending_.extract(number)) entry.mapped().done(outcome);
}

void GatewayClient::expire(MonoTime now) {
  for (auto next = pending_.begin(); next != pending_.end();) {
    const auto& [number, pending] = *next++;
    if (pending.deadline <= now)
      complete(number,
               queue::Error{queue::ErrorCode::service_unavailable,
                            "The store did not answer in time. A change may still take effect."});
  }
}

}  // namespace canopy::web
