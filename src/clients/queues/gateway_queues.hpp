// Implements Queues with the gateway in this process. Used on one io_context's thread.
#pragma once

#include <map>

#include <boost/asio/io_context.hpp>

#include <canopy/gateway.hpp>

#include "base/certificate_term.hpp"
#include "clients/queues/shared_reading.hpp"
#include "clients/session/queues.hpp"
#include "gateway/aws/front.hpp"
#include "gateway/aws/pending_call.hpp"
#include "gateway/log_usage.hpp"
#include "storage/queue/handlers/survey.hpp"
#include "storage/topic/state/traffic.hpp"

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
  // A survey of the queues whose names start with the prefix.
  void search(std::string_view prefix, SurveyHandler done);
  // These cover the partitions that this gateway serves.
  void log_usage(SharedReading<node::LogUsage>::Handler done) { log_usage_->get(std::move(done)); }
  void topic_traffic(SharedReading<topic::TrafficReport>::Handler done) {
    topic_traffic_->get(std::move(done));
  }
  void rates(ResultHandler done) override;
  // Fails the calls in progress.
  void fail_all();

  void add_bridge(BridgeSpec spec, detail::Completion<BridgeInfo> done) override;
  void remove_bridge(BridgeSpec spec, UnstoredMessages unstored,
                     detail::Completion<> done) override;
  void list_bridges(detail::Completion<std::vector<BridgeInfo>> done) override;

  std::future<void> checkpoint(const std::string& directory) override;
  std::string checkpoint_omission() const override;
  std::vector<Counter> counters() const override { return gateway_.counters(); }
  std::string problem() const override { return gateway_.problem(); }
  boost::json::object describe() const override;
  CertificateTerm certificate_term() const;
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
  const std::shared_ptr<SharedReading<node::LogUsage>> log_usage_;
  const std::shared_ptr<SharedReading<topic::TrafficReport>> topic_traffic_;
  std::map<CallId, std::shared_ptr<Pending>> pending_;
  CallId last_id_ = 0;
  std::vector<SurveyHandler> awaiting_survey_;
  SurveyOutcome survey_;
  MonoTime survey_expires_{};
};

}  // namespace canopy::clients
