#include "overlay/interest/index.hpp"

#include <algorithm>

#include "base/codec/big_endian.hpp"
#include "base/lazy.hpp"
#include "base/mix.hpp"
#include "overlay/scribe/common/group_name.hpp"

namespace canopy::interest {

std::uint64_t hash_text(std::string_view text, std::uint64_t seed) noexcept {
  std::uint64_t hash = seed ^ (std::uint64_t{text.size()} << 48);
  for (; text.size() > sizeof(hash); text.remove_prefix(sizeof(hash)))
    hash = mix64(hash) ^ wire::load_big_endian<std::uint64_t>(text.data());
  std::uint64_t tail = 0;
  for (const char byte : text) tail = tail << 8 | static_cast<std::uint8_t>(byte);
  return mix64(mix64(hash) ^ tail);
}

std::vector<std::string_view> Index::path_of(const Filter& filter) {
  std::vector<std::string_view> path;
  std::string_view rest = filter.name.name;
  for (std::size_t dot = 0; !filter.literal && (dot = rest.find('.')) != std::string_view::npos;
       rest.remove_prefix(dot + 1))
    path.push_back(rest.substr(0, dot));
  path.push_back(rest);
  return path;
}

void Index::link_wildcards(Node& node) {
  const auto child = [&](std::string_view key) {
    const auto found = node.children.find(key);
    return found == node.children.end() ? nullptr : found->second.get();
  };
  node.any_one = child("*");
  node.any_rest = child(">");
}

void Index::summarize(Targets& targets) {
  targets.subscribers.clear();
  targets.queues.clear();
  targets.routes.clear();
  targets.logs.clear();
  targets.has_active_log = false;
  for (const Filter* filter : targets.filters) {
    if (!filter->log.empty()) {
      targets.has_active_log |= filter->active;
      if (std::ranges::find(targets.logs, filter->log, &Filter::log) == targets.logs.end())
        targets.logs.push_back(filter);
      continue;
    }
    if (!filter->active) continue;
    if (filter->route) targets.routes.push_back(filter);
    if (filter->route && filter->literal) continue;
    if (!filter->direct) {
      targets.subscribers.push_back(filter);
      continue;
    }
    auto queue = std::ranges::find(targets.queues, filter->queue, &Targets::Queue::name);
    if (queue == targets.queues.end()) queue = targets.queues.insert(queue, {filter->queue, {}});
    queue->members.push_back(filter);
  }
  if (targets.tree.name.empty() && !targets.subscribers.empty())
    targets.tree = scribe::filter_group(targets.subscribers.front()->name);
}

bool Index::add(const Filter& filter) {
  const Change changing(*this);
  Space* space = &get_or_make(spaces_[filter.name.creator]);
  Node* node = filter.literal ? &space->literals : &space->patterns;
  for (const std::string_view segment : path_of(filter)) {
    link_wildcards(*std::exchange(node, &get_or_make(node->children[std::string(segment)])));
  }
  node->targets.filters.push_back(&filter);
  node->targets.literal = filter.literal;
  node->targets.hash = hash_name(filter.name.creator, filter.name.name) + (filter.literal ? 0 : 1);
  summarize(node->targets);
  ++filters_;
  if (filter.route && filter.literal) ++literal_routes_;
  ++generation_;
  return node->targets.filters.size() == 1;
}

void Index::remove(const Filter& filter) {
  const Change changing(*this);
  Space& space = *spaces_.at(filter.name.creator);
  const std::vector<std::string_view> path = path_of(filter);
  std::vector<Node*> nodes{filter.literal ? &space.literals : &space.patterns};
  for (const std::string_view segment : path)
    nodes.push_back(nodes.back()->children.find(segment)->second.get());
  std::erase(nodes.back()->targets.filters, &filter);
  summarize(nodes.back()->targets);
  for (std::size_t depth = path.size();
       depth > 0 && nodes[depth]->targets.filters.empty() && nodes[depth]->children.empty();
       --depth) {
    Node& parent = *nodes[depth - 1];
    parent.children.erase(parent.children.find(path[depth - 1]));
    link_wildcards(parent);
  }
  if (space.literals.children.empty() && space.patterns.children.empty())
    spaces_.erase(filter.name.creator);
  --filters_;
  if (filter.route && filter.literal) --literal_routes_;
  ++generation_;
}

void Index::change_name(std::uint64_t hash, std::uint32_t old_flags, std::uint32_t flags,
                        MonoTime now) {
  const auto change = [&](std::uint32_t mask) {
    return static_cast<std::uint32_t>((flags & mask) != 0) -
           static_cast<std::uint32_t>((old_flags & mask) != 0);
  };
  const Change changing(*this);
  NameCounts& counts = names_[hash];
  if (counts.restricted == 0) counts.restricted_since = now;
  restricted_ -= counts.restricted;
  counts.all += change(UINT32_MAX);
  counts.created += change(name_flag::created);
  counts.restricted += change(name_flag::restricted);
  restricted_ += counts.restricted;
  counts.roots += change(name_flag::known);
  counts.waived += change(name_flag::waived);
  counts.was_waived |= counts.waived != 0;
  if (name_flag::needs_positions(flags)) ++counts.counted;
  if (name_flag::needs_positions(old_flags)) --counts.counted;
  if (name_flag::needs_positions(old_flags) || (flags & ~old_flags & name_flag::counting) != 0)
    counts.counted_until = std::max(counts.counted_until, now + counting_time);
  if (counts.all == 0) names_.erase(hash);
}

void Index::set_root(std::uint64_t hash, PeerRef root) {
  if (const auto found = names_.find(hash); found != names_.end()) found->second.root = root;
}

void Index::set_state(State state) {
  if (state_.exchange(state) != state) ++generation_;
}

// The recursion is as deep as the longest filter has segments: 2,048 at most.
void Index::descend(const Node& node, std::string_view rest, Matches& matches) {
  if (node.any_rest) matches.push_back(&node.any_rest->targets);
  const std::size_t dot = rest.find('.');
  const auto enter = [&](const Node* child) {
    if (dot != std::string_view::npos) return descend(*child, rest.substr(dot + 1), matches);
    if (!child->targets.filters.empty()) matches.push_back(&child->targets);
  };
  if (node.any_one) enter(node.any_one);
  if (node.children.size() == (node.any_one ? 1U : 0U) + (node.any_rest ? 1U : 0U)) return;
  const auto found = node.children.find(rest.substr(0, dot));
  if (found == node.children.end()) return;
  if (const Node* child = found->second.get(); child != node.any_one && child != node.any_rest)
    enter(child);
}

void Index::match(std::string_view creator, std::string_view name, Matches& matches) const {
  matches.clear();
  const auto found = spaces_.find(creator);
  if (found == spaces_.end() || name.empty() || hides(creator, name)) return;
  const Space& space = *found->second;
  descend(space.patterns, name, matches);
  if (!matches.empty() &&
      (name.front() == '.' || name.back() == '.' || name.find("..") != std::string_view::npos))
    matches.clear();
  if (space.literals.children.empty()) return;
  const auto literal = space.literals.children.find(name);
  if (literal != space.literals.children.end()) matches.push_back(&literal->second->targets);
}

bool Index::has_log_for(const wire::GroupName& name) const {
  Matches matches;
  if (!is_inbox(name.name)) match(name.creator, name.name, matches);
  return std::ranges::any_of(matches,
                             [](const Targets* targets) { return !targets->logs.empty(); });
}

const Targets* Index::find(const Filter& same_text) const {
  const auto space = spaces_.find(same_text.name.creator);
  if (space == spaces_.end()) return nullptr;
  const Node* node = same_text.literal ? &space->second->literals : &space->second->patterns;
  for (const std::string_view segment : path_of(same_text)) {
    const auto child = node->children.find(segment);
    if (child == node->children.end()) return nullptr;
    node = child->second.get();
  }
  return &node->targets;
}

const NameCounts* Index::find_name(std::uint64_t hash) const {
  const auto found = names_.find(hash);
  return found == names_.end() ? nullptr : &found->second;
}

}  // namespace canopy::interest
