// The administrative requests that have Protobuf messages of their own, which released clients
// send. A new verb needs none: see clients/session/verbs.hpp.
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include "clients/control/control_session.hpp"
#include "clients/control/control_values.hpp"
#include "clients/session/health.hpp"
#include "overlay/peer/common/values.hpp"

namespace canopy::node {
namespace {

using boost::system::error_code;

control::Failure create_failure(const error_code& error, const CreateResult& result) {
  control::Failure failure = node::to_answer(error);
  failure.set_mode(static_cast<std::uint32_t>(result.mode));
  if (error == errc::denied)
    failure.set_text(
        "access denied: if the group's root restricts group creation (--group-creators), give an "
        "authorised token with --token-file or CANOPY_TOKEN. Otherwise the group was restricted "
        "and has lost its definition, so the new one must restrict joining or publishing too");
  if (error == errc::version && error_cause(error) == ErrorCause::none)
    failure.set_text(
        "the group was created, but anyone may join and publish, because its root runs an earlier "
        "version without access lists: upgrade that peer");
  if (error == errc::mode_conflict && error_cause(error) == ErrorCause::none)
    *failure.mutable_text() +=
        fmt::format(": it is {0}, and a mode cannot be changed. Use `--mode {0}` or another name",
                    to_string(result.mode));
  return failure;
}

control::Retention retention_answer(const Retention& limits) {
  control::Retention answer;
  answer.set_age_ms(static_cast<std::uint64_t>(limits.age.count()));
  answer.set_bytes(limits.bytes);
  return answer;
}

control::Done create_answer(const CreateResult& result) {
  control::Done answer = done_answer(result.existed, result.mode);
  if (result.retention) *answer.mutable_retention() = retention_answer(*result.retention);
  answer.set_retention_differs(result.retention_differs);
  answer.set_access_differs(result.access_differs);
  answer.set_flow_differs(result.flow_differs);
  answer.set_subjects_differ(result.subjects_differ);
  return answer;
}

control::AnswerEnvelope history_answer(const GroupHistory& history) {
  control::AnswerEnvelope envelope;
  control::History& answer = *envelope.header.mutable_history();
  answer.set_epoch(history.epoch);
  answer.set_first(history.first);
  answer.set_last(history.last);
  answer.set_bytes(history.bytes);
  *answer.mutable_retention() = retention_answer(history.retention);
  answer.mutable_subjects()->Add(history.subjects.begin(), history.subjects.end());
  for (const auto& [name, position] : history.consumers) {
    control::Counter& consumer = *answer.add_consumers();
    consumer.set_name(name);
    consumer.set_value(position);
  }
  for (const auto& [name, filter] : history.consumer_filters) {
    control::ConsumerFilter& stored = *answer.add_consumer_filters();
    stored.set_consumer(name);
    stored.set_filter(filter);
  }
  return envelope;
}

control::Diagnosis diagnosis_answer(const Health& health) {
  control::Diagnosis diagnosis;
  for (const Finding& finding : health.assessment.findings) {
    control::Finding& out = *diagnosis.add_findings();
    out.set_check(finding.check);
    out.set_severity(to_string(finding.severity));
    out.set_message(finding.message);
    out.set_remedy(finding.remedy);
  }
  return diagnosis;
}

// Every command needs the cluster's name, and one that reconnects needs the state.
control::Status reduced_status(const control::Status& whole) {
  control::Status status;
  *status.mutable_self() = whole.self();
  status.set_state(whole.state());
  status.set_version(whole.version());
  status.set_cluster(whole.cluster());
  status.set_rights_may_be_stale(whole.rights_may_be_stale());
  status.set_reduced(true);
  return status;
}

std::optional<StreamPosition> position_to_commit(const control::Commit& request) {
  if (!request.has_position()) return std::nullopt;
  return StreamPosition{request.position().epoch(), request.position().sequence()};
}

}  // namespace

bool ControlSession::dispatch_typed(RequestId id, const control::Request& request) {
  using Request = control::Request;
  Node& node = host_->hub.node;
  const auto done = [] { return done_answer(); };
  const auto whole = [](const auto& result) { return to_answer(result); };
  const auto paged = [](const auto& result) { return to_answers(result); };
  switch (request.what_case()) {
    case Request::kStatus: on_status(id); break;
    case Request::kCreate: on_create(id, request.create()); break;
    case Request::kDiagnose:
      clients::assess(host_->hub, Effort::fresh, answers(id, diagnosis_answer));
      break;
    case Request::kRing: node.async_ring(answers(id, paged)); break;
    case Request::kGroups: node.async_groups(answers(id, paged)); break;
    case Request::kRoute:
      node.async_route(
          to_key(control::id_of(request.route())),
          answers(id, [&node](const Route& route) { return to_answer(route, node.self()); }));
      break;
    case Request::kTree:
      node.async_tree(group_named_by(request.tree()), request.tree().token(), answers(id, paged));
      break;
    case Request::kMembers:
      node.async_member_count(
          group_named_by(request.members().group()), request.members().token(),
          answers(id, [group = request.members().group()](const MemberCount& count) {
            control::MemberCount answer;
            *answer.mutable_group() = group;
            answer.set_members(count.members);
            answer.set_complete(count.complete);
            return answer;
          }));
      break;
    case Request::kCommit:
      node.async_commit(group_named_by(request.commit().group()), request.commit().consumer(),
                        position_to_commit(request.commit()), request.commit().token(),
                        answers(id, done));
      break;
    case Request::kHistory:
      node.async_history(group_named_by(request.history().group()), request.history().token(),
                         answers(id, history_answer));
      break;
    case Request::kAccess:
      node.async_access(group_named_by(request.access()), answers(id, whole));
      break;
    case Request::kSetAccess:
      node.async_set_access(group_named_by(request.set_access().group()),
                            request.set_access().version(),
                            to_access_list(request.set_access().access()),
                            request.set_access().token(), answers(id, whole));
      break;
    case Request::kDeleteGroup:
      node.async_delete_group(group_named_by(request.delete_group().group()),
                              request.delete_group().token(), answers(id, done));
      break;
    case Request::kAddBridge:
      if (!has_queues(id)) break;
      host_->hub.queues->add_bridge(
          group_named_by(request.add_bridge().group()), request.add_bridge().queue(),
          request.add_bridge().filter(),
          request.add_bridge().by_key() ? MessageGroups::by_key : MessageGroups::by_publisher,
          answers(id, [](const BridgeInfo& bridge) { return to_answers(std::vector{bridge}); }));
      break;
    case Request::kRemoveBridge:
      if (!has_queues(id)) break;
      host_->hub.queues->remove_bridge(
          group_named_by(request.remove_bridge().group()), request.remove_bridge().queue(),
          request.remove_bridge().filter(),
          request.remove_bridge().force() ? UnstoredMessages::discard : UnstoredMessages::keep,
          answers(id, done));
      break;
    case Request::kBridges:
      if (has_queues(id)) host_->hub.queues->list_bridges(answers(id, paged));
      break;
    default: return false;
  }
  return true;
}

// The body has the problems of the assessment, in JSON. Earlier releases ignore it.
void ControlSession::on_status(RequestId id) {
  const bool may_read = session_.client().may(clients::Rights::inspect);
  clients::assess(
      host_->hub, Effort::none, answers(id, [host = host_, may_read](const Health& health) {
        NodeStatus status = health.status;
        if (host->hub.stopping && status.state == NodeState::active)
          status.state = NodeState::departing;
        if (!may_read) return control::make_answer(reduced_status(to_answer(status)));
        for (const Counter& counter : clients::listener_counters(host->hub))
          status.counters.push_back(counter);
        if (host->hub.queues)
          for (const Counter& counter : host->hub.queues->counters())
            status.counters.push_back(counter);
        return control::make_answer(
            to_answer(status),
            Buffer::copy_of(serialize(clients::describe_health(health.assessment, true))));
      }));
}

void ControlSession::on_create(RequestId id, const control::Create& request) {
  CreateOptions options;
  options.mode = static_cast<GroupMode>(control::mode_of(request.mode()));
  if (request.ignore_subscribers()) options.flow = FlowPolicy::drop;
  if (request.has_retention())
    options.retention = {std::chrono::milliseconds(request.retention().age_ms()),
                         request.retention().bytes()};
  if (request.has_access()) options.access = to_access_list(request.access());
  options.token = request.token();
  options.subjects.assign(request.subjects().begin(), request.subjects().end());
  const auto created =
      bound(id, [id](ControlSession& self, error_code error, const CreateResult& result) {
        self.end(id);
        if (error) return self.send(id, create_failure(error, result));
        self.send(id, create_answer(result));
      });
  host_->hub.node.async_create(group_named_by(request), std::move(options),
                               boost::asio::bind_cancellation_slot(slot(id), created));
}

}  // namespace canopy::node
