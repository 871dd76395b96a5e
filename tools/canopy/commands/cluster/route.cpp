// route: the hops from this daemon to the root of a key.
#include "canopy/command.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/values.hpp"

namespace canopy::tools {
namespace {

namespace json = boost::json;

struct RouteCommand {
  std::string key;
  std::optional<std::string> name;   // the key is its hash
  std::optional<std::string> group;  // the key is the group's id
};

Key key_of(const Context& context, const RouteCommand& command) {
  if (!command.key.empty()) return Key::from_hex(command.key).value();
  if (command.name) return Key::of(*command.name);
  return id_of(group_of(context, *command.group));
}

void print_route(const PeerInfo& self, const Route& route) {
  print_line(fmt::format("key {}", route.key.to_hex()));
  print_line(fmt::format("{}  {}  {}{}", short_id(self.id), self.name, first_address(self),
                         route.hops.empty() ? "  root (this daemon itself)" : ""));
  std::string indent;
  for (const PeerInfo& hop : route.hops) {
    print_line(fmt::format("{}└─ {}  {}  {}{}", indent, short_id(hop.id), hop.name,
                           first_address(hop), &hop == &route.hops.back() ? "  root" : ""));
    indent += "   ";
  }
}

int run_route(Context& context, const RouteCommand& command) {
  const auto route = context.ask<Route>(client::route, key_of(context, command));
  const PeerInfo self = client::value_of(context.client.daemon().self());
  if (!context.json) {
    print_route(self, route);
    return 0;
  }
  json::array hops;
  for (const PeerInfo& hop : route.hops) hops.push_back(to_json(hop));
  json::object object;
  object["key"] = route.key.to_hex();
  object["self"] = to_json(self);
  object["hops"] = std::move(hops);
  object["root"] = to_json(route.hops.empty() ? self : route.hops.back());
  print_json(object);
  return 0;
}

void declare_route(Command& command) {
  auto& given = command.runs(run_route);
  command.footer("Give one of KEY, --name and --group.");
  command.option("key", given.key, "Up to 40 hexadecimal digits, padded with zeros")
      .value_name("KEY");
  command.option("--name", given.name, "The key is the hash of this text").value_name("TEXT");
  command.option("--group", given.group, "The key is the id of this group").value_name("GROUP");
  command.check([&] {
    if (given.group) parse_group(*given.group);
    if ((given.key.empty() ? 0 : 1) + (given.name ? 1 : 0) + (given.group ? 1 : 0) != 1)
      throw UsageError("route: give one of KEY, --name TEXT and --group GROUP");
    if (!given.key.empty() && !Id::from_hex(given.key))
      throw UsageError(
          fmt::format("route: '{}' is not a key of 1 to 40 hexadecimal digits: use --name or "
                      "--group for names",
                      given.key));
  });
}

const Registration route_entry(Section::cluster, 50, "route", declare_route,
                               "Show the route to a key");

}  // namespace
}  // namespace canopy::tools
