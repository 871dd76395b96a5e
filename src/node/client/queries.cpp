#include "node/client/queries.hpp"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "base/error_cause.hpp"
#include "base/text.hpp"
#include "node/client/connection/reconnecting.hpp"
#include "node/client/verb_results.hpp"

namespace canopy::client {
namespace {

namespace json = boost::json;

enum class Effect : std::uint8_t { none, repeatable, once };

struct Query {
  std::string verb;
  Effect effect = Effect::none;
  const GroupName* group = nullptr;
  std::string secret = {};
  json::object parameters = {};
};

void start_call(Client& client, const Query& query, const auto& done,
                decltype(Calls::Call::done) finish) {
  if (const error_code error = client.refusal(query.group)) return done->fail(error);
  const auto is_wanted = [done, effect = query.effect] {
    if (effect != Effect::none) done->commit();
    return !done->claimed();
  };
  client.calls().start({verb_request(query.verb, query.group ? *query.group : GroupName(),
                                     query.secret, query.parameters),
                        std::move(finish), is_wanted, query.effect != Effect::once});
}

void complete_with(const auto& done, const Calls::Answers& answers, const auto& read) {
  auto result = read_result(answers, read);
  result ? done->complete({}, std::move(*result)) : done->fail(result.error());
}

void call(Client& client, const Query& query, const auto& done, auto read) {
  start_call(client, query, done,
             [done, read = std::move(read)](error_code error, const Calls::Answers& answers) {
               error ? done->fail(error) : complete_with(done, answers, read);
             });
}

void call(Client& client, const Query& query, Done<> done) {
  start_call(client, query, done,
             [done](error_code error, const Calls::Answers&) { done->complete(error); });
}

bool fits(const AccessList& list) {
  return std::ranges::all_of(
      std::array{&list.publish, &list.join, &list.manage}, [](const Grant* grant) {
        return grant->peers.size() + grant->tokens.size() <= wire::grants_max;
      });
}

json::object grants_of(const AccessList& list) {
  return {{"publish", to_text(list.publish)},
          {"join", to_text(list.join)},
          {"manage", to_text(list.manage)}};
}

json::object limits_of(const RetentionChange& change) {
  const auto& [age, bytes, keep_last] = change;
  json::object limits;
  if (age) limits["max_age"] = age->count() == 0 ? "0" : fmt::format("{}ms", age->count());
  if (bytes) limits["max_size"] = std::to_string(*bytes);
  if (keep_last) limits["keep_last"] = true;
  return limits;
}

Query create_query(const GroupName& group, const CreateOptions& options) {
  // A setting that is sent must match that of an existing group.
  const CreateOptions usual;
  const auto sends = [&](const char* setting, bool has_default) {
    return !has_default || std::ranges::count(options.own_settings, setting) != 0;
  };
  json::object settings;
  if (sends("access", options.access == usual.access)) settings = grants_of(options.access);
  if (options.access.manage == usual.access.manage) settings.erase("manage");  // the daemon's right
  settings["mode"] = to_string(options.mode);
  if (sends("flow", options.flow == usual.flow))
    settings["flow"] = options.flow == FlowPolicy::drop ? "drop" : "auto";
  settings["subjects"] = json::array(options.subjects.begin(), options.subjects.end());
  if (options.mode == GroupMode::durable) {
    const auto& [age, bytes, keep_last] = options.retention;
    RetentionChange given{.keep_last = keep_last};
    if (sends("max-age", age == usual.retention.age)) given.age = age;
    if (sends("max-size", bytes == usual.retention.bytes)) given.bytes = bytes;
    const json::object limits = limits_of(given);
    settings.insert(limits.begin(), limits.end());
  }
  return {"create", Effect::repeatable, &group, options.token, std::move(settings)};
}

// As ReplayStart::parse() reads it.
std::string text_of(const ReplayStart& start) {
  if (start.kind == ReplayStart::Kind::earliest) return "1";
  if (start.kind == ReplayStart::Kind::position) return std::to_string(start.value);
  return fmt::format("{:%FT%T}.{:03}Z", fmt::gmtime(static_cast<std::time_t>(start.value / 1000)),
                     start.value % 1000);
}

auto definition_reader(Client& client, GroupName group) {
  if (group.creator.empty()) group.creator = client.uplink().cluster();
  return std::bind_front(definition_in, std::move(group));
}

// What the daemon tells a client that may not inspect it.
NodeStatus status_of(const control::Greeting& daemon) {
  NodeStatus status;
  status.self = value_of(daemon.self());
  status.state = state_of(daemon);
  status.cluster = daemon.cluster();
  status.rights_may_be_stale = !daemon.has_majority();
  return status;
}

void ask_for_greeting(Client& client, Done<NodeStatus> done) {
  const auto finish = [done](error_code error, const Calls::Answers& answers) {
    error ? done->fail(error) : done->complete({}, status_of(answers.back().header.greeting()));
  };
  client.calls().start({control::hello(), finish, [done] { return !done->claimed(); }});
}

}  // namespace

void create(Client& client, const GroupName& group, GroupMode mode, Done<> done) {
  call(client, create_query(group, {.mode = mode}), done);
}

void create_with(Client& client, const GroupName& group, const CreateOptions& options,
                 Done<CreateResult> done) {
  if (!fits(options.access))
    return done->fail(explained(errc::limit, ErrorCause::too_many_entries));
  if (options.retention.age.count() < 0) return done->fail(errc::limit);
  const auto read = std::bind_front(creation_in, options);
  start_call(client, create_query(group, options), done,
             [done, read](error_code error, const Calls::Answers& answers) {
               if (!error) return complete_with(done, answers, read);
               const auto conflict = read_result(answers, read);
               done->complete(error, conflict ? *conflict : CreateResult());
             });
}

void access(Client& client, const GroupName& group, Done<GroupDefinition> done) {
  access_with(client, group, {}, done);
}

void access_with(Client& client, const GroupName& group, const std::string& secret,
                 Done<GroupDefinition> done) {
  call(client, {"access", Effect::none, &group, secret}, done, definition_reader(client, group));
}

void set_access(Client& client, const GroupName& group, std::uint64_t version,
                const AccessList& list, const std::string& secret, Done<GroupDefinition> done) {
  if (!fits(list)) return done->fail(explained(errc::limit, ErrorCause::too_many_entries));
  json::object change = grants_of(list);
  change["version"] = std::to_string(version);
  call(client, {"set-access", Effect::once, &group, secret, std::move(change)}, done,
       definition_reader(client, group));
}

void delete_group(Client& client, const GroupName& group, const std::string& secret, Done<> done) {
  call(client, {"delete", Effect::once, &group, secret}, done);
}

void status(Client& client, Done<NodeStatus> done) {
  if (client.state() == NodeState::active)
    return start_call(client, {.verb = "status", .parameters = {{"details", true}}}, done,
                      [&client, done](error_code error, const Calls::Answers& answers) {
                        if (error == errc::denied && client.uplink().is_online())
                          return ask_for_greeting(client, done);
                        error ? done->fail(error) : complete_with(done, answers, status_in);
                      });
  NodeStatus own;
  own.self.id = Key::of(client.name());
  own.self.name = client.name();
  own.state = client.state();
  own.cluster = client.uplink().cluster();
  done->complete({}, std::move(own));
}

void diagnose(Client& client, Done<std::vector<Finding>> done) {
  call(client, {"doctor"}, done, findings_in);
}

void ring(Client& client, Done<Ring> done) { call(client, {"ring"}, done, ring_in); }

void groups(Client& client, Done<std::vector<GroupInfo>> done) {
  call(client, {.verb = "groups", .parameters = {{"limit", control::listed_groups_max}}}, done,
       std::bind_front(groups_in, client.uplink().cluster()));
}

void tree(Client& client, const GroupName& group, const std::string& secret, Done<Tree> done) {
  call(client, {"tree", Effect::none, &group, secret}, done,
       std::bind_front(tree_in, client.uplink().cluster()));
}

void member_count(Client& client, const GroupName& group, const std::string& secret,
                  Done<MemberCount> done) {
  call(client, {"members", Effect::none, &group, secret}, done, member_count_in);
}

void route(Client& client, const Key& key, Done<Route> done) {
  call(client, {.verb = "route", .parameters = {{"key", key.to_hex()}}}, done, route_in);
}

void restrictions(Client& client, const GroupName& group, Done<GroupDefinition> done) {
  call(client, {"restriction", Effect::none, &group}, done, [](const json::value& result) {
    GroupDefinition found;
    found.created = result.at("created").as_bool();
    found.access.emplace().publish.everybody = !result.at("restricted").as_bool();
    return found;
  });
}

void call_verb(Client& client, const std::string& verb, const GroupName& group,
               const std::string& secret, const json::object& parameters, Done<json::object> done) {
  call(client, {verb, Effect::once, group.name.empty() ? nullptr : &group, secret, parameters},
       done, [](json::value result) { return std::move(result.as_object()); });
}

void perform(Client& client, const detail::CommitQuery& query, Done<> done) {
  if (!is_valid_name(query.consumer)) return done->fail(errc::bad_name);
  json::object parameters{{"consumer", query.consumer}};
  if (query.position)
    parameters["position"] = fmt::format("{}-{}", query.position->epoch, query.position->sequence);
  call(client,
       {query.position ? "commit" : "forget", Effect::repeatable, &query.group, query.secret,
        std::move(parameters)},
       done);
}

void perform(Client& client, const detail::HistoryQuery& query, Done<GroupHistory> done) {
  call(client, {"history", Effect::none, &query.group, query.secret}, done, history_in);
}

void perform(Client& client, const detail::RetentionQuery& query, Done<Retention> done) {
  if (query.change.age && query.change.age->count() < 0) return done->fail(errc::limit);
  const json::object limits = limits_of(query.change);
  call(client,
       {limits.empty() ? "history" : "set-retention", Effect::repeatable, &query.group,
        query.secret, limits},
       done, retention_in);
}

void perform(Client& client, const detail::PurgeQuery& query, Done<PurgeResult> done) {
  json::object range;
  if (query.before) range["before"] = text_of(*query.before);
  call(client, {"purge", Effect::once, &query.group, query.secret, range}, done, purge_in);
}

void perform(Client& client, const GroupListOptions& query, Done<GroupList> done) {
  json::object page{{"all", true}};
  if (!query.prefix.empty()) page["prefix"] = query.prefix;
  if (query.joined) page["joined"] = true;
  if (query.after) page["after"] = query.after->to_hex();
  call(client, {"groups", Effect::none, nullptr, query.token, page}, done,
       std::bind_front(group_list_in, client.uplink().cluster()));
}

void perform(Client& client, detail::PeerListQuery /*query*/, Done<PeerList> done) {
  call(client, {"peers"}, done, peer_list_in);
}

}  // namespace canopy::client
