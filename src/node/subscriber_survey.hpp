// Lists the cluster's subscribers of one name, and answers other peers that do. For the overlay's
// thread.
//
// Every peer reports its own subscriptions. The logs that store the name add their consumers, and
// the name's access list decides which subscribers are refused.
#pragma once

#include "node/census_taker.hpp"
#include "node/subscriber_list.hpp"
#include "overlay/peer/memberships/memberships.hpp"

namespace canopy::node {

class SubscriberSurvey {
 public:
  SubscriberSurvey(const OperationContext& node, durable::Parts& peer, CensusTaker& census,
                   Memberships& memberships);
  SubscriberSurvey(const SubscriberSurvey&) = delete;
  SubscriberSurvey& operator=(const SubscriberSurvey&) = delete;

  // Both need the right to inspect the group, if the name has one.
  void list(const GroupName& group, const std::string& token,
            const std::shared_ptr<Operation<SubscriberList>>& done);
  // Counts the peers that have a subscriber which gets the name.
  void count_members(const GroupName& group, const std::string& token,
                     const std::shared_ptr<Operation<MemberCount>>& done);

 private:
  struct Run;
  using RunPtr = std::shared_ptr<Run>;
  using Done = std::function<void(boost::system::error_code, SubscriberList)>;

  void start(const wire::GroupName& name, const std::string& token, Done done);
  interest::Matches matches_of(const wire::GroupName& name) const;
  bool is_restricted(const wire::GroupName& name) const;
  void check_rights(const RunPtr& run);
  void ask_peers(const RunPtr& run);
  void ask_log(const RunPtr& run, const std::string& log);
  void find_oldest_unread(const RunPtr& run, const durable::Call& describe, std::uint64_t position);
  void finish_if_due(Run& run);
  void answer(const durable::SubscriberRequest& request, durable::Listing& listing) const;

  const OperationContext& node_;
  durable::Parts& peer_;
  CensusTaker& census_;
  Memberships& memberships_;
  std::size_t running_ = 0;
};

}  // namespace canopy::node
