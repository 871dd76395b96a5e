// What the daemon tells, as JSON and as short text. Plain functions.
#pragma once

#include <cstddef>
#include <string>

#include <boost/json/object.hpp>

#include <canopy/inspect.hpp>

#include "base/text.hpp"

namespace canopy::tools {

// Hexadecimal digits of an id that people get to see; JSON has all of them.
inline constexpr std::size_t short_id_digits = 8;

std::string short_id(const Key& id);
std::string first_address(const PeerInfo& peer);  // "-" without any

boost::json::object to_json(const PeerInfo& peer);
boost::json::object to_json(const MessageId& id);

// Adds "headers".
void put_headers(boost::json::object& object, const Headers& headers);

// Adds "group" and "creator".
void put_group(boost::json::object& object, const GroupName& group);

}  // namespace canopy::tools
