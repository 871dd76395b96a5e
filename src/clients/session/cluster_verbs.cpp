#include "clients/session/cluster_verbs.hpp"

#include "node/convert/replay_text.hpp"
#include "overlay/peer/common/values.hpp"

namespace canopy::clients {
namespace {

constexpr std::size_t group_prefix_bytes_max = 255;

void put_log(json::object& row, const ListedLog& log) {
  const GroupHistory& history = log.history;
  row["place"] = log.place;
  row["gateway"] = log.gateway;
  row["max_age_ms"] = history.retention.age.count();
  row["max_size"] = history.retention.bytes;
  row["keep_last"] = history.retention.keep_last;
  if (log.orphaned) row["problem"] = "orphaned";
  if (log.restricted) {
    row["restricted"] = true;
    return;
  }
  row["bytes"] = history.bytes;
  row["first"] = history.first;
  row["last"] = history.last;
  json::object& consumers = row["consumers"].emplace_object();
  for (const auto& [name, position] : history.consumers) {
    const node::ConsumerLag lag = node::consumer_lag(position, history.first, history.last);
    consumers[name] = {{"behind", lag.behind}, {"expired", lag.expired}};
  }
}

json::object describe_group_list(const std::string& cluster, const GroupList& list) {
  json::array groups;
  for (const ListedGroup& group : list.groups) {
    json::object row{{"group", group.name.to_string(cluster)},
                     {"mode", to_string(group.mode)},
                     {"root", group.root}};
    if (group.log)
      put_log(row, *group.log);
    else if (group.mode == GroupMode::durable)
      row["problem"] = "log_unavailable";
    groups.push_back(std::move(row));
  }
  json::object body{{"groups", std::move(groups)}, {"complete", list.complete && !list.next}};
  put_missing(body, list.missing);
  if (!list.next) return body;
  body["next"] = list.next->to_hex();
  body["page_complete"] = list.complete;
  return body;
}

json::object describe_peer_list(const PeerList& list) {
  json::array peers;
  for (const PeerReport& peer : list.peers) {
    json::object row{{"name", peer.name},
                     {"id", peer.id.to_hex()},
                     {"version", peer.version},
                     {"uptime_ms", peer.uptime.count()},
                     {"memory_bytes", peer.memory_bytes},
                     {"cpu_seconds", std::chrono::duration<double>(peer.cpu_time).count()},
                     {"open_files", peer.open_files}};
    if (!peer.gateway.empty()) row["gateway"] = peer.gateway;
    peers.push_back(std::move(row));
  }
  json::object body{{"peers", std::move(peers)}, {"complete", list.complete}};
  put_missing(body, list.missing);
  return body;
}

}  // namespace

void put_missing(json::object& body, const std::vector<MissingPeer>& missing) {
  json::array names;
  json::object reasons;
  for (const MissingPeer& peer : missing) {
    names.emplace_back(peer.name);
    reasons[peer.name] = to_string(peer.reason);
  }
  body["missing"] = std::move(names);
  body["reasons"] = std::move(reasons);
}

VerbAction all_groups_verb(Fields& parameters) {
  GroupListOptions options;
  options.prefix = parameters.text("prefix").value_or("");
  if (options.prefix.size() > group_prefix_bytes_max)
    parameters.refuse("prefix", "exceeds 255 bytes, the length of the longest name");
  options.joined = parameters.flag("joined");
  if (const auto after = parameters.text("after")) {
    const auto id = after->size() == 2 * Id::byte_count ? Id::from_hex(*after) : std::nullopt;
    if (!id) parameters.refuse("after", "must be the value of `next` in the previous page");
    options.after = node::to_key(*id);
  }
  return [options](const VerbCall& call) mutable {
    options.token = call.token;
    const Client& client = call.permissions.client();
    options.as_peer = client.is_local;
    options.as_operator = client.is_local || call.hub.access.is_operator(client, {});
    call.hub.node.async_list_groups(
        options, call.answer(std::bind_front(describe_group_list, call.hub.cluster)));
  };
}

VerbAction peers_verb(Fields& /*parameters*/) {
  return
      [](const VerbCall& call) { call.hub.node.async_list_peers(call.answer(describe_peer_list)); };
}

VerbAction rates_verb(Fields& /*parameters*/) {
  return [](const VerbCall& call) {
    if (call.hub.queues) return call.hub.queues->rates(call.done);
    call.done(
        {json::object{{"queues", json::array()}, {"topics", json::array()}, {"complete", true}}});
  };
}

}  // namespace canopy::clients
