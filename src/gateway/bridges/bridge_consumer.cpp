// The part of Bridges that keeps a consumer in the log of a durable group. The consumer shows the
// bridge's lag, and makes the group's deletion wait. A bridge never resumes from it: the position
// that is stored with the queue says what the queue has.
#include <fmt/format.h>

#include "gateway/bridges/bridge.hpp"
#include "io/entropy.hpp"
#include "overlay/durable/bridge_progress.hpp"
#include "storage/topic/api/call.hpp"

namespace canopy::detail {

using boost::system::error_code;

namespace {

constexpr std::chrono::milliseconds commit_pause{200};
constexpr std::chrono::milliseconds failed_commit_pause{2000};

}  // namespace

// Gateways with separate stores may have queues of the same name. A bridge that ends with its
// process gets no consumer, because nobody would remove that.
std::string Bridges::new_consumer(const Bridge& bridge) const {
  if (!mark_ && !waiting_) return {};
  return fmt::format("{}{:08x}", durable::bridge_consumer_stem(bridge.subscriber_name()),
                     static_cast<std::uint32_t>(node::system_entropy()));
}

void Bridges::tell_log(const Bridge& bridge, std::optional<StreamPosition> position,
                       Completion<> done) {
  node_.run(
      CommitQuery{relative_name(bridge.group, cluster_), bridge.cursor, position, token_of(bridge)},
      std::move(done));
}

void Bridges::commit(const BridgePtr& bridge) {
  if (bridge->is_committing || !bridge->owes_commit()) return;
  bridge->is_committing = true;
  const StreamPosition position = bridge->stored_position;
  tell_log(*bridge, position,
           bound(bridge, [position](Bridges& self, const BridgePtr& one, error_code error) {
             if (!error) one->committed = position;
             self.later(one, one->commit_timer, error ? failed_commit_pause : commit_pause,
                        &Bridges::commit_again);
           }));
}

void Bridges::commit_again(const BridgePtr& bridge) {
  bridge->is_committing = false;
  commit(bridge);
}

// If this fails, the consumer stays until the user removes it, as a refused deletion advises.
void Bridges::forget_consumer(Bridge& bridge) {
  if (!bridge.has_consumer()) return;
  tell_log(bridge, std::nullopt, [](error_code) {});
  bridge.cursor.clear();
}

}  // namespace canopy::detail
