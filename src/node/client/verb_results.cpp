#include "node/client/verb_results.hpp"

#include <cmath>

#include "node/client/answers.hpp"

namespace canopy::client {
namespace {

using Json = boost::json::value;

std::uint64_t number_at(const Json& row, const char* name) {
  return row.at(name).to_number<std::uint64_t>();
}

// Empty if it is missing.
std::string text_at(const Json& row, const char* name) {
  const Json* text = row.as_object().if_contains(name);
  return text ? std::string(text->as_string()) : "";
}

std::vector<MissingPeer> missing_in(const Json& result) {
  std::vector<MissingPeer> missing;
  for (const auto& entry : result.at("reasons").as_object())
    missing.push_back(
        {entry.key(), named(entry.value().as_string(), MissingPeer::Reason::not_in_ring)});
  return missing;
}

ListedLog log_in(const Json& row) {
  ListedLog log{text_at(row, "place"),
                text_at(row, "gateway"),
                text_at(row, "problem") == "orphaned",
                row.as_object().contains("restricted"),
                {}};
  GroupHistory& history = log.history;
  history.retention = retention_in(row);
  if (log.restricted) return log;
  history.bytes = number_at(row, "bytes");
  history.first = number_at(row, "first");
  history.last = number_at(row, "last");
  for (const auto& lag : row.at("consumers").as_object())
    history.consumers[lag.key()] =
        history.last - number_at(lag.value(), "behind") - number_at(lag.value(), "expired");
  return log;
}

}  // namespace

Retention retention_in(const Json& result) {
  return {std::chrono::milliseconds(number_at(result, "max_age_ms")),
          number_at(result, "max_size")};
}

PurgeResult purge_in(const Json& result) {
  return {number_at(result, "removed"), number_at(result, "first"), number_at(result, "last")};
}

GroupList group_list_in(const std::string& cluster, const Json& result) {
  GroupList list{{}, Key::from_hex(text_at(result, "next")), missing_in(result)};
  list.complete = result.at(list.next ? "page_complete" : "complete").as_bool();
  for (const Json& row : result.at("groups").as_array()) {
    ListedGroup& group = list.groups.emplace_back();
    group.name = GroupName::parse(text_at(row, "group"));
    if (group.name.creator.empty()) group.name.creator = cluster;
    for (const GroupMode mode : {GroupMode::ordered, GroupMode::durable})
      if (text_at(row, "mode") == to_string(mode)) group.mode = mode;
    group.root = text_at(row, "root");
    if (row.as_object().contains("place")) group.log = log_in(row);
  }
  return list;
}

PeerList peer_list_in(const Json& result) {
  PeerList list{{}, missing_in(result), result.at("complete").as_bool()};
  for (const Json& row : result.at("peers").as_array()) {
    const std::chrono::milliseconds cpu_time(
        std::llround(row.at("cpu_seconds").to_number<double>() * 1000));
    list.peers.push_back(
        {Key::from_hex(text_at(row, "id")).value(), text_at(row, "name"), text_at(row, "version"),
         std::chrono::milliseconds(number_at(row, "uptime_ms")), cpu_time,
         number_at(row, "memory_bytes"), number_at(row, "open_files"), text_at(row, "gateway")});
  }
  return list;
}

}  // namespace canopy::client
