#include "canopy/output/values.hpp"

#include <boost/json/array.hpp>

#include <canopy/message.hpp>

#include "canopy/output/output.hpp"

namespace canopy::tools {

namespace json = boost::json;

std::string short_id(const Key& id) { return id.to_hex().substr(0, short_id_digits); }

std::string first_address(const PeerInfo& peer) {
  return peer.addresses.empty() ? "-" : peer.addresses.front();
}

json::object to_json(const PeerInfo& peer) {
  json::object object;
  object["id"] = peer.id.to_hex();
  object["name"] = peer.name;
  object["addresses"] = json::array(peer.addresses.begin(), peer.addresses.end());
  object["zone"] = peer.zone;
  object["incarnation"] = peer.incarnation;
  return object;
}

json::object to_json(const MessageId& id) {
  json::object object;
  object["publisher"] = id.publisher.to_hex();
  object["incarnation"] = id.incarnation;
  object["sequence"] = id.sequence;
  return object;
}

void put_headers(json::object& object, const Headers& headers) {
  json::array list;
  for (const auto& [key, value] : headers) {
    json::object header;
    put_bytes(header, "key", key);
    put_bytes(header, "value", value);
    list.push_back(std::move(header));
  }
  object["headers"] = std::move(list);
}

void put_group(json::object& object, const GroupName& group) {
  object["group"] = group.name;
  object["creator"] = group.creator;
}

}  // namespace canopy::tools
