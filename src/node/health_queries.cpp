#include "node/health_queries.hpp"

#include "node/diagnostics/missing_groups_query.hpp"
#include "node/start_operation.hpp"

namespace canopy::node {

void HealthQueries::assess(Node& node, Effort effort, DaemonFacts daemon,
                           detail::Completion<Health> done) {
  const NodeFacts known{.files = node.core_->inspect_files(effort), .daemon = std::move(daemon)};
  detail::start_on(node.core_, node.executor_, std::move(done), 0,
                   [effort, known](Overlay& overlay, const auto& operation) {
                     overlay.assess(effort, known, [operation](auto error, Health health) {
                       operation->complete(error, std::move(health));
                     });
                   });
}

bool HealthQueries::observe(Node& node, std::vector<Counter> counters) {
  return node.core_->mailbox().post(
             [core = node.core_.get(), counters = std::move(counters)] {
               core->overlay().observe(counters);
             },
             0) == Mailbox::Posted::taken;
}

void HealthQueries::share_file(Node& node, std::string flag, std::string digest) {
  node.core_->mailbox().post_always(
      [core = node.core_.get(), flag = std::move(flag), digest = std::move(digest)] {
        core->overlay().doctor().share_file(flag, digest);
      });
}

void HealthQueries::traffic(Node& node, TrafficOptions options, detail::Completion<Traffic> done) {
  detail::start_on(node.core_, node.executor_, std::move(done), 0,
                   [options = std::move(options)](Overlay& overlay, const auto& operation) {
                     overlay.traffic().start(options, operation);
                   });
}

void HealthQueries::subscribers(Node& node, GroupName group, std::string token,
                                detail::Completion<SubscriberList> done) {
  detail::start_on(node.core_, node.executor_, std::move(done), 0,
                   [group = std::move(group), token = std::move(token)](Overlay& overlay,
                                                                        const auto& operation) {
                     overlay.subscribers().list(group, token, operation);
                   });
}

void HealthQueries::forget(Node& node, std::string name, detail::Completion<bool> done) {
  detail::start_on(node.core_, node.executor_, std::move(done), 0,
                   [name = std::move(name)](Overlay& overlay, const auto& operation) {
                     overlay.name_sync().forget_everywhere(
                         name, [operation](bool known) { operation->complete({}, known); });
                   });
}

void perform(Overlay& overlay, MissingGroupsQuery /*query*/,
             const std::shared_ptr<Operation<bool>>& done) {
  done->complete({}, overlay.may_lack_groups());
}

}  // namespace canopy::node

template void canopy::detail::NodeRef::run(node::MissingGroupsQuery, Completion<bool>) const;
