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

const char* text_of(wire::GroupMode mode) noexcept {
  switch (mode) {
    case wire::GroupMode::best_effort: break;
    case wire::GroupMode::ordered: return "ordered";
    case wire::GroupMode::durable: return "durable";
  }
  return "best-effort";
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
