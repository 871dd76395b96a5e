#include "canopy/daemon/queue_client.hpp"

#include <array>
#include <memory>
#include <utility>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include "base/text.hpp"
#include "base/text/url.hpp"
#include "base/text_reader.hpp"
#include "canopy/input/shared_options.hpp"
#include "canopy/output/output.hpp"
#include "io/json_attribute.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

constexpr unsigned first_failing_status = 400;

json::object parse(const std::string& text) {
  boost::system::error_code error;
  json::value value = json::parse(text, error);
  if (error || !value.is_object())
    throw Failure(
        "the daemon's response is not a JSON object: check that canopy and canopyd have the same "
        "version");
  return std::move(value.get_object());
}

bool is_url(std::string_view queue) { return queue.find('/') != std::string_view::npos; }

struct HostAndPort {
  std::string_view host;
  std::string_view port;
};

HostAndPort split(std::string_view host) {
  const std::size_t colon = host.rfind(':');
  if (colon == std::string_view::npos || host.ends_with(']')) return {host, {}};
  return {host.substr(0, colon), host.substr(colon + 1)};
}

bool is_wildcard(std::string_view host) { return host == "0.0.0.0" || host == "[::]"; }

bool is_this_machine(std::string_view host) {
  return host == "localhost" || host == "127.0.0.1" || host == "[::1]" || is_wildcard(host);
}

// {"__type": "com.amazonaws.sqs#QueueDoesNotExist", "message": "..."}
Failure failure_of(const std::string& queue, const std::string& json) {
  const json::object object = parse(json);
  const std::string type = text_of(object, "__type");
  const std::string code = type.substr(type.find('#') + 1);
  const std::string name = name_of(queue);
  if (code == "QueueDoesNotExist" && !host_of(queue).empty())
    return {fmt::format("{} is not a queue of this daemon (the host in a URL is ignored): see "
                        "`canopy queue ls`",
                        queue),
            code};
  if (code == "QueueDoesNotExist" && !name.empty())
    return {fmt::format("there is no queue {0}: list queues with `canopy queue ls`, or create it "
                        "with `canopy queue create {0}`; for a queue in another region, give "
                        "--region",
                        name),
            code};
  if (code == "UnknownOperationException")
    return {"there is no such action: see the Amazon SQS API reference", code};
  if (code == "AccessDeniedException" && is_url(queue))
    return {fmt::format("{} belongs to another account: give --account", queue), code};
  const std::string message = text_of(object, "message");
  return {fmt::format("{}{}{} ({})", queue, queue.empty() ? "" : ": ",
                      message.empty() ? "refused" : message, code),
          code};
}

// The daemon would report a position in a request that the user never saw.
void require_utf8_strings(std::string_view name, const json::value& value) {
  if (const json::object* object = value.if_object())
    for (const auto& member : *object) {
      require_utf8("the name", member.key());
      require_utf8_strings(member.key(), member.value());
    }
  const json::string* text = value.if_string();
  if (text != nullptr && !is_utf8(*text))
    throw Failure(fmt::format("{}: {}", name, encoding_problem(*text)));
}

}  // namespace

Failure explained(const Failure& failure, const json::object& parameters) {
  std::string sentences = explain_attribute(text_of(parameters, "AttributeName"),
                                            text_of(parameters, "AttributeValue"));
  if (const json::value* given = parameters.if_contains("Attributes"); given && given->is_object())
    for (const auto& attribute : given->get_object())
      sentences +=
          explain_attribute(attribute.key(), text_of(given->get_object(), attribute.key()));
  return {failure.what() + sentences, failure};
}

json::object QueueReply::object() const {
  if (failure) throw Failure(*failure);
  return parse(json);
}

QueueClient::QueueClient(Context& context, const QueueScope& scope, std::string queue)
    : context_(context), scope_(scope), queue_(std::move(queue)) {
  require_utf8("the queue", queue_);
  require_utf8("the account", scope.account);
  require_utf8("the region", scope.region);
}

json::object QueueClient::parameters() const {
  json::object parameters;
  parameters["QueueUrl"] = is_url(queue_) ? queue_ : "/queue/" + queue_;
  return parameters;
}

void QueueClient::start(std::string_view action, std::string json,
                        std::function<void(QueueReply)> done) {
  require_utf8("the action", action);
  if (json.size() > control::queue_call_bytes_max)
    throw Failure(fmt::format(
        "the message has {} bytes as JSON, more than the request limit of {}: shorten it",
        json.size(), control::queue_call_bytes_max));
  control::QueueCall call;
  call.set_action(std::string(action));
  call.set_account(scope_.account);
  call.set_region(scope_.region);
  auto request = control::request(&control::Request::mutable_queue_call, std::move(call),
                                  Buffer::copy_of(json));
  if (context_.client.address().server && action == "SNS.Subscribe")
    request.header.set_group_token(std::string(trim_blanks(presented_token({}))));
  auto whole = std::make_shared<std::string>();
  context_.client.start(std::move(request), [queue = queue_, whole, done = std::move(done)](
                                                const control::AnswerEnvelope& answer, bool more) {
    if (const auto* failure = control::get_if<control::Failure>(answer))
      return done({{}, Failure(failure->text(), failure->error()), failure->not_started()});
    const auto* part = control::get_if<control::QueueAnswer>(answer);
    if (part) whole->append(answer.body.view());
    if (more) return;
    if (!part)
      throw Failure(
          "unexpected response from the daemon: check that canopy and canopyd have the same "
          "version");
    if (part->status() >= first_failing_status) return done({{}, failure_of(queue, *whole)});
    done({std::move(*whole), std::nullopt});
  });
}

void QueueClient::start(std::string_view action, const json::object& parameters,
                        std::function<void(QueueReply)> done) {
  start(action, json::serialize(parameters), std::move(done));
}

std::shared_ptr<std::optional<QueueReply>> QueueClient::start(std::string_view action,
                                                              const json::object& parameters) {
  auto reply = std::make_shared<std::optional<QueueReply>>();
  start(action, parameters, [reply](QueueReply answer) { *reply = std::move(answer); });
  return reply;
}

json::object QueueClient::ask(std::string_view action, const json::object& parameters,
                              Duration wait) {
  for (const auto& parameter : parameters) require_utf8_strings(parameter.key(), parameter.value());
  const QueueReply reply = ask(action, json::serialize(parameters), wait);
  if (reply.failure) throw explained(*reply.failure, parameters);
  return reply.object();
}

QueueReply QueueClient::ask(std::string_view action, std::string json, Duration wait) {
  std::optional<QueueReply> reply;
  start(action, std::move(json), [&](QueueReply came) { reply = std::move(came); });
  const Client::Deadline deadline = *context_.deadline() + wait;
  if (!context_.client.run([&] { return reply.has_value(); }, deadline))
    throw Failure("timed out: try a longer --timeout");
  return *std::move(reply);
}

bool QueueClient::reaches_all_storage(std::string_view listed) {
  const auto reply = start("Storage.ls", {});
  context_.client.run([&] { return reply->has_value() || context_.client.hung_up(); },
                      context_.deadline());
  if (!reply->has_value()) {
    complain(fmt::format("some {} may be missing: the daemon has not listed its stores", listed));
    return false;
  }
  if ((*reply)->failure) return true;  // the daemon refuses this call to some tokens
  const json::object storage = (*reply)->object();
  for (const json::value& partition : storage.at("partitions").as_array()) {
    const bool answers = partition.at("local") == true || !partition.at("queues").is_null();
    if (answers || text_of(partition.as_object(), "problem").empty()) continue;
    complain(fmt::format("the {} in {} may be missing: see `canopy storage ls`", listed,
                         text_of(partition.as_object(), "pool")));
    return false;
  }
  return true;
}

std::optional<std::uint64_t> QueueClient::number(std::string_view attribute) {
  json::object question = parameters();
  question["AttributeNames"].emplace_array().emplace_back(attribute);
  const QueueReply reply = ask("GetQueueAttributes", json::serialize(question));
  if (reply.failure) return std::nullopt;
  return std::stoull(text_of(reply.object().at("Attributes").as_object(), attribute));
}

void require_utf8(std::string_view what, std::string_view text) {
  if (!is_utf8(text)) throw UsageError(fmt::format("{} '{}' is not UTF-8", what, escaped(text)));
}

std::string name_of(std::string_view queue) {
  while (queue.ends_with('/')) queue.remove_suffix(1);
  return std::string(queue.substr(queue.rfind('/') + 1));
}

bool names_region(std::string_view url) {
  std::array<std::string_view, 4> from_end;
  for (std::string_view& segment : from_end) {
    const std::size_t slash = url.rfind('/');
    if (slash == std::string_view::npos) break;
    segment = url.substr(slash + 1);
    url = url.substr(0, slash);
  }
  return from_end[1].find('_') != std::string_view::npos || from_end[3] == "queue";
}

std::string_view host_of(std::string_view queue) { return split_url(queue).authority; }

void tell_of_another_host(std::string_view queue, std::string_view own_url) {
  const HostAndPort asked = split(host_of(queue));
  const HostAndPort gateway = split(host_of(own_url));
  const bool same = asked.host == gateway.host || is_wildcard(gateway.host) ||
                    (is_this_machine(asked.host) && is_this_machine(gateway.host));
  if (asked.host.empty() || (same && asked.port == gateway.port)) return;
  complain(fmt::format("note: ignoring the host {} and using this daemon's gateway, {}",
                       host_of(queue), host_of(own_url)));
}

void look_at_host(QueueClient& queues) {
  if (host_of(queues.queue()).empty()) return;
  json::object parameters;
  parameters["QueueName"] = name_of(queues.queue());
  const QueueReply reply = queues.ask("GetQueueUrl", json::serialize(parameters));
  if (reply.failure) return;  // the command will say it, or it is another account's
  tell_of_another_host(queues.queue(), text_of(reply.object(), "QueueUrl"));
}

std::string text_of(const json::object& object, std::string_view member) {
  const json::value* value = object.if_contains(member);
  return value && value->is_string() ? std::string(value->get_string()) : std::string();
}

std::optional<Failure> failure_in_batch(const QueueClient& queues, const json::object& answer) {
  const json::value* failed = answer.if_contains("Failed");
  if (!failed || failed->as_array().empty()) return std::nullopt;
  const json::object& first = failed->as_array().front().as_object();
  const std::string code = text_of(first, "Code");
  return Failure(fmt::format("{}: {} ({})", queues.queue(), text_of(first, "Message"), code), code);
}

}  // namespace canopy::tools
