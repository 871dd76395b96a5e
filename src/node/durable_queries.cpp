// The public operations on the log of a durable group.
#include "base/text.hpp"
#include "node/bridge_announcement.hpp"
#include "node/start_operation.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/durable/epochs.hpp"
#include "overlay/durable/parts.hpp"
#include "overlay/peer/log_trimming.hpp"

namespace canopy::node {
namespace {

// The functions that trim a log replace the kind.
durable::Call call_with(wire::Right right, const OperationContext& node,
                        const wire::GroupName& name, const std::string& secret,
                        durable::Call::Kind kind = durable::Call::PROBE) {
  const Id id = scribe::group_id(name, Id::bits);
  const wire::ProofRef proof = node.scribe().access_control().prove(id, right, token_key(secret));
  return durable::make_call(kind, name, proof);
}

}  // namespace

void perform(LocalPeer& overlay, const detail::CommitQuery& query,
             const std::shared_ptr<Operation<>>& done) {
  const auto& [group, consumer, position, secret] = query;
  const OperationContext& node = overlay.context();
  const wire::GroupName name = node.full_name(group);
  if (node.refuse(done, &name) || !done->commit()) return;
  if (!is_valid_name(consumer)) return done->fail(errc::bad_name);
  durable::Call call = call_with(wire::Right::join, node, name, secret,
                                 position ? durable::Call::COMMIT : durable::Call::FORGET);
  call.set_consumer(consumer);
  if (position) {
    call.set_epoch(position->epoch);
    call.set_position(position->sequence);
  }
  overlay.durable_peer().client.call(std::move(call), [done](durable::Answer&& answer) {
    if (answer.error() != 0) return done->fail(durable::error_code_of(answer));
    done->complete({});
  });
  node.after_input();
}

void perform(LocalPeer& overlay, const detail::HistoryQuery& query,
             const std::shared_ptr<Operation<GroupHistory>>& done) {
  const auto& [group, secret] = query;
  const OperationContext& node = overlay.context();
  const wire::GroupName name = node.full_name(group);
  if (node.refuse(done, &name)) return;
  const auto described = [done](durable::Answer&& answer) {
    if (answer.error() != 0) return done->fail(durable::error_code_of(answer));
    const durable::Head& head = answer.head();
    const Retention retention = retention_of(head);
    const std::uint64_t epoch = durable::position_in(head, head.last()).epoch;
    GroupHistory found{epoch, head.first(), head.last(), head.bytes(), retention, {}};
    for (const auto& consumer : answer.consumers()) {
      found.consumers[consumer.name()] = consumer.position();
      if (consumer.has_filter()) found.consumer_filters[consumer.name()] = consumer.filter();
    }
    found.subjects.assign(answer.subjects().patterns().begin(), answer.subjects().patterns().end());
    done->complete({}, std::move(found));
  };
  overlay.durable_peer().client.call(
      call_with(wire::Right::join, node, name, secret, durable::Call::DESCRIBE), described);
  node.after_input();
}

void perform(LocalPeer& overlay, const detail::RetentionQuery& query,
             const std::shared_ptr<Operation<Retention>>& done) {
  const OperationContext& node = overlay.context();
  const wire::GroupName name = node.full_name(query.group);
  if (node.refuse(done, &name) || !done->commit()) return;
  if (query.change.age && query.change.age->count() < 0) return done->fail(errc::limit);
  set_retention(overlay.durable_peer().client,
                call_with(wire::Right::manage, node, name, query.secret), query.change,
                std::bind_front(&Operation<Retention>::complete, done));
  node.after_input();
}

void perform(LocalPeer& overlay, const detail::PurgeQuery& query,
             const std::shared_ptr<Operation<PurgeResult>>& done) {
  const OperationContext& node = overlay.context();
  const wire::GroupName name = node.full_name(query.group);
  if (node.refuse(done, &name) || !done->commit()) return;
  purge_log(overlay.durable_peer().client, call_with(wire::Right::manage, node, name, query.secret),
            query.before, std::bind_front(&Operation<PurgeResult>::complete, done));
  node.after_input();
}

void perform(LocalPeer& overlay, BridgeAnnouncement /*announcement*/,
             const std::shared_ptr<Operation<>>& done) {
  overlay.durable_peer().server.announce_bridge();
  overlay.context().after_input();
  done->complete({});
}

}  // namespace canopy::node

namespace canopy::detail {
template void NodeRef::run(node::BridgeAnnouncement, Completion<>) const;
template void NodeRef::run(CommitQuery, Completion<>) const;
template void NodeRef::run(HistoryQuery, Completion<GroupHistory>) const;
template void NodeRef::run(RetentionQuery, Completion<Retention>) const;
template void NodeRef::run(PurgeQuery, Completion<PurgeResult>) const;
}  // namespace canopy::detail
