#include "canopy/commands/file/daemon_env.hpp"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "base/text.hpp"
#include "common/escaped.hpp"
#include "common/large_buffers.hpp"
#include "files/catalog.hpp"
#include "overlay/peer/catalogs/catalog_rules.hpp"

namespace canopy::tools {
namespace {

constexpr std::chrono::milliseconds transfer_report_interval{500};

files::Locality locality_of(Context& context, const std::string& name) {
  const wire::GroupName group = parse_group(name);
  const auto status =
      context.ask<control::Status>(control::request(&control::Request::mutable_status));
  return {group.name, group.creator.empty() ? status.cluster() : group.creator,
          status.self().name(), control::id_of(status.self().id()), context.payload_limit().bytes};
}

}  // namespace

DaemonEnv::DaemonEnv(Context& context, const GroupCommand& command)
    : LoopEnv(context.client.io(), locality_of(context, command.group)),
      context_(context),
      token_(command.token),
      instance_(to_hex(LoopEnv::random_bytes(8))),
      signals_(context.client.io()) {
  if (context.timeout) deadline_ = context.deadline();
  context.client.prefer_majority();
  reuse_large_buffers();
}

files::Problem DaemonEnv::run(files::Job& job, const char* role, const Task& on_tick) {
  using Clock = Client::Clock;
  // What a receiver has installed in an earlier run must not count again.
  for (const FileTransfer& transfer : job.transfers()) reported_[transfer.id] = transfer;
  for (Clock::time_point report_at; !job.outcome();) {
    if (stop_requested()) job.stop({errc::cancelled, "it was interrupted"});
    if (deadline_ && Clock::now() >= *deadline_)
      job.stop({errc::timed_out, "--timeout has expired"});
    job.tick();
    if (on_tick) on_tick();
    if (role && Clock::now() >= report_at && unanswered_reports_ == 0) {
      report(job, role);
      report_at = Clock::now() + transfer_report_interval;
    }
    const auto until = Clock::now() + files::Job::tick_interval;
    serve_until([&] { return job.outcome() || Clock::now() >= until; }, until);
  }
  if (role) report(job, role);
  context_.client.run([this] { return unanswered_reports_ == 0 || context_.client.hung_up(); },
                      Clock::now() + transfer_report_interval);
  return *job.outcome();
}

// The job's calls fail once the daemon is back, and it repeats them as after any other failure.
void DaemonEnv::serve_until(const std::function<bool()>& done, Client::Clock::time_point until) {
  try {
    context_.client.run(done, until);
  } catch (const Failure& failure) {
    connected_ = false;
    for (auto& [key, pending] : calls_) pending.id = 0;
    if (!context_.client.reconnect(failure, DaemonService::groups, stop_requested, deadline_))
      throw;
    connected_ = true;
    for (const auto& [key, pending] : std::exchange(calls_, {}))
      pending.fail({errc::shutting_down, "the daemon has restarted"});
  }
}

std::uint64_t DaemonEnv::call(control::RequestEnvelope envelope, const Done& fail,
                              const OnAnswer& on_answer) {
  const std::uint64_t key = ++last_key_;
  const auto handler = [=, this](const control::AnswerEnvelope& answer, bool more) {
    if (!calls_.contains(key)) return;
    const control::Failure& failure = answer.header.failure();
    if (answer.header.has_failure() || !on_answer) {
      calls_.erase(key);
      fail({static_cast<errc>(failure.error()), failure.text()});
    } else if (!on_answer(answer, more)) {
      calls_.erase(key);
    }
  };
  calls_[key] = {connected_ ? context_.client.start(std::move(envelope), handler) : 0, fail};
  return key;
}

files::Env::Task DaemonEnv::join(const files::Interest& interest, Done on_state) {
  auto envelope = control::group_request(&control::Request::mutable_join,
                                         {interest.group, here.creator}, token_);
  control::Join& options = *envelope.header.mutable_join();
  options.set_no_anycast(true);
  options.set_requests(interest.requests);
  options.set_last(interest.last);
  options.set_flow(static_cast<std::uint32_t>(FlowPolicy::automatic));
  options.set_subscriber(interest.needs_majority ? peer::majority_subscriber : "canopy file");
  const auto on_answer = [=, this](const control::AnswerEnvelope& answer, bool) {
    const control::Answer& event = answer.header;
    if (event.has_joined()) on_state({});
    if (event.has_message()) deliver(interest, answer);
    if (event.has_no_last()) interest.on_message({}, nullptr);
    if (interest.last && (event.has_lost() || event.has_gap()))
      on_state({errc::not_joined, "messages were lost"});
    return true;
  };
  return [this, key = call(std::move(envelope), on_state, on_answer)] {
    if (const auto left = calls_.extract(key))
      post([&client = context_.client, id = left.mapped().id] { client.cancel(id); });
  };
}

void DaemonEnv::deliver(const files::Interest& interest, const control::AnswerEnvelope& answer) {
  if (!answer.header.message().has_reply_within_ms())
    return void(interest.on_message(answer.content().payload, nullptr));
  control::Reply addressed;
  addressed.set_join(answer.header.id());
  *addressed.mutable_request() = answer.header.message().id();
  const files::Respond respond = [this, addressed](const std::optional<Buffer>& payload) {
    control::Reply reply = addressed;
    reply.set_decline(!payload || payload->size() > here.payload_bytes_max);
    const Buffer body = content_body({}, reply.decline() ? std::string_view() : payload->view());
    call(control::request(&control::Request::mutable_reply, reply, body),
         [](const files::Problem&) {});
  };
  if (!interest.on_message(answer.content().payload, respond)) respond(std::nullopt);
}

void DaemonEnv::publish(const std::string& group, Buffer payload, bool count_members,
                        OnPublished done) {
  auto envelope = control::group_request(&control::Request::mutable_publish, {group, here.creator},
                                         token_, content_body({}, payload.view()));
  const auto ack = count_members ? wire::AckMode::members : wire::AckMode::root;
  envelope.header.mutable_publish()->set_ack(static_cast<std::uint32_t>(ack));
  if (count_members)
    envelope.header.mutable_publish()->set_members_time_ms(control::to_ms(members_time));
  call(
      std::move(envelope), [done](const files::Problem& problem) { done(problem, 0); },
      [done](const control::AnswerEnvelope& answer, bool) {
        done({}, answer.header.published().members());
        return false;
      });
}

void DaemonEnv::request(const std::string& group, Buffer payload, bool to_all, OnReplies done) {
  auto envelope = control::group_request(&control::Request::mutable_ask, {group, here.creator},
                                         token_, content_body({}, payload.view()));
  envelope.header.mutable_ask()->set_to_all(to_all);
  if (to_all) envelope.header.mutable_ask()->set_within_ms(control::to_ms(members_time));
  const auto replies = std::make_shared<std::vector<Buffer>>();
  call(
      std::move(envelope), [done](const files::Problem& problem) { done(problem, {}); },
      [done, replies, to_all](const control::AnswerEnvelope& answer, bool more) {
        const control::Replied& part = answer.header.replied();
        if (part.has_peer()) replies->push_back(answer.content().payload);
        const bool is_partial = to_all && !part.complete() && part.error() == 0;
        if (!more)
          done({is_partial ? errc::timed_out : static_cast<errc>(part.error()), part.text()},
               *replies);
        return more;
      });
}

void DaemonEnv::create(const std::string& group, Done done) {
  call(control::group_request(&control::Request::mutable_create, {group, here.creator}, token_),
       done);
}

void DaemonEnv::remove(const std::string& group, Done done) {
  call(control::group_request(&control::Request::mutable_delete_group, {group, here.creator},
                              token_),
       done);
}

void DaemonEnv::ask_access_list(const OnRestriction& done) {
  auto envelope = control::request(&control::Request::mutable_access,
                                   control::to_proto(wire::GroupName{here.group, here.creator}));
  envelope.header.set_group_token(token_);
  call(
      std::move(envelope), [done](const files::Problem& problem) { done(problem, {}); },
      [done](const control::AnswerEnvelope& answer, bool) {
        const control::Access& group = answer.header.access();
        done({}, {group.created(), group.access().publish().listed()});
        return false;
      });
}

// An API token may lack the right to read the list. Daemons up to 97d2126f lack the verb.
void DaemonEnv::ask_restriction(OnRestriction done) {
  if (!context_.client.address().server) return ask_access_list(done);
  auto envelope =
      control::group_request(&control::Request::mutable_call, {here.group, here.creator});
  envelope.header.mutable_call()->set_verb("restriction");
  const auto fail = [this, done](const files::Problem& problem) {
    const bool is_answer = problem.code == errc::no_such_group || problem.code == errc::timed_out ||
                           problem.code == errc::shutting_down;
    is_answer ? done(problem, {}) : ask_access_list(done);
  };
  call(std::move(envelope), fail, [done](const control::AnswerEnvelope& answer, bool) {
    const boost::json::value group = boost::json::parse(answer.body.view());
    done({}, {group.at("created").as_bool(), group.at("restricted").as_bool()});
    return false;
  });
}

// This feeds the console, the metrics and `doctor`, so the refusal of an older daemon is ignored.
void DaemonEnv::report(const files::Job& job, const char* role) {
  auto earlier = std::exchange(reported_, {});
  auto current = std::exchange(failures_, {});
  for (const FileTransfer& transfer : job.transfers()) current[transfer.id] = transfer;
  for (const auto& entry : current) {
    const FileTransfer& transfer = entry.second;
    const FileTransfer& before = earlier[transfer.id];
    reported_[transfer.id] = transfer;
    if (transfer.state > TransferState::running && before.state == transfer.state) continue;
    const auto count = [&](TransferState state) {
      return std::ranges::count(transfer.receivers, state, &ReceiverStatus::state);
    };
    auto envelope = control::group_request(&control::Request::mutable_call,
                                           {files::status_group(here), here.creator});
    envelope.header.mutable_call()->set_verb("report-transfer");
    envelope.header.mutable_call()->set_parameters(boost::json::serialize(
        boost::json::object{{"id", transfer.id},
                            {"instance", instance_},
                            {"role", role},
                            {"state", to_string(transfer.state)},
                            {"label", escaped(files::abridged(transfer.label))},
                            {"sender", escaped(files::abridged(transfer.sender))},
                            {"problem", escaped(files::abridged(transfer.problem))},
                            {"files", transfer.files},
                            {"bytes", transfer.bytes},
                            {"done_bytes", transfer.done_bytes},
                            {"moved_bytes", transfer.moved_bytes},
                            {"receivers", transfer.receivers.size()},
                            {"receivers_complete", count(TransferState::complete)}}));
    ++unanswered_reports_;
    call(std::move(envelope), [this](const files::Problem&) { --unanswered_reports_; });
  }
}

}  // namespace canopy::tools
