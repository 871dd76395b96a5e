#include "gateway/aws/front.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/text/wildcard.hpp"
#include "base/text_reader.hpp"
#include "base/uuid.hpp"
#include "gateway/aws/json_request.hpp"
#include "gateway/aws/json_writer.hpp"
#include "gateway/aws/query_request.hpp"
#include "gateway/aws/status_endpoints.hpp"
#include "gateway/aws/xml_writer.hpp"
#include "io/http/http_text.hpp"
#include "io/http/percent.hpp"

namespace canopy::gateway {

namespace {

constexpr std::string_view sqs_target = "AmazonSQS.";
constexpr std::string_view sts_target = "AWSSecurityTokenServiceV20110615.";
constexpr std::string_view peek_path = "/_aws/sqs/messages";
constexpr std::string_view trace_field = "x-amzn-trace-id";

// Looking at a queue without an SDK shows this many messages.
constexpr std::int64_t peek_messages_max = 1'000;

// Whether no other site can make this name lead to the loopback address.
bool is_local_host(std::string_view authority) {
  const std::string host = queue::lowered(without_port(authority));
  return host.find('.') == std::string::npos || host.starts_with('[') ||
         host.ends_with(".localhost") || queue::parse_ip_address(host);
}

std::size_t index_of(std::string_view action) { return action_index(action).value(); }

// Actions that are not about the queue whose URL they are sent to.
bool is_about_no_queue(std::string_view action) {
  return action == "CreateQueue" || action == "ListQueues";
}

// GET is a safe method too (RFC 9110, 9.2.1), but the query protocol uses it for every action.
bool method_permits(std::string_view method, std::string_view action) {
  if (method != "HEAD" && method != "OPTIONS" && method != "TRACE") return true;
  return action.starts_with("Get") || action.starts_with("List") || action == "PeekMessage" ||
         action == "HealthCheck";
}

// Only the first line of the message is used: the canonical request below it can hold user data.
std::string describe_for_log(const Request& request, std::string_view action,
                             const Failure& failure) {
  constexpr std::size_t key_id_bytes_max = 128;
  const std::string key_id = claimed_credential(request).key_id.substr(0, key_id_bytes_max);
  return fmt::format("{} with {}: {}: {}", action, key_id.empty() ? "no key" : "key " + key_id,
                     failure.info.query_code,
                     failure.message.substr(0, failure.message.find('\n')));
}

bool wants_json(const Request& request) {
  return request.field("accept").find(plain_json_type) != std::string_view::npos;
}

// A request that is signed, as of `aws s3`, says for which service.
bool is_for_others(const Request& request) {
  const std::string_view signed_by = request.field("authorization");
  return signed_by.find("/aws4_request") != std::string_view::npos &&
         signed_by.find("/sqs/aws4_request") == std::string_view::npos &&
         signed_by.find("/sns/aws4_request") == std::string_view::npos;
}

// The service for which a request must be signed.
std::string_view signing_service(const Request& request, std::size_t action) {
  const std::string_view name = bare_action_name(action);
  if (name == "GetCallerIdentity") return "sts";
  const bool of_both = name == "GetAPIStats" || name == "HealthCheck" || name == "ManageService";
  const bool of_topics =
      of_both ? claimed_credential(request).service == "sns" : is_topic_action(action);
  return of_topics ? "sns" : "sqs";
}

}  // namespace

Place FrontOptions::local_place(std::string region, queue::AccountId account,
                                std::string own_url) const {
  return {std::move(region), std::move(account),
          proxy.public_url ? proxy.public_url->text() : std::move(own_url), access.default_region,
          !proxy.public_url};
}

void KeyRing::set(Credentials credentials) {
  const std::lock_guard lock(mutex_);
  credentials_ = std::make_shared<const Credentials>(std::move(credentials));
  version_.fetch_add(1, std::memory_order_release);
}

std::shared_ptr<const Credentials> KeyRing::get() const {
  const std::lock_guard lock(mutex_);
  return credentials_;
}

Front::Taken Front::take(const Request& request, std::int64_t now, std::string_view peer) {
  const FrontOptions& options = shared_.options;
  Incoming in{request, now, route_of(request, peer, options.proxy, options.usual_host)};
  if (CorsPolicy::is_preflight(request)) return refuse_web_page(in).value_or(Answer());
  const std::string path = normalized_path(request.path());
  const std::string& prefix = in.route.base_url.prefix;
  in.path = without_prefix(path, prefix);
  if (in.route.prefix_is_trusted && in.path == path) in.stripped_prefix = prefix;
  if (auto status = answer_status(in.path, shared_.service)) return *std::move(status);
  if (auto certificate = take_certificate(in)) return *std::move(certificate);
  if (auto refusal = refuse_web_page(in)) return *std::move(refusal);
  // A peek is recognized below any prefix, so that no unsigned header can turn it into a receive.
  if (const std::size_t peek = in.path.find(peek_path); peek != std::string_view::npos)
    return take_peek(in, in.path.substr(peek + peek_path.size()));
  const std::string_view target = request.json_target();
  return target.empty() ? take_query(in) : take_json(in, target);
}

Front::Taken Front::take_json(Incoming& in, std::string_view target) {
  std::string_view name;
  for (const std::string_view prefix : {sqs_target, sts_target})
    if (target.starts_with(prefix)) name = target.substr(prefix.size());
  if (name.empty()) return fail(Protocol::json, other_service());
  const auto action = action_index(name);
  if (!action || is_topic_action(*action)) return fail(Protocol::json, unknown_operation());
  shared_.statistics.count_call(*action);
  const auto who = admit(in, *action);
  if (who.has_error()) return fail(Protocol::json, *action, who.error());
  return take_action(*action, in.request.body, *who, context_of(in, *who));
}

Front::Taken Front::take_call(std::string_view name, std::string_view body, const Identity& who,
                              std::string origin) {
  const auto action = action_index(name);
  if (!action) return fail(Protocol::json, unknown_operation());
  shared_.statistics.count_call(*action);
  if (is_topic_action(*action)) return take_topic_call(*action, body, who);
  return take_action(
      *action, body, who,
      {shared_.options.local_place(who.region, who.caller.account, std::move(origin)), std::nullopt,
       shared_.options.batch_entries_max});
}

Front::Taken Front::take_action(std::size_t action, std::string_view body, const Identity& who,
                                ReadContext context) {
  if (auto own = answer_own(Protocol::json, action, who)) return *std::move(own);
  auto read = read_json_request(action_names[action], body, context);
  if (read.has_error()) return fail(Protocol::json, action, read.error());
  return Work{who.caller,
              *std::move(read),
              {Protocol::json, action, std::move(context.place), who.caller.source_ip}};
}

Front::Taken Front::take_query(Incoming& in) {
  const Request& request = in.request;
  const Protocol protocol = wants_json(request) ? Protocol::query_json : Protocol::query;
  QueryTree parameters;
  if (!parameters.add(request.query()) ||
      (request.method == "POST" && !parameters.add(without_byte_order_mark(request.body))))
    return fail(protocol, query_over_limit(parameters, shared_.options.batch_entries_max));
  const auto* node = parameters.root().child("Action");
  if (!node || !node->value) {
    if (is_for_others(request)) return fail(Protocol::query, other_service());
    const std::string problem = encoding_problem(request.body);
    if (problem.empty()) return fail(Protocol::query, unknown_operation());
    return fail(protocol, failure(queue::ErrorCode::invalid_parameter_value,
                                  fmt::format("The request cannot be read: {}.", problem)));
  }
  const std::string_view name = *node->value;
  if (auto taken = take_topic_query(in, name, parameters)) return *std::move(taken);
  const auto action = action_index(name);
  if (!action || is_topic_action(*action)) return fail(protocol, invalid_action(name));
  shared_.statistics.count_call(*action);
  const auto who = admit(in, *action);
  if (who.has_error()) return fail(protocol, *action, who.error());
  if (auto own = answer_own(protocol, *action, *who)) return *std::move(own);
  ReadContext context = context_of(in, *who);
  if (context.path_queue && is_about_no_queue(name))
    return fail(protocol, *action, invalid_action(name));
  auto read = read_query_request(name, parameters, context);
  if (read.has_error()) return fail(protocol, *action, read.error());
  return Work{who->caller,
              *std::move(read),
              {protocol, *action, std::move(context.place), who->caller.source_ip}};
}

// /_aws/sqs/messages?QueueUrl=URL or /_aws/sqs/messages/REGION/ACCOUNT/NAME;
// also a receive of an SDK that has it for an endpoint, so that it peeks.
Front::Taken Front::take_peek(Incoming& in, std::string_view rest) {
  const Request& request = in.request;
  const std::string_view target = request.json_target();
  const bool sdk = !target.empty();
  const Protocol protocol = sdk                   ? Protocol::json
                            : wants_json(request) ? Protocol::peek_json
                                                  : Protocol::query;
  const std::size_t action = index_of("PeekMessage");
  shared_.statistics.count_call(action);
  const auto who = admit(in, action);
  if (who.has_error()) return fail(protocol, action, who.error());
  ReadContext context = context_of(in, *who);
  context.place.region.clear();  // so that it shows whether the URL names a region
  if (rest.size() > 1)
    context.path_queue = parse_queue_url("/queue" + std::string(rest), context.place);
  QueryTree parameters;
  if (!parameters.add(request.query()) ||
      (request.method == "POST" && !sdk && !parameters.add(without_byte_order_mark(request.body))))
    return fail(protocol, action, query_over_limit(parameters, shared_.options.batch_entries_max));
  const auto value_of = [&parameters](std::string_view name) {
    const auto* node = parameters.root().child(name);
    return node ? node->value.value_or("") : std::string_view();
  };
  const std::string_view asked = value_of("Action");
  const bool receives =
      sdk ? target.ends_with(".ReceiveMessage") : asked.empty() || asked == "ReceiveMessage";
  if (!receives) return fail(protocol, action, not_a_receive());
  if (!sdk && !context.path_queue && value_of("QueueUrl").empty())
    return fail(protocol, action, no_queue());
  auto read = sdk ? read_json_request("PeekMessage", request.body, context)
                  : read_query_request("PeekMessage", parameters, context);
  if (read.has_error()) return fail(protocol, action, read.error());
  auto& peek = get<queue::PeekMessage>(*read);
  peek.messages_max = peek_messages_max;
  peek.any_region = peek.queue.region.empty();
  if (peek.any_region) peek.queue.region = who->region;
  return Work{who->caller,
              *std::move(read),
              {protocol, action, std::move(context.place), who->caller.source_ip}};
}

Answer Front::finish(const Reply& reply, const queue::Outcome& outcome) {
  shared_.statistics.record_latency(reply.action, reply.started);
  if (is_topic_action(reply.action)) return finish_topic(reply, outcome);
  if (outcome.has_error()) {
    log_refusal(reply, outcome.error());
    return fail(reply.protocol, reply.action, failure_of(outcome.error()));
  }
  // A peek answers in the shape of a receive, which is what its callers read.
  std::string_view action = action_names[reply.action];
  if (action == "PeekMessage") action = "ReceiveMessage";
  return write_result(reply.protocol, action, *outcome, reply.place, request_id());
}

void Front::log_refusal(const Reply& reply, const queue::Error& error) {
  using queue::ErrorCode;
  const auto record = [&](RefusalCause cause, std::string_view reason, std::string_view advice) {
    shared_.refusals.record(cause, reply.client_address,
                            fmt::format("{}: {}: {}{}{}", action_names[reply.action],
                                        queue::info(error.code).query_code, reason,
                                        advice.empty() ? "" : ". ", advice));
  };
  if (error.code == ErrorCode::access_denied)
    record(RefusalCause::authorization, error.message, error.log_hint);
  else if (error.code == ErrorCode::service_unavailable)
    record(RefusalCause::unavailable, error.message, {});
  else if (error.code == ErrorCode::queue_does_not_exist && !error.log_hint.empty())
    record(RefusalCause::queue_elsewhere, error.log_hint,
           "Make the client's region and key agree with --region and --account");
}

// Browsers send an Origin with every POST. A GET lacks it for images and links, and for a page
// whose own name has been rebound to the gateway. Only an anonymous gateway obeys such a request.
std::optional<Answer> Front::refuse_web_page(const Incoming& in) {
  const FrontOptions& options = shared_.options;
  const std::string_view origin = in.request.field("origin");
  std::string reason;
  if (!origin.empty()) {
    if (!options.cors.allows(origin))
      reason = fmt::format("--cors-origin does not list {}", origin);
  } else if (options.access.allow_anonymous && in.request.method != "POST") {
    if (in.request.field("sec-fetch-site").ends_with("-site"))
      reason = "a request from another site needs an Origin that --cors-origin lists";
    else if (options.checks_host && !options.proxy.public_url &&
             !is_local_host(in.request.field("host")))
      reason = "a GET with this Host may come from a web page: use POST, or give --public-url";
  }
  if (reason.empty()) return std::nullopt;
  shared_.refusals.record(RefusalCause::protocol, in.route.address, reason);
  return fail(Protocol::query, failure(queue::ErrorCode::access_denied,
                                       origin.empty() ? reason : "This origin is not allowed."));
}

boost::system::result<Identity, Failure> Front::admit(const Incoming& in, std::size_t action) {
  const std::string_view name = bare_action_name(action);
  if (!method_permits(in.request.method, name)) {
    Failure refusal = method_not_allowed(in.request.method, name);
    shared_.refusals.record(RefusalCause::protocol, in.route.address, refusal.message);
    return refusal;
  }
  if (const std::uint64_t version = shared_.keys.version(); version != keys_version_) {
    authenticator_.set_credentials(shared_.keys.get());
    keys_version_ = version;
  }
  const bool is_sts = name == "GetCallerIdentity";
  // A signer may leave the body out if TLS protects it, or if it cannot select a queue.
  const SigningTarget target{signing_service(in.request, action), in.stripped_prefix,
                             in.route.secure || is_sts || name == "ListQueues"};
  auto who = authenticator_.identify(in.request, in.now, target);
  if (who.has_error()) {
    shared_.refusals.record(RefusalCause::authentication, in.route.address,
                            describe_for_log(in.request, name, who.error()));
  } else {
    who->caller.source_ip = in.route.address;
    who->caller.secure_transport = in.route.secure;
  }
  return who;
}

ReadContext Front::context_of(Incoming& in, const Identity& who) const {
  const FrontOptions& options = shared_.options;
  BaseUrl& base = in.route.base_url;
  ReadContext context{{who.region, who.caller.account, std::move(base.origin) + base.prefix,
                       options.access.default_region},
                      std::nullopt,
                      options.batch_entries_max,
                      in.request.field(trace_field)};
  if (in.path != "/") context.path_queue = parse_queue_url(in.path, context.place);
  return context;
}

std::optional<Answer> Front::answer_own(Protocol protocol, std::size_t action,
                                        const Identity& who) {
  const std::string_view name = action_names[action];
  if (name == "GetCallerIdentity") return caller_identity(protocol, who);
  if (name == "GetAPIStats") return api_stats(protocol);
  if (name != "HealthCheck") return std::nullopt;
  if (const std::string problem = shared_.service.problem(); !problem.empty())
    return fail(protocol, action, failure(queue::ErrorCode::service_unavailable, problem));
  return write_result(protocol, name, queue::Done{}, {}, request_id());
}

Answer Front::caller_identity(Protocol protocol, const Identity& who) {
  const std::string& account = who.caller.account;
  const std::string arn =
      who.caller.principal == account
          ? fmt::format("arn:aws:iam::{}:root", account)
          : fmt::format("arn:aws:iam::{}:user/{}", account, who.caller.principal);
  Answer answer;
  answer.request_id = request_id();
  const auto write = [&](auto& writer) {
    writer.text("UserId", who.caller.principal);
    writer.text("Account", account);
    writer.text("Arn", arn);
  };
  if (protocol == Protocol::json) {
    answer.content_type = "application/x-amz-json-1.1";
    append_json_object(answer.body, write);
    return answer;
  }
  std::string members;
  XmlWriter writer(members);
  write(writer);
  answer.content_type = "text/xml";
  answer.body = wrap_in_xml("GetCallerIdentity", sts_namespace, members, true, answer.request_id);
  return answer;
}

Answer Front::api_stats(Protocol protocol) {
  std::map<std::string_view, std::uint64_t> calls, failures;
  for (std::size_t i = 0; i < action_names.size(); ++i) {
    calls[action_names[i]] = shared_.statistics.of(i).calls.load(std::memory_order_relaxed);
    failures[action_names[i]] = shared_.statistics.of(i).failures.load(std::memory_order_relaxed);
  }
  const auto write = [](auto& writer, const auto& counts) {
    for (const auto& [name, count] : counts)
      if (count) writer.number(name, static_cast<std::int64_t>(count));
  };
  const std::pair<std::string_view, std::map<std::string_view, std::uint64_t>> parts[] = {
      {"CallStats", calls}, {"CallFailureStats", failures}};
  Answer answer;
  answer.request_id = request_id();
  std::string members;
  for (const auto& part : parts) {
    if (protocol == Protocol::query) {
      XmlWriter writer(members);
      writer.open(part.first);
      write(writer, part.second);
      writer.close(part.first);
    } else {
      members += fmt::format("{}\"{}\":", members.empty() ? "" : ",", part.first);
      append_json_object(members, [&](JsonWriter& writer) { write(writer, part.second); });
    }
  }
  const bool xml = protocol == Protocol::query;
  answer.content_type = xml ? "text/xml" : "application/x-amz-json-1.0";
  answer.body = xml ? wrap_in_xml("GetAPIStats", sqs_namespace, members, true, answer.request_id)
                    : "{" + members + "}";
  return answer;
}

Answer Front::fail(Protocol protocol, const Failure& failure) {
  return write_failure(protocol, failure, request_id());
}

Answer Front::fail(Protocol protocol, std::size_t action, const Failure& failure) {
  shared_.statistics.count_failure(action);
  return fail(protocol, failure);
}

std::string Front::request_id() {
  const std::uint64_t high = random_.next();
  return Uuid::from_random_bits(high, random_.next()).to_string();
}

}  // namespace canopy::gateway
