// Implements Queues with the gateway in this process. Used on one io_context's thread.
#pragma once

#include <map>

#include <boost/asio/io_context.hpp>

#include <canopy/gateway.hpp>

#include "clients/session/queues.hpp"
#include "gateway/aws/front.hpp"
#include "gateway/aws/pending_call.hpp"
#include "storage/queue/handlers/survey.hpp"

namespace canopy::clients {

class GatewayQueues final : public Queues {
 public:
  using OnOutcome = std::function<void(const queue::Outcome&)>;
  using SurveyOutcome = boost::system::result<queue::Survey, queue::Error>;
  using SurveyHandler = std::function<void(const SurveyOutcome&)>;

  // The gateway must outlive this object.
  GatewayQueues(boost::asio::io_context& io, Gateway& gateway);
  // Drops the calls in progress without an answer.
  ~GatewayQueues() override;

  CallId call(const Call& call, Answered done) override;
  // Runs a command of gateway/cluster/storage_commands.hpp. A result has one body, in JSON.
  CallId call_storage(const Call& call, OnOutcome done);
  void cancel(CallId id) override;
  // Concurrent callers share one survey, and a large one is reused for a second.
  void survey(SurveyHandler done);
  // Fails the calls in progress.
  void fail_all();

  void add_bridge(GroupName group, std::string queue, std::string filter,
                  detail::Completion<BridgeInfo> done) override;
  void remove_bridge(GroupName group, std::string queue, std::string filter,
                     detail::Completion<> done) override;
  void list_bridges(detail::Completion<std::vector<BridgeInfo>> done) override;

  std::future<void> checkpoint(const std::string& directory) override;
  std::vector<Counter> counters() const override { return gateway_.counters(); }
  std::string problem() const override { return gateway_.problem(); }
  boost::json::object describe() const override;
  const gateway::Statistics& statistics() const noexcept { return shared_.statistics; }

 private:
  struct Pending;

  gateway::Identity owner_of(const Call& call) const;
  CallId submit(queue::Caller caller, queue::Action action, Duration timeout, OnOutcome done);
  void complete(CallId id, const queue::Outcome& outcome);

  boost::asio::io_context& io_;
  Gateway& gateway_;
  gateway::Shared& shared_;
  gateway::Front front_;
  const std::shared_ptr<gateway::Mailbag> mailbag_;
  std::map<CallId, std::shared_ptr<Pending>> pending_;
  CallId last_id_ = 0;
  std::vector<SurveyHandler> awaiting_survey_;
  SurveyOutcome survey_;
  MonoTime survey_expires_{};
};

}  // namespace canopy::clients
