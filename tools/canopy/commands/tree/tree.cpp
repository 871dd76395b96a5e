// tree: a group's whole tree, drawn, as JSON, or for Graphviz.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json/array.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include "base/text/route_text.hpp"
#include "canopy/commands/tree/path_view.hpp"
#include "canopy/commands/tree/relay_plan_view.hpp"
#include "canopy/input/shared_options.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/values.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

struct TreeCommand : GroupCommand {
  bool dot = false;
};

class TreeView {
 public:
  explicit TreeView(const Tree& tree) : tree_(tree), depth_(size()), from_root_us_(size()) {
    if (!tree.nodes.empty()) from_root_us_[0] = 0;
    for (std::size_t i = 0; i < size(); ++i) {
      const TreeNode& node = node_at(i);
      if (!node.parent) continue;
      const std::size_t parent = *node.parent;  // it comes first
      depth_[i] = depth_[parent] + 1;
      if (node.round_trip && from_root_us_[parent])
        from_root_us_[i] = *from_root_us_[parent] + *round_trip_us(i);
    }
  }

  std::string summary() const {
    const auto members = std::count_if(tree_.nodes.begin(), tree_.nodes.end(),
                                       [](const auto& node) { return node.member; });
    std::size_t forwarders = 0;
    for (std::size_t i = 0; i < size(); ++i) forwarders += is_forwarder(i) ? 1 : 0;
    const auto deepest = std::max_element(depth_.begin(), depth_.end());
    return fmt::format(
        "{}, {} (*),{} depth {}", counted(size(), "peer"),
        counted(static_cast<std::size_t>(members), "member"),
        forwarders == 0 ? std::string() : " " + counted(forwarders, "forwarder") + ",",
        deepest == depth_.end() ? 0 : *deepest);
  }

  // Depth first without recursion: a tree may be a chain of any length.
  std::string drawing() const {
    struct Line {
      std::size_t node;
      std::string indent;  // in front of its children
      std::string branch;  // in front of itself
    };
    std::string out;
    std::vector<Line> stack;
    if (!tree_.nodes.empty()) stack.push_back({0, "", ""});
    while (!stack.empty()) {
      const Line line = std::move(stack.back());
      stack.pop_back();
      out += line.branch + label(line.node) + "\n";
      const auto& children = node_at(line.node).children;
      for (std::size_t i = children.size(); i-- > 0;) {
        const bool last = i + 1 == children.size();
        stack.push_back({children[i], line.indent + (last ? "   " : "│  "),
                         line.indent + (last ? "└─ " : "├─ ")});
      }
    }
    return out;
  }

  RouteStateText routes() const { return describe_routes(tree_.routes); }

  // Scripts read the lines of a tree, so only a terminal is told more unless several publishers
  // or NATS clients have routes.
  std::string route_drawing() const {
    const auto state = tree_.routes;
    const bool has_routes = state == RouteState::direct;
    if (state == RouteState::unknown || (!has_routes && ::isatty(STDOUT_FILENO) == 0)) return {};
    std::string out = fmt::format("\nroutes: {}\n", routes().explanation);
    const std::string source = tree_.sole_publisher.empty() ? "publisher" : tree_.sole_publisher;
    for (const TreeNode& node : tree_.nodes)
      if (node.routed) out += fmt::format("{} ──▶ {}\n", source, node.peer.name);
    return out;
  }

  std::string dot(const RelayPlanView& plan) const {
    std::string out = "digraph tree {\n  rankdir=TB;\n  node [shape=box];\n";
    for (std::size_t i = 0; i < size(); ++i) {
      const TreeNode& node = node_at(i);
      out += fmt::format("  n{} [label=\"{}\\n{}\"{}];\n", i, dot_escaped(node.peer.name),
                         short_id(node.peer.id), node.member ? " style=bold" : "");
      if (node.routed) out += fmt::format("  publishers -> n{} [style=bold];\n", i);
    }
    out += plan.dot_edges();
    if (tree_.stripes != 0) out += "  edge [style=dotted color=gray constraint=false];\n";
    for (std::size_t i = 0; i < size(); ++i)
      for (const std::size_t child : node_at(i).children)
        out += fmt::format("  n{} -> n{};\n", i, child);
    return out + "}\n";
  }

  json::object to_json(const RelayPlanView& plan) const {
    json::array nodes;
    for (std::size_t i = 0; i < size(); ++i) {
      const TreeNode& node = node_at(i);
      json::object object = tools::to_json(node.peer);
      object["root"] = i == 0;
      object["member"] = node.member;
      object["forwarder"] = is_forwarder(i);
      object["answered"] = node.answered;
      object["denied"] = node.denied;
      object["routed"] = node.routed;
      json::array& slow = object["slow_consumers"].emplace_array();
      for (const SlowConsumer& consumer : node.slow_consumers)
        slow.push_back(json::object{{"name", consumer.name},
                                    {"state", consumer.lagging ? "lagging" : "limiting"}});
      if (i == 0)
        object["parent"] = nullptr;
      else
        object["parent"] = node_at(node.parent.value()).peer.id.to_hex();
      json::array children;
      for (const std::size_t child : node_at(i).children)
        children.push_back(json::value(node_at(child).peer.id.to_hex()));
      object["children"] = std::move(children);
      object["depth"] = depth_[i];
      object["round_trip_us"] = number_or_null(i == 0 ? std::nullopt : round_trip_us(i));
      object["root_round_trip_us"] = number_or_null(from_root_us_[i]);
      object["sources"] = plan.sources_json(i);
      object["copies"] = node.copies;
      nodes.push_back(std::move(object));
    }
    json::object object;
    put_group(object, tree_.group);
    object["group_id"] = tree_.group_id.to_hex();
    object["mode"] = to_string(tree_.mode);
    object["complete"] = tree_.complete;
    object["stripes"] = tree_.stripes;
    object["routes"] = routes().name;
    object["sole_publisher"] = tree_.sole_publisher;
    object["nodes"] = std::move(nodes);
    return object;
  }

 private:
  std::size_t size() const { return tree_.nodes.size(); }
  const TreeNode& node_at(std::size_t index) const { return tree_.nodes[index]; }

  std::optional<std::uint64_t> round_trip_us(std::size_t index) const {
    const TreeNode& node = node_at(index);
    if (!node.round_trip) return std::nullopt;
    return node.round_trip->count();
  }

  // In the tree for others alone; the root is in any case.
  bool is_forwarder(std::size_t index) const {
    const TreeNode& node = node_at(index);
    return index > 0 && node.answered && !node.member;
  }

  template <class Number>
  static json::value number_or_null(const std::optional<Number>& number) {
    return number ? json::value(*number) : json::value(nullptr);
  }

  static std::string milliseconds(std::uint64_t us) {
    return fmt::format("{:.1f} ms", static_cast<double>(us) / 1000);
  }

  // How deep, and how far by the round trips of the edges.
  std::string place(std::size_t index) const {
    std::string text = fmt::format("depth {}", depth_[index]);
    if (const auto last = round_trip_us(index)) text += ", " + milliseconds(*last);
    if (depth_[index] > 1 && from_root_us_[index])
      text += fmt::format(" ({} from the root)", milliseconds(*from_root_us_[index]));
    return text;
  }

  std::string label(std::size_t index) const {
    const TreeNode& node = node_at(index);
    std::string text = node.peer.name + (node.member ? " *" : "");
    text += fmt::format("  {}  {}", short_id(node.peer.id), first_address(node.peer));
    text += "  " + (index == 0 ? std::string("root") : place(index));
    if (is_forwarder(index)) text += "  forwarder";
    for (const SlowConsumer& consumer : node.slow_consumers)
      text += fmt::format("  [{}: {}]", consumer.lagging ? "lagging" : "limiting", consumer.name);
    if (node.denied)
      text += "  (denied)";
    else if (!node.answered)
      text += "  (no answer)";
    return text;
  }

  static std::string dot_escaped(const std::string& text) {
    std::string out;
    for (const char c : text) {
      if (c == '"' || c == '\\') out += '\\';
      out += c;
    }
    return out;
  }

  const Tree& tree_;
  std::vector<std::size_t> depth_;
  std::vector<std::optional<std::uint64_t>> from_root_us_;  // round trips, where all are known
};

Tree ask_for_tree(Context& context, const TreeCommand& command) {
  return about(command.group, [&] {
    return context.ask<Tree>(client::tree, parse_group(command.group), command.token);
  });
}

// Scripts test for a group with the exit status, so this remains a failure.
int show_path_without_tree(const Context& context, const TreeCommand& command, const PathView& path,
                           const Failure& cause) {
  const Failure failure(command.group + ": no such group, so there is no tree to draw", cause);
  if (context.json) {
    json::object object = error_json(failure);
    path.add_to(object);
    print_json(object);
  } else {
    print(fmt::format("{}routes: {}\n", path.text(), path.routes_text()));
  }
  complain(failure.what());
  return 1;
}

// Peers of which no more than their place is known, for one reason.
struct Unknown {
  static constexpr std::size_t named_max = 5;
  std::string names = {};
  std::size_t count = 0;

  void add(const std::string& name) {
    if (++count <= named_max) names += (names.empty() ? "" : ", ") + name;
  }
  std::string text(std::string_view why) const {
    const std::string more =
        count > named_max ? fmt::format(" and {} more", count - named_max) : std::string();
    return fmt::format(
        "{}{} {}, so it is unknown whether {} a member and which peers are below {}: try again in "
        "a moment",
        names, more, why, count == 1 ? "it is" : "each is", count == 1 ? "it" : "them");
  }
};

// And why: a line each.
std::vector<std::string> what_is_missing(const Tree& tree) {
  Unknown silent;
  Unknown denied;
  for (const TreeNode& node : tree.nodes) {
    if (node.denied) {
      denied.add(node.peer.name);
    } else if (!node.answered) {
      silent.add(node.peer.name);
    }
  }
  std::vector<std::string> lines;
  if (silent.count != 0) lines.push_back(silent.text("did not answer (down or unreachable)"));
  if (denied.count != 0)
    lines.push_back(denied.text("denied access (the access list there differs from the root's)"));
  if (lines.empty()) {
    lines.emplace_back(
        "the tree changed while it was read, or is too large to show, so parts may be missing or "
        "outdated: try again in a moment");
  }
  return lines;
}

int run_tree(Context& context, const TreeCommand& command) {
  const std::string cluster = cluster_name(context);
  Tree tree;
  try {
    tree = ask_for_tree(context, command);
  } catch (const Failure& failure) {
    if (!failure.is(errc::no_such_group) || command.dot) throw;
    const PathView path(context, command.group);
    if (!path.has_matches()) throw;
    return show_path_without_tree(context, command, path, failure);
  }
  const TreeView view(tree);
  const RelayPlanView plan(tree);
  if (context.json) {
    json::object object = view.to_json(plan);
    PathView(context, command.group).add_to(object);
    if (json::value* path = object.if_contains("path")) {  // the root knows more than the daemon
      path->as_object()["routes"] = view.routes().name;
      path->as_object()["routes_text"] = view.routes().explanation;
    }
    print_json(object);
  } else if (command.dot) {
    print(view.dot(plan));
  } else {
    print_line(fmt::format("{}  {}  {}, {}", tree.group.to_string(cluster), short_id(tree.group_id),
                           to_string(tree.mode), view.summary()));
    print(view.drawing());
    print(plan.text());
    print(view.route_drawing());
    if (::isatty(STDOUT_FILENO) != 0) {
      if (const PathView path(context, command.group); path.has_matches())
        print("\n" + path.text());
    }
  }
  if (tree.complete) return 0;
  for (const std::string& line : what_is_missing(tree)) complain(line);
  return 0;
}

void declare_tree(Command& command) {
  auto& given = command.runs(run_tree);
  add_group(command, given.group);
  command.check([&] {
    if (given.dot && command.parent().options<GlobalOptions>().json)
      throw UsageError("tree: give one of --json and --dot");
  });
  add_token(command, given);
  command.flag("--dot", given.dot, "Print in Graphviz DOT format");
  command.footer(
      "Shows each peer's depth, its measured round trips to its parent and from the root,\n"
      "and whether it only forwards. Needs the same rights as `canopy members`.\n"
      "\n"
      "For a name that only patterns or queue groups get, it shows their path instead. The exit\n"
      "status is then 1, as there is no tree.\n"
      "\n"
      "A busy group has a relay plan: its data is cut into stripes, which travel over trees\n"
      "of their own. These are shown below the multicast tree, with one line for each peer\n"
      "that sends the stripe. Its arrow points to the peers that get it. A [zone] marks\n"
      "where it enters another zone. Then follow the copies of the stream that each peer\n"
      "sends, the zones, and the peers outside the plan, which get everything from their\n"
      "parent in the multicast tree. A source shown as ? changed or could not be read.\n"
      "\n"
      "--json gives `stripes` (0 without a plan), and each peer's `copies` and `sources`: a\n"
      "peer id or null for each stripe, or an empty list for the root and outside the plan.\n"
      "--dot gives each stripe a colour, and then draws the multicast tree dotted.");
}

const Registration tree_entry(Section::groups, 50, "tree", declare_tree,
                              "Draw a group's multicast tree, with members marked *");

}  // namespace
}  // namespace canopy::tools
