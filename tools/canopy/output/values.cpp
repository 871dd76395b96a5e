#include "canopy/output/values.hpp"

#include <boost/json/array.hpp>

#include <canopy/message.hpp>

#include "canopy/output/output.hpp"

namespace canopy::tools {

namespace json = boost::json;

std::string short_id(const std::string& id) { return to_hex(id).substr(0, short_id_digits); }

std::string first_address(const control::Peer& peer) {
  return peer.addresses().empty() ? "-" : peer.addresses(0);
}

std::string display_name(const wire::GroupName& group, const std::string& default_creator) {
  return GroupName{group.name, group.creator}.to_string(default_creator);
}

json::object to_json(const control::Peer& peer) {
  json::object object;
  object["id"] = to_hex(peer.id());
  object["name"] = peer.name();
  object["addresses"] = json::array(peer.addresses().begin(), peer.addresses().end());
  object["zone"] = peer.zone();
  object["incarnation"] = peer.incarnation();
  return object;
}

json::object to_json(const control::Status& status) {
  json::object object = to_json(status.self());
  object["state"] = status.state();
  object["version"] = status.version();
  object["cluster"] = status.cluster();
  object["cluster_uuid"] = status.cluster_uuid();
  object["founded"] = status.founded();
  object["digit_bits"] = status.digit_bits();
  object["leaf_set_size"] = status.leaf_set_size();
  object["uptime_ms"] = status.uptime_ms();
  json::array leaves;
  for (const control::Peer& leaf : status.leaves()) leaves.push_back(to_json(leaf));
  object["leaves"] = std::move(leaves);
  object["table_entries"] = status.table_entries();
  object["neighbors"] = status.neighbors();
  object["links"] = status.links();
  object["groups"] = status.groups();
  object["subscriptions"] = status.subscriptions();
  json::object counters;
  for (const control::Counter& counter : status.counters())
    counters[counter.name()] = counter.value();
  object["counters"] = std::move(counters);
  return object;
}

const char* text_of(wire::GroupMode mode) noexcept {
  switch (mode) {
    case wire::GroupMode::best_effort: break;
    case wire::GroupMode::ordered: return "ordered";
    case wire::GroupMode::durable: return "durable";
  }
  return "best-effort";
}

json::object to_json(const control::Group& group) {
  json::object object;
  put_group(object, from_proto(group.name()));
  object["id"] = to_hex(group.id());
  object["root"] = group.root();
  object["member"] = group.member();
  object["attached"] = group.attached();
  object["mode"] = text_of(control::mode_of(group.mode()));
  if (group.has_parent())
    object["parent"] = to_json(group.parent());
  else
    object["parent"] = nullptr;
  object["depth"] = group.depth();
  object["children"] = group.children();
  object["subscriptions"] = group.subscriptions();
  return object;
}

json::object to_json(const control::Bridge& bridge) {
  json::object object;
  put_group(object, from_proto(bridge.group()));
  object["queue"] = bridge.queue();
  if (!bridge.filter().empty()) object["filter"] = bridge.filter();
  object["url"] = bridge.queue_url();
  object["joined"] = bridge.joined();
  if (!bridge.problem().empty()) object["problem"] = bridge.problem();
  if (bridge.by_key()) object["by_key"] = true;
  object["backlog"] = bridge.backlog();
  object["sent"] = bridge.counts().sent();
  object["duplicates"] = bridge.counts().duplicates();
  object["late"] = bridge.counts().late();
  object["unseen"] = bridge.counts().unseen();
  object["lost"] = bridge.counts().lost();
  object["refused"] = bridge.counts().refused();
  object["encoded"] = bridge.counts().encoded();
  object["headers_left_out"] = bridge.counts().headers_left_out();
  return object;
}

json::object to_json(const control::MessageId& id) {
  json::object object;
  object["publisher"] = to_hex(id.publisher());
  object["incarnation"] = id.incarnation();
  object["sequence"] = id.sequence();
  return object;
}

void put_headers(json::object& object, const wire::Headers& headers) {
  json::array list;
  for (const auto& [key, value] : headers) {
    json::object header;
    put_bytes(header, "key", key);
    put_bytes(header, "value", value);
    list.push_back(std::move(header));
  }
  object["headers"] = std::move(list);
}

void put_group(json::object& object, const wire::GroupName& group) {
  object["group"] = group.name;
  object["creator"] = group.creator;
}

}  // namespace canopy::tools
