#include "overlay/interest/index.hpp"

#include <algorithm>

#include <canopy/pattern.hpp>

#include "base/codec/big_endian.hpp"
#include "base/lazy.hpp"
#include "base/mix.hpp"

namespace canopy::interest {
namespace {

// Visits the segments of a filter's text, except a final `>`, and returns whether the text ends
// with `>`. A literal text is a single segment.
template <class Visit>
bool for_each_segment(std::string_view text, bool literal, const Visit& visit) {
  if (!literal) {
    for (std::size_t dot = text.find('.'); dot != std::string_view::npos; dot = text.find('.')) {
      visit(text.substr(0, dot));
      text.remove_prefix(dot + 1);
    }
    if (text == ">") return true;
  }
  visit(text);
  return false;
}

}  // namespace

std::uint64_t hash_text(std::string_view text, std::uint64_t seed) noexcept {
  std::uint64_t hash = seed ^ (std::uint64_t{text.size()} << 48);
  for (; text.size() > sizeof(hash); text.remove_prefix(sizeof(hash)))
    hash = mix64(hash) ^ wire::load_big_endian<std::uint64_t>(text.data());
  std::uint64_t tail = 0;
  if (text.size() >= 4) {  // Two loads, which may overlap, read the last 4 to 8 bytes.
    tail = std::uint64_t{wire::load_big_endian<std::uint32_t>(text.data())}
               << 8 * (text.size() - 4) |
           wire::load_big_endian<std::uint32_t>(text.data() + text.size() - 4);
  } else {
    for (const char byte : text) tail = tail << 8 | static_cast<std::uint8_t>(byte);
  }
  return mix64(mix64(hash) ^ tail);
}

wire::GroupName Targets::name() const {
  std::vector<std::string_view> segments;
  if (node_->rest.get() == this) segments.emplace_back(">");
  const TrieNode* node = node_;
  for (; node->parent; node = node->parent) segments.emplace_back(node->segment);
  wire::GroupName text{{}, node->segment};
  for (; !segments.empty(); segments.pop_back())
    text.name.append(segments.back()).append(segments.size() > 1 ? "." : "");
  return text;
}

TrieNode* Index::child_of(const TrieNode& node, std::string_view segment) const {
  if (node.children == 0) return nullptr;
  const auto found = nodes_.find(Edge(&node, segment));
  return found == nodes_.end() ? nullptr : found->get();
}

TrieNode& Index::make_child(TrieNode& node, std::string_view segment, bool literal) {
  const bool is_wildcard = !literal && segment == "*";
  if (TrieNode* child = is_wildcard ? node.any_one.get() : child_of(node, segment)) return *child;
  auto child = std::make_unique<TrieNode>(TrieNode{&node, std::string(segment)});
  if (is_wildcard) {
    node.any_one = std::move(child);
    return *node.any_one;
  }
  ++node.children;
  return **nodes_.insert(std::move(child)).first;
}

bool Index::add(const Filter& filter, Entry& entry) {
  const Change changing(*this);
  const auto& [text, creator] = filter.name;
  std::unique_ptr<Space>& space = spaces_[creator];
  if (!space) space = std::make_unique<Space>(Space{{nullptr, creator}, {nullptr, creator}});
  TrieNode* node = filter.literal ? &space->literals : &space->patterns;
  const bool has_rest = for_each_segment(text, filter.literal, [&](std::string_view segment) {
    node = &make_child(*node, segment, filter.literal);
  });
  Targets& targets = get_or_make(has_rest ? node->rest : node->here);
  ++targets.size_;
  if (targets.size_ == 1) {
    targets.node_ = node;
    targets.literal = filter.literal;
    targets.hash = hash_name(creator, text) + (filter.literal ? 0 : 1);
  }
  entry.assign(filter);
  entry.targets_ = &targets;
  targets.list(entry);
  ++filters_;
  if (filter.is_literal_route()) ++literal_routes_;
  ++generation_;
  return targets.size_ == 1;
}

void Index::replace(const Filter& filter, Entry& entry) {
  const Change changing(*this);
  Targets& targets = *entry.targets_;
  targets.unlist(entry);
  if (entry.is_literal_route()) --literal_routes_;
  entry.assign(filter);
  if (entry.is_literal_route()) ++literal_routes_;
  targets.list(entry);
  ++generation_;
}

void Index::remove(const Entry& entry) {
  const Change changing(*this);
  Targets& targets = *entry.targets_;
  targets.unlist(entry);
  --filters_;
  if (entry.is_literal_route()) --literal_routes_;
  ++generation_;
  --targets.size_;
  if (targets.size_ != 0) return;
  // That was the last entry with its text, so the nodes that led only to it are removed.
  TrieNode* node = targets.node_;
  (node->rest.get() == &targets ? node->rest : node->here).reset();
  while (node->parent && node->is_unused()) {
    const TrieNode* const child = std::exchange(node, node->parent);
    if (node->any_one.get() == child) {
      node->any_one.reset();
    } else {
      nodes_.erase(nodes_.find(Edge(node, child->segment)));
      --node->children;
    }
  }
  if (node->parent) return;
  const auto space = spaces_.find(node->segment);
  if (space->second->literals.is_unused() && space->second->patterns.is_unused())
    spaces_.erase(space);
}

void Index::change_name(std::uint64_t hash, std::uint32_t old_flags, std::uint32_t flags,
                        MonoTime now) {
  // Returns 1, 0 or -1. The unsigned counters wrap around, so adding -1 subtracts one.
  const auto change = [&](std::uint32_t mask) {
    return static_cast<std::uint32_t>((flags & mask) != 0) -
           static_cast<std::uint32_t>((old_flags & mask) != 0);
  };
  const Change changing(*this);
  NameCounts& counts = names_[hash];
  counts.deleted += change(name_flag::deleted);
  if (counts.restricted == 0) counts.restricted_since = now;
  restricted_ -= counts.restricted;
  created_ -= counts.created;
  counts.all += change(UINT32_MAX);
  counts.created += change(name_flag::created);
  counts.restricted += change(name_flag::restricted);
  restricted_ += counts.restricted;
  created_ += counts.created;
  counts.roots += change(name_flag::known);

  counts.may_be_inbox &= (flags & name_flag::no_inbox) == 0;
  if (name_flag::reads_streams(flags)) ++counts.readers;
  if (name_flag::reads_streams(old_flags)) --counts.readers;
  review_name(hash, counts, now);
}

void Index::change_listing_routes(std::uint64_t hash, int change, MonoTime now) {
  const Change changing(*this);
  NameCounts& counts = names_[hash];
  counts.listing_routes += static_cast<std::uint32_t>(change);
  review_name(hash, counts, now);
}

// A table that is loading has only some owners' entries, so its bypasses have not taken place.
void Index::review_name(std::uint64_t hash, NameCounts& counts, MonoTime now) {
  if (counts.is_bypassed()) {
    counts.bypassed_until = never;
  } else if (counts.bypassed_until == never) {
    counts.bypassed_until = state_ == State::loading ? MonoTime::min() : now;
  }
  if (counts.all == 0 && counts.listing_routes == 0) names_.erase(hash);
}

void Index::set_root(std::uint64_t hash, PeerRef root) {
  if (const auto found = names_.find(hash); found != names_.end()) found->second.root = root;
}

bool Index::merge_record(const NameRecord& record) {
  const Change changing(*this);
  return records_.merge(record);
}

bool Index::is_protected(std::string_view creator, std::string_view name) const {
  return records_.protects_any() && records_.protects(hash_name(creator, name));
}

void Index::set_state(State state) {
  if (state_.exchange(state) != state) ++generation_;
}

// The depth of the recursion is the number of segments in the longest filter: 2,048 at most.
void Index::descend(const TrieNode& node, std::string_view rest, Matches& matches) const {
  if (node.rest) matches.push_back(node.rest.get());
  const std::size_t dot = rest.find('.');
  for (const TrieNode* child : {node.any_one.get(), child_of(node, rest.substr(0, dot))}) {
    if (!child) continue;
    if (dot != std::string_view::npos) {
      descend(*child, rest.substr(dot + 1), matches);
    } else if (child->here) {
      matches.push_back(child->here.get());
    }
  }
}

void Index::match(std::string_view creator, std::string_view name, Matches& matches) const {
  matches.clear();
  const auto found = spaces_.find(creator);
  if (found == spaces_.end() || name.empty() || hides(creator, name)) return;
  const Space& space = *found->second;
  descend(space.patterns, name, matches);
  // No pattern matches a name with an empty segment. Checking that last keeps it off the path of
  // names without matches.
  if (!matches.empty() &&
      (name.front() == '.' || name.back() == '.' || name.find("..") != std::string_view::npos))
    matches.clear();
  if (const TrieNode* literal = child_of(space.literals, name))
    matches.push_back(literal->here.get());
}

bool Index::has_log_for(const wire::GroupName& name) const {
  Matches matches;
  if (!is_inbox(name.name)) match(name.creator, name.name, matches);
  return std::ranges::any_of(matches,
                             [](const Targets* targets) { return !targets->logs().empty(); });
}

const Targets* Index::find(const wire::GroupName& text, bool literal) const {
  const auto space = spaces_.find(text.creator);
  if (space == spaces_.end()) return nullptr;
  const TrieNode* node = literal ? &space->second->literals : &space->second->patterns;
  const bool has_rest = for_each_segment(text.name, literal, [&](std::string_view segment) {
    if (node) node = !literal && segment == "*" ? node->any_one.get() : child_of(*node, segment);
  });
  return node ? (has_rest ? node->rest : node->here).get() : nullptr;
}

const NameCounts* Index::find_name(std::uint64_t hash) const {
  const auto found = names_.find(hash);
  return found == names_.end() ? nullptr : &found->second;
}

}  // namespace canopy::interest
