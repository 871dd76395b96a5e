#include "clients/control/control_session.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/post.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include <canopy/error.hpp>

#include "base/mix.hpp"
#include "clients/control/control_backups.hpp"
#include "clients/control/control_values.hpp"
#include "overlay/node/convert/shared_content.hpp"
#include "overlay/node/convert/values.hpp"
#include "overlay/node/publish_intake.hpp"

namespace canopy::node {

namespace asio = boost::asio;
using boost::system::error_code;

namespace {

bool sends_messages(const control::Request& request) {
  return request.has_publish() || request.has_publish_batch() || request.has_anycast() ||
         request.queue_call().action().starts_with("SendMessage");
}

// Headers are validated when a request is decoded, so only its payload can be too large.
control::Failure request_failure(const error_code& error, const ControlLimits& limits) {
  if (error != errc::too_large) return to_answer(error);
  return failure_answer(
      errc::too_large,
      fmt::format(
          "the message is too large: this daemon accepts at most {} bytes (--limit-payload)",
          limits.payload_bytes_max));
}

template <class Named>
GroupName group_named_by(const Named& named) {
  return {named.name(), named.creator()};
}

// Holds only the request's headers and payload.
Message to_message(const control::RequestEnvelope& request) {
  wire::Content content = request.content();
  Message message;
  message.payload = payload_of(content, request.body);
  message.headers = std::move(content.headers);
  return message;
}

Ack to_public(wire::AckMode ack) {
  switch (ack) {
    case wire::AckMode::none: return Ack::none;
    case wire::AckMode::root: return Ack::root;
    case wire::AckMode::members: return Ack::members;
  }
  return Ack::root;
}

control::Failure publish_failure(const error_code& error, const PublishResult& result,
                                 const ControlLimits& limits) {
  control::Failure failure = request_failure(error, limits);
  if (result.retry_after > std::chrono::milliseconds(0)) {
    failure.set_text(fmt::format(
        "this peer exceeds the publish rate limit of the group's root: try again in {} ms",
        result.retry_after.count()));
  }
  return failure;
}

control::Failure create_failure(const error_code& error, const CreateResult& result) {
  control::Failure failure = to_answer(error);
  if (error == errc::denied)
    failure.set_text(
        "access denied: the group's root restricts group creation (--group-creators): give an "
        "authorised token with --token-file or CANOPY_TOKEN");
  if (error == errc::version)
    failure.set_text(
        "the group was created, but anyone may join and publish, because its root runs an earlier "
        "version without access lists: upgrade that peer");
  if (error == errc::mode_conflict)
    *failure.mutable_text() +=
        fmt::format(": it is {0}, and a mode cannot be changed. Use `--mode {0}` or another name",
                    to_string(result.mode));
  return failure;
}

}  // namespace

ControlSession::ControlSession(std::shared_ptr<ControlHost> host,
                               std::shared_ptr<net::FrameChannel> channel, std::uint64_t number)
    : host_(std::move(host)),
      channel_(std::move(channel)),
      number_(number),
      outbox_(*channel_),
      subscriptions_(*host_, outbox_, number) {}

bool ControlSession::is_sending() const noexcept {
  return std::ranges::any_of(operations_, [](const auto& entry) { return entry.second.sends; });
}

void ControlSession::start(std::function<void(std::string_view)> ended) {
  ended_ = std::move(ended);
  net::ChannelHandlers handlers;
  handlers.frame = [self = shared_from_this()](const wire::Frame& frame) { self->on_frame(frame); };
  handlers.writable = [self = shared_from_this()] { self->on_writable(); };
  handlers.closed = [self = shared_from_this()](std::string_view reason) {
    self->on_closed(reason);
  };
  channel_->start(std::move(handlers));
}

void ControlSession::finish() {
  if (!open_) return;
  ended_ = nullptr;
  give_up();
  channel_->finish();
}

void ControlSession::on_closed(std::string_view reason) {
  if (!open_) return;
  give_up();
  channel_->close();
  if (const auto ended = std::exchange(ended_, nullptr)) ended(reason);
}

// Handlers of cancelled operations find their request gone and do nothing.
void ControlSession::give_up() {
  open_ = false;
  subscriptions_.cancel_all();
  host_->backups->release(number_);
  for (auto& [id, operation] : std::exchange(operations_, {}))
    operation.cancel->emit(asio::cancellation_type::terminal);
}

void ControlSession::on_frame(const wire::Frame& frame) {
  ++host_->counters.requests;
  auto decoded = control::decode_request(frame);
  if (!decoded) {
    ++host_->counters.malformed;
    return on_closed(decoded.error().reason);
  }
  const RequestId id = decoded->header.id();
  if (!decoded->header.has_cancel() && (operations_.contains(id) || subscriptions_.contains(id))) {
    ++host_->counters.malformed;
    return on_closed(fmt::format("duplicate request id {}", id));
  }
  const bool sends = sends_messages(decoded->header);
  if (sends && host_->draining) {
    control::Failure refusal = to_answer(make_error_code(errc::shutting_down));
    refusal.set_not_started(true);
    send(id, std::move(refusal));
  } else {
    dispatch(id, *decoded);
    if (sends && operations_.contains(id)) operations_.at(id).sends = true;
  }
  update_reading();
}

// --- Requests ---

void ControlSession::dispatch(RequestId id, const control::RequestEnvelope& request) {
  const control::Request& header = request.header;
  switch (header.what_case()) {
    case control::Request::kVersion: return on_version(id);
    case control::Request::kStatus: return on_status(id);
    case control::Request::kDiagnose: return on_diagnose(id);
    case control::Request::kRing: return on_ring(id);
    case control::Request::kGroups: return on_groups(id);
    case control::Request::kRoute: return on_route(id, header.route());
    case control::Request::kTree: return on_tree(id, header.tree());
    case control::Request::kMembers: return on_members(id, header.members());
    case control::Request::kCreate: return on_create(id, header.create());
    case control::Request::kJoin: return subscriptions_.join(id, header.join());
    case control::Request::kCancel: return on_cancel(id);
    case control::Request::kPublish: return on_publish(id, header.publish(), to_message(request));
    case control::Request::kPublishBatch:
      return on_publish_batch(id, header.publish_batch(), request.body);
    case control::Request::kProgress: return subscriptions_.on_progress(header.progress());
    case control::Request::kAnycast: return on_anycast(id, header.anycast(), to_message(request));
    case control::Request::kAsk: return on_ask(id, header.ask(), to_message(request));
    case control::Request::kReply: return on_reply(id, header.reply(), to_message(request));
    case control::Request::kShutdown: return on_shutdown(id);
    case control::Request::kQueueCall: return on_queue_call(id, header.queue_call(), request.body);
    case control::Request::kAddBridge: return on_add_bridge(id, header.add_bridge());
    case control::Request::kRemoveBridge: return on_remove_bridge(id, header.remove_bridge());
    case control::Request::kBridges: return on_bridges(id);
    case control::Request::kBackup: return on_backup(id, header.backup());
    case control::Request::kCommit: return on_commit(id, header.commit());
    case control::Request::kHistory: return on_history(id, header.history());
    case control::Request::kAccess: return on_access(id, header.access());
    case control::Request::kSetAccess: return on_set_access(id, header.set_access());
    case control::Request::kDeleteGroup: return on_delete_group(id, header.delete_group());
    case control::Request::WHAT_NOT_SET: return on_unknown(id);
  }
}

template <class Handler>
auto ControlSession::bound(RequestId id, Handler handler) {
  const auto& signal = operations_.at(id).cancel;
  auto call = [weak = weak_from_this(), id, signal, handler = std::move(handler)](
                  error_code error, auto... results) mutable {
    const auto self = weak.lock();
    if (!self) return;
    // Another request may have the same id by now: not the same signal.
    const auto found = self->operations_.find(id);
    if (found == self->operations_.end() || found->second.cancel != signal) return;
    handler(*self, error, std::move(results)...);
  };
  return asio::bind_cancellation_slot(
      signal->slot(), asio::bind_executor(host_->io.get_executor(), std::move(call)));
}

template <class Answer>
auto ControlSession::ends(RequestId id, Answer answer) {
  add(id);
  return bound(id, [id, answer = std::move(answer)](ControlSession& self, error_code error,
                                                    auto... results) {
    self.end(id);
    if (error)
      self.fail(id, error);
    else
      answer(self, std::move(results)...);
    self.update_reading();
  });
}

void ControlSession::on_unknown(RequestId id) {
  send(id, failure_answer(
               errc::unsupported,
               "canopyd " CANOPY_VERSION
               " does not support this request: use matching versions of canopy and canopyd"));
}

void ControlSession::on_version(RequestId id) {
  control::Version version;
  version.set_version(CANOPY_VERSION);
  version.set_pid(static_cast<std::uint32_t>(::getpid()));
  version.set_batches(true);
  version.set_payload_bytes_max(static_cast<std::uint32_t>(host_->limits.payload_bytes_max));
  send(id, std::move(version));
}

void ControlSession::on_status(RequestId id) {
  host_->node.async_status(ends(id, [id](ControlSession& self, NodeStatus status) {
    if (self.host_->draining && status.state == NodeState::active)
      status.state = NodeState::departing;
    const ControlCounters counters = self.host_->all_counters();
    status.counters.push_back({"control.clients", counters.clients});
    status.counters.push_back({"control.refused", counters.refused});
    status.counters.push_back({"control.accept_errors", counters.accept_errors});
    status.counters.push_back({"control.requests", counters.requests});
    status.counters.push_back({"control.malformed", counters.malformed});
    if (self.host_->queues && self.host_->queues->is_open())
      for (const Counter& counter : self.host_->queues->gateway().counters())
        status.counters.push_back(counter);
    self.send(id, to_answer(status));
  }));
}

void ControlSession::on_diagnose(RequestId id) {
  host_->node.async_diagnose(
      ends(id, [id](ControlSession& self, const std::vector<Finding>& findings) {
        control::Diagnosis diagnosis;
        for (const Finding& finding : findings) {
          control::Finding& out = *diagnosis.add_findings();
          out.set_check(finding.check);
          out.set_severity(to_string(finding.severity));
          out.set_message(finding.message);
          out.set_remedy(finding.remedy);
        }
        self.send(id, std::move(diagnosis));
      }));
}

void ControlSession::on_ring(RequestId id) {
  host_->node.async_ring(ends(
      id, [id](ControlSession& self, const Ring& ring) { self.send_all(id, to_answers(ring)); }));
}

void ControlSession::on_groups(RequestId id) {
  host_->node.async_groups(
      ends(id, [id](ControlSession& self, const std::vector<GroupInfo>& groups) {
        self.send_all(id, to_answers(groups));
      }));
}

void ControlSession::on_route(RequestId id, const std::string& key) {
  host_->node.async_route(to_key(control::id_of(key)),
                          ends(id, [id](ControlSession& self, const Route& route) {
                            self.send(id, to_answer(route, self.host_->node.self()));
                          }));
}

void ControlSession::on_tree(RequestId id, const control::GetTree& request) {
  host_->node.async_tree(group_named_by(request), request.token(),
                         ends(id, [id](ControlSession& self, const Tree& tree) {
                           self.send_all(id, to_answers(tree));
                         }));
}

void ControlSession::on_members(RequestId id, const control::GetMembers& request) {
  host_->node.async_member_count(
      group_named_by(request.group()), request.token(),
      ends(id, [id, group = request.group()](ControlSession& self, const MemberCount& count) {
        control::MemberCount answer;
        *answer.mutable_group() = group;
        answer.set_members(count.members);
        answer.set_complete(count.complete);
        self.send(id, std::move(answer));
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
  add(id);
  host_->node.async_create(
      group_named_by(request), std::move(options),
      bound(id, [id](ControlSession& self, error_code error, const CreateResult& result) {
        self.end(id);
        if (error) {
          self.send(id, create_failure(error, result));
        } else {
          self.send(id, done_answer(result.existed, result.mode));
        }
        self.update_reading();
      }));
}

void ControlSession::on_commit(RequestId id, const control::Commit& request) {
  std::optional<StreamPosition> position;
  if (request.has_position())
    position = StreamPosition{request.position().epoch(), request.position().sequence()};
  host_->node.async_commit(group_named_by(request.group()), request.consumer(), position,
                           request.token(),
                           ends(id, [id](ControlSession& self) { self.send(id, done_answer()); }));
}

void ControlSession::on_history(RequestId id, const control::GetMembers& request) {
  host_->node.async_history(group_named_by(request.group()), request.token(),
                            ends(id, [id](ControlSession& self, const GroupHistory& history) {
                              self.send(id, to_answer(history));
                            }));
}

void ControlSession::on_access(RequestId id, const control::GroupName& name) {
  host_->node.async_access(group_named_by(name),
                           ends(id, [id](ControlSession& self, const GroupDefinition& group) {
                             self.send(id, to_answer(group));
                           }));
}

void ControlSession::on_set_access(RequestId id, const control::SetAccess& request) {
  host_->node.async_set_access(group_named_by(request.group()), request.version(),
                               to_access_list(request.access()), request.token(),
                               ends(id, [id](ControlSession& self, const GroupDefinition& group) {
                                 self.send(id, to_answer(group));
                               }));
}

void ControlSession::on_delete_group(RequestId id, const control::DeleteGroup& request) {
  host_->node.async_delete_group(
      group_named_by(request.group()), request.token(),
      ends(id, [id](ControlSession& self) { self.send(id, done_answer()); }));
}

PublishOptions ControlSession::options_of(const control::Publish& request) const {
  PublishOptions options;
  options.ack = to_public(static_cast<wire::AckMode>(request.ack()));
  options.members_time = std::chrono::milliseconds(request.members_time_ms());
  options.token = request.token();
  // Clients choose their numbers each for itself.
  if (request.chain() != 0) options.chain = mix64(mix64(number_) + request.chain());
  return options;
}

void ControlSession::on_publish_batch(RequestId id, const control::Publish& request,
                                      const Buffer& body) {
  add(id).unanswered = request.count();
  const auto handler =
      bound(id, [id](ControlSession& self, error_code, const BatchOutcome& outcome) {
        self.published(id, outcome);
      });
  PublishIntake::of(host_->node)
      .publish(group_named_by(request.group()), wire::Batch{body, request.count()},
               options_of(request), [&io = host_->io, handler](BatchOutcome outcome) {
                 asio::post(io, [handler = handler, outcome = std::move(outcome)]() mutable {
                   handler(error_code(), std::move(outcome));
                 });
               });
}

void ControlSession::published(RequestId id, const BatchOutcome& outcome) {
  if (outcome.count == 0 && !outbox_.empty()) return;
  control::BatchOutcome answer;
  answer.set_offset(outcome.offset);
  answer.set_count(outcome.count);
  *answer.mutable_published() = to_answer(outcome.first);
  if (outcome.error)
    *answer.mutable_failure() = publish_failure(outcome.error, outcome.first, host_->limits);
  const bool more = (operations_.at(id).unanswered -= outcome.count) != 0;
  if (!more) end(id);
  send(id, std::move(answer), more);
  update_reading();
}

void ControlSession::on_publish(RequestId id, const control::Publish& request,
                                const Message& content) {
  PublishOptions options = options_of(request);
  options.headers = content.headers;
  add(id);
  host_->node.async_publish(
      group_named_by(request.group()), content.payload, std::move(options),
      bound(id, [id](ControlSession& self, error_code error, const PublishResult& result) {
        self.end(id);
        if (error) {
          self.send(id, publish_failure(error, result, self.host_->limits));
        } else {
          self.send(id, to_answer(result));
        }
        self.update_reading();
      }));
}

void ControlSession::on_anycast(RequestId id, const control::Anycast& request,
                                const Message& content) {
  AnycastOptions options;
  options.headers = content.headers;
  options.within = std::chrono::milliseconds(request.within_ms());
  options.wait_for_member = request.wait_for_member();
  options.token = request.token();
  host_->node.async_anycast(group_named_by(request.group()), content.payload, std::move(options),
                            ends(id, [id](ControlSession& self, const AnycastResult& result) {
                              self.send(id, to_answer(result));
                            }));
}

// Replies are worth telling also where they are too few.
void ControlSession::on_ask(RequestId id, const control::Ask& request, const Message& content) {
  RequestOptions options;
  options.to = request.to_all() ? Audience::all : Audience::one;
  options.headers = content.headers;
  options.within = std::chrono::milliseconds(request.within_ms());
  options.replies = request.replies();
  options.token = request.token();
  add(id);
  host_->node.async_request(
      group_named_by(request.group()), content.payload, std::move(options),
      bound(id, [id](ControlSession& self, error_code error, const RequestResult& result) {
        self.end(id);
        self.send_all(id, to_answers(result, error));
        self.update_reading();
      }));
}

void ControlSession::on_reply(RequestId id, const control::Reply& request, const Message& content) {
  const auto requests = subscriptions_.open_requests(request.join()).lock();
  if (!requests) return fail(id, errc::not_awaited);
  auto asked = requests->extract(to_message_id(from_proto(request.request())));
  if (asked.empty()) return fail(id, errc::not_awaited);
  if (request.decline()) {
    Node::decline(asked.mapped());
    return send(id, done_answer());
  }
  ReplyOptions options{content.headers, request.status()};
  add(id);
  host_->node.async_reply(asked.mapped(), content.payload, std::move(options),
                          bound(id, [id, weak = std::weak_ptr(requests), message = asked.mapped()](
                                        ControlSession& self, error_code error) {
                            self.end(id);
                            // Still owed: the client can try again, if it is the same membership.
                            if (const auto open = weak.lock(); open && error == errc::queue_full)
                              open->insert_or_assign(message.id, message);
                            if (error)
                              self.fail(id, error);
                            else
                              self.send(id, done_answer());
                            self.update_reading();
                          }));
}

void ControlSession::on_shutdown(RequestId id) {
  send(id, done_answer());
  asio::post(host_->io, [host = host_] { host->shutdown(); });
}

bool ControlSession::has_queues(RequestId id) {
  if (!host_->queues)
    send(id, failure_answer(errc::unsupported,
                            "this daemon has no queues: start canopyd with --gateway "
                            "127.0.0.1:9324, and with --data DIR to keep them"));
  else if (!host_->queues->is_open())
    fail(id, errc::shutting_down);
  return host_->queues && host_->queues->is_open();
}

void ControlSession::on_add_bridge(RequestId id, const control::BridgeName& request) {
  if (!has_queues(id)) return;
  host_->queues->gateway().async_add_bridge(
      group_named_by(request.group()), request.queue(),
      ends(id, [id](ControlSession& self, const BridgeInfo& bridge) {
        self.send_all(id, to_answers(std::vector{bridge}));
      }));
}

void ControlSession::on_remove_bridge(RequestId id, const control::BridgeName& request) {
  if (!has_queues(id)) return;
  host_->queues->gateway().async_remove_bridge(
      group_named_by(request.group()), request.queue(),
      ends(id, [id](ControlSession& self) { self.send(id, done_answer()); }));
}

void ControlSession::on_bridges(RequestId id) {
  if (!has_queues(id)) return;
  host_->queues->gateway().async_bridges(
      ends(id, [id](ControlSession& self, const std::vector<BridgeInfo>& bridges) {
        self.send_all(id, to_answers(bridges));
      }));
}

void ControlSession::on_backup(RequestId id, const control::Backup& request) {
  if (request.start()) {
    if (host_->draining) return fail(id, errc::shutting_down);
    Gateway* const gateway = host_->queues ? &host_->queues->gateway() : nullptr;
    if (auto refusal = host_->backups->start(number_, gateway))
      return send(id, std::move(*refusal));
  }
  host_->backups->read(number_, ends(id, [id](ControlSession& self, control::AnswerEnvelope chunk) {
                         self.send(id, std::move(chunk));
                       }));
}

// A call has no signal: it ends with its operation.
void ControlSession::on_queue_call(RequestId id, const control::QueueCall& request,
                                   const Buffer& body) {
  if (!has_queues(id)) return;
  add(id);
  auto under_way = host_->queues->call(
      request, body.view(), [weak = weak_from_this(), id](const gateway::Answer& answer) {
        const auto self = weak.lock();
        self->end(id);
        self->send(id, answer);
        self->update_reading();
      });
  if (under_way) operations_.at(id).queue_request = std::move(under_way);
}

void ControlSession::close_queues() {
  std::vector<RequestId> ids;
  for (const auto& [id, operation] : operations_)
    if (operation.queue_request) ids.push_back(id);
  for (const RequestId id : ids) {
    end(id);
    fail(id, errc::shutting_down);
  }
  update_reading();
}

void ControlSession::on_cancel(RequestId id) {
  if (subscriptions_.contains(id)) return subscriptions_.cancel(id);
  const auto found = operations_.find(id);
  if (found == operations_.end()) return;  // it has just ended by itself
  if (found->second.queue_request || found->second.unanswered != 0) {
    end(id);
    return fail(id, errc::cancelled);
  }
  found->second.cancel->emit(asio::cancellation_type::terminal);
}

// --- Bookkeeping ---

ControlSession::Operation& ControlSession::add(RequestId id) { return operations_[id]; }

void ControlSession::end(RequestId id) { operations_.erase(id); }

void ControlSession::fail(RequestId id, const error_code& error) {
  send(id, request_failure(error, host_->limits));
}

void ControlSession::send(RequestId id, control::AnswerEnvelope answer, bool more) {
  if (open_) outbox_.send(id, std::move(answer), more);
}

void ControlSession::send_all(RequestId id, std::vector<control::AnswerEnvelope> answers) {
  for (std::size_t i = 0; i < answers.size(); ++i)
    send(id, std::move(answers[i]), i + 1 < answers.size());
}

void ControlSession::send(RequestId id, const gateway::Answer& answer) {
  const Buffer body = Buffer::copy_of(answer.body);
  std::vector<control::AnswerEnvelope> parts;
  control::QueueAnswer part;
  part.set_status(answer.status);
  std::size_t sent = 0;
  do {
    const std::size_t size = std::min(body.size() - sent, control::queue_part_bytes_max);
    parts.push_back(control::make_answer(part, body.slice(sent, size)));
    sent += size;
  } while (sent < body.size());
  send_all(id, std::move(parts));
}

void ControlSession::on_writable() {
  if (!outbox_.flush()) return;
  subscriptions_.on_outbox_empty();
  update_reading();
}

void ControlSession::update_reading() {
  if (!open_) return;
  if (!outbox_.holds_answers() && operations_.size() < host_->limits.requests_max)
    channel_->resume_reading();
  else
    channel_->pause_reading();
}

}  // namespace canopy::node
