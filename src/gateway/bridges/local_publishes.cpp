#include "gateway/bridges/local_publishes.hpp"

#include "node/node_core.hpp"

namespace canopy::detail {

// The mailbox is closed before its node is destroyed, so its calls may refer to the node.
PublishPause::PublishPause(const std::shared_ptr<NodeCore>& node)
    : resume_([core = node.get(), mailbox = node->mailbox().shared_from_this()] {
        mailbox->post_always([core] { core->overlay().messaging().hold().resume(); });
      }) {
  node->mailbox().post_always([core = node.get(), has_leaked = has_leaked_] {
    core->overlay().messaging().hold().pause(std::chrono::seconds(5));
    core->overlay().messaging().gate().when_used([has_leaked] { *has_leaked = true; });
  });
}

PublishPause::~PublishPause() { resume_(); }

std::future<void> refuse_publishes(NodeCore& node, std::set<GroupName> groups, MonoTime deadline) {
  const auto settled = std::make_shared<std::promise<void>>();
  std::future<void> future = settled->get_future();
  if (groups.empty() || node.is_client()) return future;  // a broken promise makes it ready
  node.intake().seal();
  node.mailbox().post_always([&node, groups = std::move(groups), settled, deadline] {
    node::Messaging& messaging = node.overlay().messaging();
    messaging.gate().close(groups, [&messaging, groups, settled, deadline] {
      messaging.when_own_messages_arrived(groups, deadline, [settled] { settled->set_value(); });
    });
  });
  return future;
}

void admit_publishes(NodeCore& node) {
  if (node.is_client()) return;
  node.mailbox().post_always([&node] { node.overlay().messaging().gate().open(); });
}

}  // namespace canopy::detail
