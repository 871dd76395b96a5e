// Calls this daemon's gateway from within the process, as the owner of its queues and topics.
// Every call completes within a time limit, even if the store hangs. Used on one executor.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include <canopy/gateway.hpp>

#include "base/time.hpp"
#include "clients/web/transport/response.hpp"
#include "gateway/aws/front.hpp"
#include "storage/queue/handlers/survey.hpp"

namespace canopy::web {

class GatewayClient : public std::enable_shared_from_this<GatewayClient> {
 public:
  using SurveyOutcome = boost::system::result<queue::Survey, queue::Error>;
  using SurveyHandler = std::function<void(const SurveyOutcome&)>;

  // The gateway must outlive this object.
  GatewayClient(boost::asio::any_io_executor executor, Gateway& gateway);

  Gateway& target() const noexcept { return gateway_; }
  const gateway::Shared& shared() const noexcept { return shared_; }

  // Performs an action whose parameters and result are in AWS's JSON form.
  void call(std::string_view action, std::string_view parameters, const gateway::Identity& owner,
            std::function<void(Response)> done);

  // Runs a command of gateway/cluster/storage_commands.hpp. A result has one body, in JSON.
  void call_storage(std::string_view command, std::string_view parameters,
                    std::function<void(const queue::Outcome&)> done);

  // Concurrent callers share one survey, and a large one is reused for a second.
  void survey(SurveyHandler done);

  // Fails the calls whose deadline is not after `now`.
  void expire(MonoTime now);

 private:
  using OutcomeHandler = std::function<void(const queue::Outcome&)>;
  class Relay;
  struct Pending {
    MonoTime deadline;
    OutcomeHandler done;
  };

  void submit(queue::Caller caller, queue::Action action, Duration timeout, OutcomeHandler done);
  void complete(std::uint64_t number, const queue::Outcome& outcome);

  const boost::asio::any_io_executor executor_;
  Gateway& gateway_;
  gateway::Shared& shared_;
  gateway::Front front_;
  std::map<std::uint64_t, Pending> pending_;
  std::uint64_t calls_ = 0;
  std::vector<SurveyHandler> awaiting_survey_;
  SurveyOutcome survey_;
  MonoTime survey_expires_{};
};

}  // namespace canopy::web
