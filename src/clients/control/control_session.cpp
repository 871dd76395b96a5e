#include "clients/control/control_session.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include <boost/asio/post.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <canopy/error.hpp>

#include "clients/control/control_backups.hpp"
#include "clients/control/control_values.hpp"
#include "clients/control/request_rights.hpp"
#include "clients/session/verbs.hpp"
#include "io/log.hpp"
#include "overlay/peer/common/shared_content.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/wire/protocol_version.hpp"

namespace canopy::node {

namespace asio = boost::asio;
using boost::system::error_code;

namespace {

// Taken from a subscription at a time, so that what is taken but not yet written stays small.
constexpr std::size_t turn_bytes = std::size_t{256} << 10;

bool sends_messages(const control::Request& request) {
  return request.has_publish() || request.has_publish_batch() ||
         request.queue_call().action().starts_with("SendMessage");
}

// Headers are validated when a request is decoded, so only its payload can be too large.
control::Failure request_failure(const error_code& error, const clients::Hub& hub) {
  if (error != errc::too_large) return to_answer(error);
  return failure_answer(
      errc::too_large,
      fmt::format(
          "the message is too large: this daemon accepts at most {} bytes (--limit-payload)",
          hub.payload_bytes_max));
}

control::Failure refusal_of(const clients::Result& result) {
  const std::string text = result.body.at("message").as_string().c_str();
  return result.status == 403 ? failure_answer(errc::denied, "access denied: " + text)
                              : failure_answer(errc::unsupported, text);
}

clients::Content content_in(const control::RequestEnvelope& request) {
  wire::Content content = request.content();
  Payload payload = payload_of(content, request.body);
  return {std::move(content.headers), std::move(payload)};
}

Ack to_public(wire::AckMode ack) {
  switch (ack) {
    case wire::AckMode::none: return Ack::none;
    case wire::AckMode::root: return Ack::root;
    case wire::AckMode::members: return Ack::members;
  }
  return Ack::root;
}

wire::LabelsRef labels_of(const control::Publish& request) {
  if (const std::string& ids = request.id_hashes(); !ids.empty()) {
    const auto count = std::min<std::size_t>(request.count(), ids.size() / sizeof(wire::IdHash));
    return std::make_shared<wire::LogLabels>(
        wire::LogLabels{ids.substr(0, count * sizeof(wire::IdHash))});
  }
  if (request.id().empty()) return nullptr;
  const auto labels = std::make_shared<wire::LogLabels>();
  labels->set_id(0, wire::hash_publish_id(request.id()));
  labels->first_number = std::min<std::uint64_t>(request.first_number(), UINT64_MAX / 4);
  return labels;
}

control::Failure publish_failure(const error_code& error, const PublishResult& result,
                                 const clients::Hub& hub) {
  control::Failure failure = request_failure(error, hub);
  failure.set_retry_after_ms(static_cast<std::uint32_t>(result.retry_after.count()));
  failure.mutable_text()->insert(0, clients::failed_log_text(result));
  return failure;
}

}  // namespace

ControlSession::ControlSession(std::shared_ptr<ControlHost> host,
                               std::shared_ptr<net::Channel> channel, std::uint64_t number,
                               const clients::Client& client)
    : host_(std::move(host)),
      channel_(std::move(channel)),
      number_(number),
      outbox_(*channel_),
      session_(host_->hub, client,
               {host_->limits.joins_max, host_->limits.client_bytes_max, turn_bytes,
                clients::Freshness::recent},
               clients::ClientProtocol::control),
      subscriptions_(host_->limits, session_, outbox_, number) {}

bool ControlSession::is_sending() const noexcept {
  return std::ranges::any_of(operations_, [](const auto& entry) { return entry.second.sends; });
}

void ControlSession::start(std::function<void(std::string_view)> ended) {
  ended_ = std::move(ended);
  session_.list_as("control", channel_->address(), [this] { return channel_->queued_bytes(); });
  net::ChannelHandlers handlers;
  handlers.frame = [self = shared_from_this()](const wire::Frame& frame) { self->on_frame(frame); };
  handlers.writable = [self = shared_from_this()] {
    self->outbox_.flush();
    self->update_reading();
  };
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

void ControlSession::dismiss(errc error, std::string text) {
  send(0, failure_answer(error, std::move(text)));
  finish();
}

void ControlSession::on_closed(std::string_view reason) {
  if (!open_) return;
  give_up();
  channel_->close();
  if (const auto ended = std::exchange(ended_, nullptr)) ended(reason);
}

void ControlSession::refuse_version(std::uint32_t version) {
  const std::string daemon = "the daemon " + host_->hub.node.self().name;
  std::string text =
      wire::version_mismatch({"the client", version}, {daemon, wire::protocol_version});
  ++host_->counters.refused;
  if (host_->refusal_log.allow())
    log::warn("control client {} rejected: {}", is_local() ? "on this host" : channel_->address(),
              text);
  dismiss(errc::version, std::move(text));
}

// Handlers of cancelled operations find their request gone and do nothing.
void ControlSession::give_up() {
  open_ = false;
  session_.close();
  host_->backups->release(number_);
  for (auto& [id, operation] : std::exchange(operations_, {})) {
    operation.cancel->emit(asio::cancellation_type::terminal);
    if (host_->hub.queues) host_->hub.queues->cancel(operation.queue_call);
  }
}

void ControlSession::on_frame(const wire::Frame& frame) {
  ++host_->counters.requests;
  auto decoded = control::decode_request(frame);
  if (!decoded) {
    ++host_->counters.malformed;
    return on_closed(decoded.error().reason);
  }
  if (!has_greeted_ && decoded->header.hello().protocol() != wire::protocol_version)
    return refuse_version(decoded->header.hello().protocol());
  has_greeted_ = true;
  const RequestId id = decoded->header.id();
  if (!decoded->header.has_cancel() &&
      (operations_.contains(id) || session_.has_subscription(std::to_string(id)))) {
    ++host_->counters.malformed;
    return on_closed(fmt::format("duplicate request id {}", id));
  }
  const bool sends = sends_messages(decoded->header);
  if (sends && host_->hub.stopping) {
    control::Failure refusal = to_answer(make_error_code(errc::shutting_down));
    refusal.set_not_started(true);
    send(id, std::move(refusal));
  } else {
    authorize(id, *decoded);
    if (sends && operations_.contains(id)) operations_.at(id).sends = true;
  }
  update_reading();
}

// --- Requests ---

void ControlSession::authorize(RequestId id, const control::RequestEnvelope& request) {
  std::optional<clients::GroupDemand> demand;
  try {
    demand = require_rights(session_.permissions(), request);
  } catch (const clients::InvalidRequest& refusal) {
    return send(id, refusal_of(refusal.result()));
  }
  log_if_admin(session_, request);
  if (!demand || is_local()) return execute(id, request);
  session_.check(*demand, bound(id, [id, request](ControlSession& self, error_code error) {
    self.end(id);
    error ? self.fail(id, error) : self.execute(id, request);
  }));
}

void ControlSession::execute(RequestId id, const control::RequestEnvelope& request) {
  dispatch(id, request);
  const auto found = operations_.find(id);
  const bool sends = sends_messages(request.header);
  const bool deletes = request.header.queue_call().action().starts_with("DeleteMessage");
  // A request to one member has one reply, so many of them need no more room than a few to all.
  const bool asks_one = request.header.has_ask() && !request.header.ask().to_all();
  if (found == operations_.end() || !(sends || deletes || asks_one)) return;
  found->second.sends = sends;
  found->second.write_bytes = request.body.size();
  ++writes_;
  write_bytes_ += request.body.size();
}

void ControlSession::dispatch(RequestId id, const control::RequestEnvelope& request) {
  const control::Request& header = request.header;
  switch (header.what_case()) {
    case control::Request::kJoin: return subscriptions_.join(id, header.join());
    case control::Request::kProgress: return on_progress(header.progress());
    case control::Request::kCancel: return on_cancel(id);
    case control::Request::kPublish: return on_publish(id, header.publish(), content_in(request));
    case control::Request::kPublishBatch:
      return on_publish_batch(id, header.publish_batch(), request.body);
    case control::Request::kAsk: return on_ask(id, header.ask(), content_in(request));
    case control::Request::kReply: return on_reply(id, header.reply(), content_in(request));
    case control::Request::kCall: return on_call(id, header.call());
    case control::Request::kQueueCall: return on_queue_call(id, header.queue_call(), request.body);
    case control::Request::kBackup: return on_backup(id, header.backup());
    case control::Request::kHello: return on_hello(id);
    case control::Request::kShutdown:
      send(id, control::Nothing());
      return asio::post(host_->io, [host = host_] { host->shutdown(); });
    default:
      send(id, failure_answer(
                   errc::unsupported,
                   "canopyd " CANOPY_VERSION
                   " does not support this request: use matching versions of canopy and canopyd"));
  }
}

void ControlSession::on_hello(RequestId id) {
  host_->hub.node.async_status(answers(id, [host = host_](NodeStatus status) {
    if (host->hub.stopping) status.state = std::max(status.state, NodeState::departing);
    control::Greeting greeting = to_answer(status);
    greeting.set_payload_bytes_max(static_cast<std::uint32_t>(host->hub.payload_bytes_max));
    return greeting;
  }));
}

void ControlSession::on_call(RequestId id, const control::Call& request) {
  const auto done = bound(id, [id](ControlSession& self, const clients::Result& result) {
    self.end(id);
    if (result.ok()) return self.send_json(id, result.status, serialize(result.body));
    self.send(id, control::make_answer(result.error ? to_answer(result.error) : refusal_of(result),
                                       Buffer::copy_of(serialize(result.body))));
  });
  try {
    const clients::Verb* verb = clients::find_verb(request.verb());
    if (!verb) throw clients::InvalidRequest("the verb must be one of: " + clients::verb_names());
    if (verb->has_group() != request.has_group())
      throw clients::InvalidRequest(verb->has_group() ? "this verb needs a group"
                                                      : "this verb takes no group");
    clients::Fields parameters = clients::Fields::from_json(request.parameters());
    session_.call(*verb, group_named_by(request.group()), request.token(), parameters, done);
  } catch (const clients::InvalidRequest& invalid) {
    done(invalid.result());
  }
}

PublishOptions ControlSession::options_of(const control::Publish& request) const {
  PublishOptions options;
  options.ack = to_public(static_cast<wire::AckMode>(request.ack()));
  options.members_time = std::chrono::milliseconds(request.members_time_ms());
  options.token = request.token();
  options.key = request.key();
  options.chain = scoped_to_client(number_, request.chain());
  options.origin = scoped_to_client(number_, request.origin());
  options.sender = scoped_to_client(number_, request.sender());
  options.require_storage = request.require_storage();
  options.long_name = request.long_name();
  options.only_queue_group = request.only_queue_group();
  options.expects_reply = request.expects_reply();
  options.unhurried = request.unhurried();
  if (request.has_if_position()) options.if_position = request.if_position();
  return options;
}

void ControlSession::on_publish_batch(RequestId id, const control::Publish& request,
                                      const Buffer& body) {
  operations_[id].unanswered = request.count();
  if (request.named()) {
    const auto done = bound(id, [id](ControlSession& self, const BatchOutcome& outcome,
                                     auto indices) { self.published(id, outcome, indices); });
    return session_.publish_named(request.group().creator(), options_of(request),
                                  {body, request.count()}, labels_of(request), done);
  }
  const Recipients one = request.wait_for_member() ? Recipients::one_when_free : Recipients::one;
  session_.publish(group_named_by(request.group()), options_of(request),
                   wire::Batch{body, request.count()},
                   bound(id, [id](ControlSession& self,
                                  const BatchOutcome& outcome) { self.published(id, outcome); }),
                   request.to_one() ? one : Recipients::all, labels_of(request));
}

void ControlSession::published(RequestId id, const BatchOutcome& outcome,
                               std::span<const std::uint32_t> indices) {
  if (outcome.count == 0 && !outbox_.empty()) return;
  control::BatchOutcome answer;
  answer.set_offset(indices.empty() ? outcome.offset : indices.front());
  if (!indices.empty() && indices.back() - indices.front() >= indices.size())
    answer.mutable_indices()->Add(indices.begin(), indices.end());
  answer.set_count(outcome.count);
  *answer.mutable_published() = to_answer(outcome.first);
  if (outcome.error)
    *answer.mutable_failure() = publish_failure(outcome.error, outcome.first, host_->hub);
  const bool more = (operations_.at(id).unanswered -= outcome.count) != 0;
  if (!more) end(id);
  send(id, std::move(answer), more);
}

void ControlSession::on_publish(RequestId id, const control::Publish& request,
                                clients::Content content) {
  const auto done = bound(
      id, [id](ControlSession& self, std::size_t, error_code error, const PublishResult& result) {
        self.end(id);
        if (error) return self.send(id, publish_failure(error, result, self.host_->hub));
        self.send(id, to_answer(result));
      });
  content.id = request.id();
  session_.publish(group_named_by(request.group()), options_of(request), {std::move(content)}, done,
                   slot(id));
}

// Replies are worth telling also where they are too few.
void ControlSession::on_ask(RequestId id, const control::Ask& request, clients::Content content) {
  RequestOptions options;
  options.to = request.to_all() ? Audience::all : Audience::one;
  options.within = std::chrono::milliseconds(request.within_ms());
  options.replies = request.replies();
  options.wait_for_member = !request.no_wait_for_member();
  if (request.has_replies_max())
    options.replies_max = std::min<std::size_t>(options.replies_max, request.replies_max());
  if (request.has_replies_bytes_max())
    options.replies_bytes_max =
        std::min<std::size_t>(options.replies_bytes_max, request.replies_bytes_max());
  options.token = request.token();
  const auto done =
      bound(id, [id](ControlSession& self, error_code error, const RequestResult& result) {
        self.end(id);
        self.send(id, to_answers(result, error));
      });
  session_.request(group_named_by(request.group()), std::move(options), std::move(content), done,
                   slot(id));
}

void ControlSession::on_reply(RequestId id, const control::Reply& request,
                              clients::Content content) {
  const std::string join = std::to_string(request.join());
  const MessageId asked = to_message_id(from_proto(request.request()));
  auto done = answers(id, [] { return control::Nothing(); });
  if (request.decline()) return done(session_.decline(join, asked));
  session_.reply(join, asked, std::move(content), request.status(), done, slot(id));
}

bool ControlSession::has_queues(RequestId id) {
  if (host_->hub.queues) return true;
  if (host_->hub.stopping)
    fail(id, errc::shutting_down);
  else
    send(id,
         failure_answer(errc::unsupported,
                        "this daemon has no queues: start canopyd with --gateway "
                        "127.0.0.1:9324, and with --data DIR to keep them. For another daemon's "
                        "queues, name it with --server or --control"));
  return false;
}

void ControlSession::on_backup(RequestId id, const control::Backup& request) {
  if (request.start()) {
    if (host_->hub.stopping) return fail(id, errc::shutting_down);
    if (auto refusal = host_->backups->start(number_, host_->hub.queues.get()))
      return send(id, std::move(*refusal));
  }
  host_->backups->read(number_, answers(id, std::identity()));
}

// A call has no signal: it ends with its operation.
void ControlSession::on_queue_call(RequestId id, const control::QueueCall& request,
                                   const Buffer& body) {
  if (!has_queues(id)) return;
  clients::Queues::Call call{request.action(), body.view(), request.account(), request.region()};
  const clients::Permissions& permissions = session_.permissions();
  if (permissions.is_limited_to_queues(request.action()))
    call.check_queue =
        std::bind_front(&clients::Permissions::require_queue, &permissions, request.action());
  try {
    const auto pending = host_->hub.queues->call(
        call, bound(id, [id](ControlSession& self, unsigned status, const std::string& json) {
          self.end(id);
          self.host_->hub.queues ? self.send_json(id, status, json)
                                 : self.fail(id, errc::shutting_down);
        }));
    if (pending != 0) operations_.at(id).queue_call = pending;
  } catch (const clients::InvalidRequest& refusal) {
    end(id);
    send(id, refusal_of(refusal.result()));
  }
}

void ControlSession::on_cancel(RequestId id) {
  if (const std::string join = std::to_string(id); session_.has_subscription(join)) {
    if (session_.unsubscribe(join)) send(id, control::Nothing());
    return;
  }
  const auto found = operations_.find(id);
  if (found == operations_.end()) return;  // it has just ended by itself
  if (found->second.queue_call == 0 && found->second.unanswered == 0)
    return found->second.cancel->emit(asio::cancellation_type::terminal);
  if (host_->hub.queues) host_->hub.queues->cancel(found->second.queue_call);
  end(id);
  fail(id, errc::cancelled);
}

void ControlSession::on_progress(const control::Progress& progress) {
  subscriptions_.on_progress(progress);
  if (progress.wants_echo() && outbox_.empty()) outbox_.send_event(0, {});
  if (!progress.wants_minority_notices()) return;
  wants_minority_notices_ = true;
  if (host_->watch_majority) host_->watch_majority();
}

void ControlSession::send_minority_notice() {
  if (!wants_minority_notices() || !outbox_.empty()) return;
  control::AnswerEnvelope notice;
  notice.header.set_minority_notice(true);
  outbox_.send_event(0, std::move(notice));
}

// --- Bookkeeping ---

void ControlSession::end(RequestId id) {
  const auto operation = operations_.extract(id);
  if (!operation) return;
  if (const auto bytes = operation.mapped().write_bytes) {
    --writes_;
    write_bytes_ -= *bytes;
  }
}

void ControlSession::fail(RequestId id, const error_code& error) {
  send(id, request_failure(error, host_->hub));
}

void ControlSession::send(RequestId id, control::AnswerEnvelope answer, bool more) {
  if (open_) outbox_.send(id, std::move(answer), more);
}

void ControlSession::send(RequestId id, std::vector<control::AnswerEnvelope> parts) {
  for (std::size_t i = 0; i < parts.size(); ++i)
    send(id, std::move(parts[i]), i + 1 < parts.size());
}

void ControlSession::send_json(RequestId id, unsigned status, std::string_view json) {
  const Buffer body = Buffer::copy_of(json);
  std::vector<control::AnswerEnvelope> parts;
  control::QueueAnswer part;
  part.set_status(status);
  std::size_t sent = 0;
  do {
    const std::size_t size = std::min(body.size() - sent, control::queue_part_bytes_max);
    parts.push_back(control::make_answer(part, body.slice(sent, size)));
    sent += size;
  } while (sent < body.size());
  send(id, std::move(parts));
}

void ControlSession::update_reading() {
  if (!open_) return;
  const ControlLimits& limits = host_->limits;
  channel_->set_reading(!outbox_.holds_answers() &&
                        operations_.size() - writes_ < limits.requests_max &&
                        writes_ < limits.writes_max && write_bytes_ < limits.write_bytes_max);
}

}  // namespace canopy::node
