#include "node/client/client.hpp"

#include "base/error_cause.hpp"
#include "base/text.hpp"
#include "io/log.hpp"
#include "node/client/connection/reconnecting.hpp"
#include "overlay/peer/common/shared_content.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/peer/subscriptions/join_kind.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::client {
namespace {

constexpr std::chrono::seconds rejoin_wait_max{1};
constexpr std::chrono::seconds token_wait_max{20};

RequestResult replies_in(const Calls::Answers& answers) {
  RequestResult result;
  for (const control::AnswerEnvelope& answer : answers) {
    const auto* part = control::get_if<control::Replied>(answer);
    if (!part) continue;
    result.id = value_of(part->id());
    if (part->has_members()) result.members = part->members();
    result.complete = part->complete();
    result.declined = part->declined();
    result.dropped = part->dropped();
    if (!part->has_peer()) continue;
    const wire::Content content = answer.content();
    result.replies.push_back({value_of(part->peer()), part->status(), content.headers,
                              node::payload_of(content, answer.body)});
  }
  return result;
}

// Unset selects the daemon's default.
std::optional<FlowPolicy> flow_of(const JoinOptions& options, FlowPolicy of_node) {
  if (options.flow) return options.flow;
  return of_node == FlowPolicy::automatic ? std::nullopt : std::optional(of_node);
}

}  // namespace

Client::Client(boost::asio::io_context& io, std::unique_ptr<node::Timer> timer, NodeOptions options,
               std::vector<DaemonAddress> daemons, std::shared_ptr<const peer::HostHandle> host,
               boost::asio::any_io_executor executor, Hooks hooks)
    : options_(std::move(options)),
      hooks_(std::move(hooks)),
      uplink_(io, std::move(timer), std::move(daemons),
              options_.cluster == NodeOptions().cluster ? "" : options_.cluster,
              hooks_.reconnect_pause_max, *this),
      publisher_(uplink_, options_.mailbox_bytes_max),
      subscriptions_{uplink_, publisher_, std::move(host), std::move(executor)} {}

// --- Life cycle ---

NodeState Client::state() const noexcept {
  return state_ == NodeState::active && !uplink_.is_online() ? NodeState::joining : state_;
}

void Client::start(Done<> done) {
  if (state_ != NodeState::created)
    return done->fail(state_ > NodeState::active ? errc::shutting_down : errc::busy);
  state_ = NodeState::joining;
  starting_ = done;
  if (!hooks_.owner) uplink_.prefer_majority();
  uplink_.start();
}

std::optional<Failure> Client::objection(const control::Greeting& daemon) {
  if (hooks_.owner) return hooks_.owner->objection(daemon);
  if (is_ready(daemon, DaemonService::groups)) return std::nullopt;
  return Failure("is not in its ring", static_cast<unsigned>(errc::not_active));
}

void Client::on_online() {
  if (!std::exchange(logged_, {}).empty())
    log::info("connected to {}", uplink_.connection().address().name);
  denied_since_ = never;
  silence_ = {};
  check_silence();
  if (hooks_.limit_payload) hooks_.limit_payload(payload_limit());
  if (hooks_.owner) hooks_.owner->on_online();
  if (state_ == NodeState::joining) {
    state_ = NodeState::active;
    starting_->complete({});
  }
  for (const auto& subscription : auto(subscriptions_.all)) subscription->subscribe();
  rejoining_ = std::ranges::any_of(subscriptions_.all, &RemoteSubscription::is_joining);
  if (!rejoining_) return;
  uplink_.timers().after(rejoin_wait_max, [this] {
    rejoining_ = false;
    after_answer();
  });
}

// Only subscriptions need this, because every other call has a timeout.
void Client::check_silence() {
  using Step = SilenceWatch::Step;
  uplink_.timers().cancel(silence_timer_);
  if (!uplink_.is_online()) return;
  silence_timer_ =
      uplink_.timers().after(SilenceWatch::check_interval, [this] { check_silence(); });
  if (subscriptions_.all.empty()) return;
  const Step step = silence_.check(uplink_.connection().answers_received());
  if (step == Step::ask_for_echo) {
    control::Progress question;
    question.set_wants_echo(true);
    uplink_.report(std::move(question));
  }
  if (step != Step::report_silence && step != Step::report_return) return;
  for (const auto& subscription : subscriptions_.all)
    step == Step::report_silence ? subscription->on_unreachable() : subscription->on_daemon_back();
}

void Client::on_offline(const Failure& reason) {
  if (hooks_.owner) {
    hooks_.owner->on_offline(reason);
  } else {
    logged_ = reason.what();
    log::warn("{}; reconnecting", logged_);
  }
  saying_goodbye_ = false;
  publisher_.on_offline();
  calls_.on_offline();
  for (const auto& subscription : auto(subscriptions_.all)) subscription->on_offline();
  stop_if_settled();
}

void Client::on_round_failed(const Failure& problems, bool is_conclusive) {
  if (hooks_.owner) {
    hooks_.owner->on_round_failed(problems, is_conclusive);
  } else if ((!logged_.empty() || !is_conclusive) && logged_ != problems.what()) {
    logged_ = problems.what();
    log::warn("{}; trying again", logged_);
  }
  if (!is_conclusive) return;
  if (state_ == NodeState::joining) {
    if (hooks_.failed) hooks_.failed(problems.what());
    failure_ = error_of(problems.code(), 0, problems.what());
    starting_->fail(failure_);
    close({});
    return;
  }
  publisher_.drop_cancelled();
  if (problems.is(errc::denied)) on_denied(error_of(problems.code(), 0, problems.what()));
  stop_if_settled();
}

// The uplink keeps trying, because the token file may be replaced. Subscriptions and publishes
// wait for that as long as the subscriptions can resume without a loss.
void Client::on_denied(error_code error) {
  const MonoTime now = uplink_.now();
  denied_since_ = std::min(denied_since_, now);
  const bool may_resume =
      !options_.client.token_file.empty() && now - denied_since_ < token_wait_max;
  for (const auto& subscription : auto(subscriptions_.all))
    if (!may_resume || !subscription->has_joined()) subscription->end(error);
  calls_.fail_all(error);
  if (!may_resume) publisher_.fail_all(error);
}

void Client::after_answer() {
  if (hooks_.owner) hooks_.owner->after_answer();
  rejoining_ =
      rejoining_ && std::ranges::any_of(subscriptions_.all, &RemoteSubscription::is_joining);
  if (uplink_.is_online() && !rejoining_) {
    publisher_.resume();
    calls_.flush();
  }
  stop_if_settled();
}

void Client::stop(Done<> done) {
  stopping_.push_back(done);
  if (state_ == NodeState::departing) return;
  if (state_ != NodeState::active) return close({});
  state_ = NodeState::departing;
  uplink_.timers().after(options_.departure_time_max, [this] { close(errc::timed_out); });
  calls_.fail_requests(errc::shutting_down);
  publisher_.drop_cancelled();
  for (const auto& subscription : auto(subscriptions_.all)) subscription->stop();
  stop_if_settled();
}

void Client::stop_if_settled() {
  if (state_ != NodeState::departing || !publisher_.is_settled() || !calls_.is_settled() ||
      !subscriptions_.all.empty())
    return;
  if (!uplink_.is_online()) return close({});
  if (!uplink_.connection().is_idle()) return;
  if (std::exchange(saying_goodbye_, true)) return close({});
  // Its answer shows that the daemon has read the last confirmations.
  uplink_.connection().start(control::hello(), [](const control::AnswerEnvelope&, bool) {});
}

void Client::wait(Done<> done) {
  if (state_ == NodeState::stopped) return done->complete(failure_);
  std::erase_if(waiting_, [](const auto& earlier) { return earlier->claimed(); });
  waiting_.push_back(done);
}

void Client::close(error_code outcome) {
  state_ = NodeState::stopped;
  uplink_.stop();
  publisher_.on_offline();
  publisher_.close();
  for (const auto& subscription : auto(subscriptions_.all)) subscription->end(errc::shutting_down);
  calls_.fail_all(errc::shutting_down);
  publisher_.fail_all(errc::shutting_down);
  if (starting_) starting_->fail(errc::shutting_down);
  for (const auto& done : std::exchange(stopping_, {})) done->complete(outcome);
  for (const auto& done : std::exchange(waiting_, {})) done->complete(failure_);
}

Client::~Client() {
  failure_ = errc::shutting_down;
  close(failure_);
}

// --- Messaging ---

// A name that is not UTF-8 would make the daemon close the connection.
error_code Client::refusal(const GroupName* group, bool may_be_long) const {
  if (state_ != NodeState::active)
    return state_ > NodeState::active ? errc::shutting_down : errc::not_active;
  if (!group) return {};
  const std::string& text = group->name;
  const bool is_valid =
      !text.empty() && text.size() <= (may_be_long ? wire::long_name_bytes_max : max_name_size) &&
      is_printable(text) && (group->creator.empty() || is_valid_name(group->creator));
  return is_valid ? error_code() : errc::bad_name;
}

std::size_t Client::payload_limit() const {
  const std::size_t of_daemon = uplink_.daemon().payload_bytes_max();
  return options_.payload_bytes_max == wire::default_max_payload
             ? of_daemon
             : std::min(of_daemon, options_.payload_bytes_max);
}

void Client::publish(Publication terms, const wire::Batch& batch) {
  const GroupName any_name{"-", terms.group.creator};
  const error_code error = refusal(terms.named ? &any_name : &terms.group, terms.options.long_name);
  if (!error) return publisher_.publish(std::move(terms), batch);
  break_chain(terms.options.chain);
  terms.done->report({0, batch.count, error});
}

bool Client::report_processed(std::uint64_t bytes) {
  control::Progress progress;
  progress.set_bytes(bytes);
  return notify(std::move(progress));
}

void Client::ask_for_losses() {
  control::Progress progress;
  progress.set_wants_losses(true);
  notify(std::move(progress));
}

bool Client::notify(control::Progress progress) {
  return (uplink_.is_online() || uplink_.is_leaving()) &&
         uplink_.connection().notify(
             control::request(&control::Request::mutable_progress, std::move(progress)));
}

void Client::join_with(const GroupName& group, JoinOptions options, SubscriberTerms terms,
                       Done<Subscription> done) {
  if (const error_code error = refusal(&group, options.direct)) return done->fail(error);
  if (const auto kind = peer::classify_join(node::to_wire(group, uplink_.cluster()), options);
      !kind)
    return done->fail(kind.error());
  if (subscriptions_.all.size() >= options_.groups_joined_max)
    return done->fail(explained(errc::limit, ErrorCause::table_full, "groups_joined_max"));
  options.flow = flow_of(options, options_.flow.policy);
  if (options.name.empty()) options.name = name();
  std::make_shared<RemoteSubscription>(subscriptions_, group, std::move(options), std::move(terms),
                                       done)
      ->start();
}

void Client::request(const GroupName& group, const Payload& payload, const RequestOptions& options,
                     const std::shared_ptr<wire::MessageId>& id, Done<RequestResult> done) {
  if (const error_code error = refusal(&group)) return done->fail(error);
  auto body = node::content_of(options.headers, payload, payload_limit());
  if (!body) return done->fail(body.error());
  auto envelope = control::group_request(
      &control::Request::mutable_ask, {group.name, group.creator}, options.token, std::move(*body));
  control::Ask& ask = *envelope.header.mutable_ask();
  ask.set_to_all(options.to == Audience::all);
  ask.set_replies(static_cast<std::uint32_t>(std::min<std::size_t>(options.replies, UINT32_MAX)));
  ask.set_within_ms(control::to_ms(options.within));
  ask.set_no_wait_for_member(!options.wait_for_member);
  ask.set_replies_max(options.replies_max);
  ask.set_replies_bytes_max(options.replies_bytes_max);
  const auto finish = [done](error_code error, const Calls::Answers& answers) {
    done->complete(error, replies_in(answers));
  };
  // Among peers too, a request to one member may be served twice.
  id->sequence = calls_.start({std::move(envelope), finish, [done] { return !done->claimed(); },
                               options.to == Audience::one});
}

void Client::cancel_request(const wire::MessageId& id) { calls_.cancel(id.sequence); }

void Client::reply(const std::shared_ptr<detail::OpenRequest>& request, const Payload& payload,
                   const ReplyOptions& options, Done<> done) {
  if (const error_code error = refusal(nullptr)) return done->fail(error);
  if (!done->commit()) return;
  auto body = node::content_of(options.headers, payload, payload_limit());
  if (!body) return done->fail(body.error());
  OwedReplies::reply(uplink_, request, std::move(*body), options.status, done);
}

}  // namespace canopy::client
