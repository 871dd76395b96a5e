#include "node/client/queries.hpp"

#include <ctime>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include "node/client/verb_results.hpp"
#include "overlay/peer/common/values.hpp"

namespace canopy::client {
namespace {

namespace json = boost::json;
using control::Answer;
using control::Request;

enum class Effect : std::uint8_t { none, repeatable, once };

wire::GroupName wire_name(const GroupName& group) { return {group.name, group.creator}; }

Answer merged(const Calls::Answers& parts) {
  Answer whole;
  for (const control::AnswerEnvelope& part : parts) whole.MergeFrom(part.header);
  return whole;
}

void start_call(Client& client, const GroupName* group, control::RequestEnvelope request,
                Effect effect, const auto& done, decltype(Calls::Call::done) finish) {
  if (const error_code error = client.refusal(group)) return done->fail(error);
  const auto is_wanted = [done, effect] {
    if (effect != Effect::none) done->commit();
    return !done->claimed();
  };
  client.calls().start({std::move(request), std::move(finish), is_wanted, effect != Effect::once});
}

// `field`, if given, selects the result in the answer.
void call(Client& client, const GroupName* group, control::RequestEnvelope request, Effect effect,
          const auto& done, auto... field) {
  start_call(client, group, std::move(request), effect, done,
             [done, field...](error_code error, const Calls::Answers& answers) {
               if (error) return done->fail(error);
               const Answer answer = merged(answers);
               const bool is_missing =
                   (... || (&(answer.*field)() == &(Answer::default_instance().*field)()));
               is_missing ? done->fail(errc::protocol)
                          : done->complete({}, value_of((answer.*field)())...);
             });
}

void call_verb(Client& client, const char* verb, const GroupName* group, const std::string& secret,
               const json::object& parameters, Effect effect, const auto& done, auto read) {
  control::Call request;
  request.set_verb(verb);
  if (group) *request.mutable_group() = control::to_proto(wire_name(*group));
  request.set_token(secret);
  request.set_parameters(json::serialize(parameters));
  const auto finish = [done, read](error_code error, const Calls::Answers& answers) {
    if (error) return done->fail(error);
    std::string text;
    for (const control::AnswerEnvelope& part : answers) text += part.body.view();
    try {
      done->complete({}, read(json::parse(text)));
    } catch (const std::exception&) {
      done->fail(errc::protocol);
    }
  };
  start_call(client, group, control::request(&Request::mutable_call, request), effect, done,
             finish);
}

// A longer list would make the daemon close the connection.
bool fits(const AccessList& list) {
  return std::ranges::all_of(
      std::array{&list.publish, &list.join, &list.manage}, [](const Grant* grant) {
        return grant->peers.size() + grant->tokens.size() <= wire::grants_max;
      });
}

control::AccessRights rights_of(const AccessList& list) {
  control::AccessRights rights;
  *rights.mutable_publish() = control::to_proto(node::to_wire(list.publish));
  *rights.mutable_join() = control::to_proto(node::to_wire(list.join));
  *rights.mutable_manage() = control::to_proto(node::to_wire(list.manage));
  return rights;
}

control::RequestEnvelope create_request(const GroupName& group, const CreateOptions& options) {
  auto request = control::group_request(&Request::mutable_create, wire_name(group), options.token);
  control::Create& out = *request.header.mutable_create();
  out.set_mode(static_cast<std::uint32_t>(options.mode));
  if (options.access != AccessList()) *out.mutable_access() = rights_of(options.access);
  out.set_ignore_subscribers(options.flow == FlowPolicy::drop);
  out.mutable_retention()->set_age_ms(static_cast<std::uint64_t>(options.retention.age.count()));
  out.mutable_retention()->set_bytes(options.retention.bytes);
  for (const std::string& subject : options.subjects) out.add_subjects(subject);
  return request;
}

// As ReplayStart::parse() reads it.
std::string text_of(const ReplayStart& start) {
  if (start.kind == ReplayStart::Kind::earliest) return "1";
  if (start.kind == ReplayStart::Kind::position) return std::to_string(start.value);
  const auto seconds = static_cast<std::time_t>(start.value / 1000);
  std::tm time{};
  ::gmtime_r(&seconds, &time);
  return fmt::format("{}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z", time.tm_year + 1900,
                     time.tm_mon + 1, time.tm_mday, time.tm_hour, time.tm_min, time.tm_sec,
                     start.value % 1000);
}

}  // namespace

void create(Client& client, const GroupName& group, GroupMode mode, Done<> done) {
  call(client, &group, create_request(group, {.mode = mode}), Effect::repeatable, done);
}

void create_with(Client& client, const GroupName& group, const CreateOptions& options,
                 Done<CreateResult> done) {
  if (!fits(options.access) || options.retention.age.count() < 0) return done->fail(errc::limit);
  start_call(client, &group, create_request(group, options), Effect::repeatable, done,
             [done](error_code error, const Calls::Answers& answers) {
               const control::Answer answer = merged(answers);
               done->complete(error,
                              error ? CreateResult{error == errc::mode_conflict,
                                                   mode_of(std::min(answer.failure().mode(), 3U))}
                                    : value_of(answer.done()));
             });
}

void access(Client& client, const GroupName& group, Done<GroupDefinition> done) {
  call(client, &group,
       control::request(&Request::mutable_access, control::to_proto(wire_name(group))),
       Effect::none, done, &Answer::access);
}

void set_access(Client& client, const GroupName& group, std::uint64_t version,
                const AccessList& list, const std::string& secret, Done<GroupDefinition> done) {
  if (!fits(list)) return done->fail(errc::limit);
  auto request = control::group_request(&Request::mutable_set_access, wire_name(group), secret);
  request.header.mutable_set_access()->set_version(version);
  *request.header.mutable_set_access()->mutable_access() = rights_of(list);
  call(client, &group, std::move(request), Effect::once, done, &Answer::access);
}

void delete_group(Client& client, const GroupName& group, const std::string& secret, Done<> done) {
  call(client, &group,
       control::group_request(&Request::mutable_delete_group, wire_name(group), secret),
       Effect::once, done);
}

void status(Client& client, Done<NodeStatus> done) {
  if (client.state() == NodeState::active)
    return call(client, nullptr, control::request(&Request::mutable_status), Effect::none, done,
                &Answer::status);
  NodeStatus own;
  own.self.id = Key::of(client.name());
  own.self.name = client.name();
  own.state = client.state();
  own.cluster = client.uplink().cluster();
  done->complete({}, std::move(own));
}

void diagnose(Client& client, Done<std::vector<Finding>> done) {
  call(client, nullptr, control::request(&Request::mutable_diagnose), Effect::none, done,
       &Answer::diagnosis);
}

void ring(Client& client, Done<Ring> done) {
  call(client, nullptr, control::request(&Request::mutable_ring), Effect::none, done,
       &Answer::ring);
}

void groups(Client& client, Done<std::vector<GroupInfo>> done) {
  call(client, nullptr, control::request(&Request::mutable_groups), Effect::none, done,
       &Answer::groups);
}

void tree(Client& client, const GroupName& group, const std::string& secret, Done<Tree> done) {
  call(client, &group, control::group_request(&Request::mutable_tree, wire_name(group), secret),
       Effect::none, done, &Answer::tree);
}

void member_count(Client& client, const GroupName& group, const std::string& secret,
                  Done<MemberCount> done) {
  call(client, &group, control::group_request(&Request::mutable_members, wire_name(group), secret),
       Effect::none, done, &Answer::members);
}

void route(Client& client, const Key& key, Done<Route> done) {
  call(client, nullptr,
       control::request(&Request::mutable_route, control::to_proto(node::to_id(key))), Effect::none,
       done, &Answer::route);
}

void restrictions(Client& client, const GroupName& group, Done<GroupDefinition> done) {
  call_verb(client, "restriction", &group, {}, {}, Effect::none, done,
            [](const json::value& result) {
              GroupDefinition found;
              found.created = result.at("created").as_bool();
              found.access.emplace().publish.everybody = !result.at("restricted").as_bool();
              return found;
            });
}

void perform(Client& client, const detail::CommitQuery& query, Done<> done) {
  auto request =
      control::group_request(&Request::mutable_commit, wire_name(query.group), query.secret);
  control::Commit& commit = *request.header.mutable_commit();
  commit.set_consumer(query.consumer);
  if (query.position) {
    commit.mutable_position()->set_epoch(query.position->epoch);
    commit.mutable_position()->set_sequence(query.position->sequence);
  }
  call(client, &query.group, std::move(request), Effect::repeatable, done);
}

void perform(Client& client, const detail::HistoryQuery& query, Done<GroupHistory> done) {
  call(client, &query.group,
       control::group_request(&Request::mutable_history, wire_name(query.group), query.secret),
       Effect::none, done, &Answer::history);
}

void perform(Client& client, const detail::RetentionQuery& query, Done<Retention> done) {
  const auto& [age, bytes] = query.change;
  if (age && age->count() < 0) return done->fail(errc::limit);
  json::object limits;
  if (age) limits["max_age"] = age->count() == 0 ? "0" : fmt::format("{}ms", age->count());
  if (bytes) limits["max_size"] = std::to_string(*bytes);
  call_verb(client, limits.empty() ? "history" : "set-retention", &query.group, query.secret,
            limits, Effect::repeatable, done, retention_in);
}

void perform(Client& client, const detail::PurgeQuery& query, Done<PurgeResult> done) {
  json::object range;
  if (query.before) range["before"] = text_of(*query.before);
  call_verb(client, "purge", &query.group, query.secret, range, Effect::once, done, purge_in);
}

void perform(Client& client, const GroupListOptions& query, Done<GroupList> done) {
  json::object page{{"all", true}};
  if (!query.prefix.empty()) page["prefix"] = query.prefix;
  if (query.after) page["after"] = query.after->to_hex();
  call_verb(client, "groups", nullptr, query.token, page, Effect::none, done,
            std::bind_front(group_list_in, client.uplink().cluster()));
}

void perform(Client& client, detail::PeerListQuery /*query*/, Done<PeerList> done) {
  call_verb(client, "peers", nullptr, {}, {}, Effect::none, done, peer_list_in);
}

}  // namespace canopy::client
