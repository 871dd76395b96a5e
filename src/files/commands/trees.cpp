#include "files/commands/trees.hpp"

#include <algorithm>

#include "base/codec/bytes.hpp"
#include "files/catalog.hpp"
#include "files/exclusion.hpp"

namespace canopy::files {
namespace {

std::string_view encoded_listing(const Manifest& manifest) {
  return manifest.bytes().substr(0, manifest.offer().listing_bytes());
}

// `visit` gets each entry and its index, and may change the entry.
void for_each_listed(const Manifest& manifest,
                     const std::function<void(ListedEntry&, std::size_t)>& visit) {
  queue::ByteReader in(encoded_listing(manifest));
  ListedEntry listed;
  for (std::size_t index = 0; !in.finished();) {
    const std::string_view bytes = in.text();
    listed.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
    if (listed.kind() != ListedEntry::OPTIONS) visit(listed, index++);
  }
}

std::string_view block_hashes_of(const Manifest& manifest, std::size_t index) {
  const Entry& entry = manifest.listing().entries[index];
  return manifest.bytes().substr(
      manifest.offer().listing_bytes() + entry.first_block * sizeof(Sha256),
      (entry.end_block - entry.first_block) * sizeof(Sha256));
}

std::string top_of_key(const std::string& key) { return key.substr(0, key.find('\0')); }

bool is_key_excluded(const std::vector<std::string>& patterns, std::string key,
                     const ListedEntry& listed) {
  std::ranges::replace(key, '\0', '/');
  return listed.depth() != 0 && is_excluded(patterns, key, listed.kind() == ListedEntry::DIRECTORY);
}

void add_patterns(std::vector<std::string>& patterns, const std::vector<std::string>& more) {
  for (const std::string& pattern : more)
    if (std::ranges::count(patterns, pattern) == 0) patterns.push_back(pattern);
}

// The files that are sent, within a listing that also has inherited entries.
struct InheritingSource final : Source {
  struct Place {
    std::string_view hash;  // of an inherited block
    std::uint64_t sent_block = 0;
  };

  std::string scan() override { return std::exchange(encoded, {}); }
  BlockReader reader(const Listing& /*listing*/) const override {
    return renumbered(source->reader(sent));
  }
  BlockReader hash_reader(const Listing& /*listing*/) const override {
    return renumbered(source->hash_reader(sent));
  }
  BlockReader renumbered(BlockReader inner) const {
    return [this, read = std::move(inner)](std::uint64_t block, std::string& data) {
      read(places[block].sent_block, data);
    };
  }
  std::string_view inherited_hash(std::uint64_t block) const override { return places[block].hash; }
  void confirm_unchanged(const Listing& /*listing*/) const override {
    source->confirm_unchanged(sent);
  }

  std::shared_ptr<Source> source;
  Listing sent;
  std::string encoded;
  std::vector<Place> places;                               // by block
  std::vector<std::shared_ptr<const Manifest>> manifests;  // they hold the hashes
};

}  // namespace

// A tree is the same however its entries got there, but not if it protects other paths.
std::string tree_tags_of(const Manifest& manifest) {
  const TreeOptions& options = manifest.listing().options;
  std::string tags;
  std::string tree;
  tree.reserve(manifest.bytes().size());
  for_each_listed(manifest, [&](ListedEntry& listed, std::size_t index) {
    if (listed.depth() == 0) {
      if (index != 0) tags += tag_of(std::exchange(tree, {}));
      listed.set_replaced_order(options.replace || listed.replaced_order() != 0 ? 1 : 0);
      listed.mutable_excluded()->Add(options.excluded.begin(), options.excluded.end());
    }
    listed.clear_sent_order();
    listed.clear_untimed();
    listed.AppendToString(&tree);
    tree += block_hashes_of(manifest, index);
  });
  return tags + tag_of(tree);
}

Trees::Nodes::iterator Trees::end_of_subtree(Nodes::iterator node) {
  return nodes_.lower_bound(node->first + '\1');
}

void Trees::add(const std::shared_ptr<const Manifest>& manifest, std::uint64_t order,
                const Names& tags) {
  manifests_.push_back(manifest);
  if (order == 0) sent_ = manifest.get();
  const Listing& listing = manifest->listing();
  std::vector<std::string> branch;
  bool is_wanted = false;
  for_each_listed(*manifest, [&](ListedEntry& listed, std::size_t index) {
    const std::string& name = listed.name();
    if (listed.depth() == 0) {
      is_wanted = tags.contains(tag_of(name)) || tags.contains(joint_tag(manifest->offer()));
      if (is_wanted && listing.options.replace)
        replacements_[name] = {order, listing.options.excluded};
      else if (is_wanted && listing.replacements.contains(name))
        replacements_[name] = listing.replacements.at(name);
      listed.clear_replaced_order();
      listed.clear_excluded();
    }
    if (!is_wanted) return;
    branch.resize(listed.depth());
    branch.push_back(branch.empty() ? name : branch.back() + '\0' + name);
    if (listed.sent_order() == 0) listed.set_sent_order(order);
    listed.set_untimed(!listing.entries[index].has_time);
    const auto node = nodes_.try_emplace(nodes_.end(), branch.back());
    if (node->second.listed.kind() == ListedEntry::DIRECTORY &&
        listed.kind() != ListedEntry::DIRECTORY)
      nodes_.erase(std::next(node), end_of_subtree(node));
    node->second = {listed, manifest.get(), index};
  });
}

void Trees::exclude(const std::vector<std::string>& patterns) {
  for (auto& [name, latest] : replacements_) add_patterns(latest.excluded, patterns);
  for (auto node = nodes_.begin(); !patterns.empty() && node != nodes_.end();) {
    const ListedEntry& listed = node->second.listed;
    if (listed.sent_order() == 0 || !is_key_excluded(patterns, node->first, listed)) {
      ++node;
      continue;
    }
    for (const auto end = end_of_subtree(node); node != end; ++node)
      node->second.listed.set_unchecked(true);
  }
}

std::string Trees::undo(const Trees& installed, std::uint64_t order) {
  replaces_ = true;
  manifests_.insert(manifests_.end(), installed.manifests_.begin(), installed.manifests_.end());
  std::string left_alone;
  std::uint64_t installed_order = 0;
  std::string excluded_end;  // the keys before it are in an excluded directory
  for (auto node = nodes_.begin(); node != nodes_.end();) {
    ListedEntry& listed = node->second.listed;
    const std::string name = top_of_key(node->first);
    const auto latest = installed.replacements_.find(name);
    const bool was_replaced = latest != installed.replacements_.end();
    const auto now = installed.nodes_.find(node->first);
    const bool is_sent = now != installed.nodes_.end() && !now->second.listed.unchecked();
    const std::uint64_t sent_order = is_sent ? now->second.listed.sent_order() : 0;
    if (listed.depth() == 0) {
      installed_order = sent_order;
      if (was_replaced) add_patterns(replacements_[name].excluded, latest->second.excluded);
      replaces_ &= replacements_.contains(name);
    }
    if (was_replaced && is_key_excluded(latest->second.excluded, node->first, listed))
      excluded_end = std::max(excluded_end, node->first + '\1');
    // A plain send can change what the replacement before it excludes. That is undone too.
    const bool is_undone = is_sent && !listed.unchecked() &&
                           (sent_order != listed.sent_order() || sent_order == installed_order);
    // Hosts restore their own copy of what this version excludes and a replacement has removed.
    const bool is_saved = was_replaced && listed.unchecked() && now == installed.nodes_.end();
    // What the installed tree excludes stays as it is there, so that new hosts still get it.
    const bool is_left = node->first < excluded_end && !is_undone;
    if (now != installed.nodes_.end() && now->second.listed.kind() == listed.kind() &&
        (!is_sent || (is_left && sent_order == listed.sent_order()))) {
      if (left_alone.empty()) left_alone = node->first;
      node->second = now->second;
      (node++)->second.listed.set_unchecked(true);
      continue;
    }
    if (is_left || is_saved) {
      if (left_alone.empty()) left_alone = node->first;
      node = nodes_.erase(node, end_of_subtree(node));
      continue;
    }
    // Without a swap, hosts leave alone what has not been sent since this version.
    listed.clear_unchecked();
    if (replacements_.contains(name) || sent_order != listed.sent_order() ||
        sent_order == installed_order)
      listed.clear_sent_order();
    ++node;
  }
  for (auto& [name, replacement] : replacements_) {
    replacement.order = order;
    replaces_ &= replacement.excluded == replacements_.begin()->second.excluded;
  }
  std::ranges::replace(left_alone, '\0', '/');
  return left_alone;
}

void Trees::clear_directories() {
  std::erase_if(nodes_, [](const auto& node) {
    return node.second.listed.depth() != 0 || node.second.listed.kind() != ListedEntry::DIRECTORY;
  });
}

bool Trees::inherits() const {
  return std::ranges::any_of(nodes_, [this](auto& node) { return node.second.manifest != sent_; });
}

std::uint64_t Trees::files() const {
  return std::ranges::count(nodes_, ListedEntry::REGULAR,
                            [](const auto& node) { return node.second.listed.kind(); });
}

// A file's hashes hold for the block size that it was sent with, or for any that it fits into.
std::size_t Trees::block_bytes() const {
  std::size_t least = 0;
  std::size_t most = 0;
  for (const auto& manifest : manifests_) most = std::max(most, manifest->listing().block_bytes);
  for (const auto& [key, node] : nodes_) {
    if (node.manifest == sent_) continue;
    const std::size_t own = node.manifest->listing().block_bytes;
    least = std::max(least, std::min<std::size_t>(own, node.listed.size()));
    if (node.listed.size() > own) most = std::min(most, own);
  }
  if (least > most) throw FileError("these versions have blocks of different sizes");
  return most;
}

std::string Trees::encode() const {
  if (empty()) throw FileError("that version has none of these names");
  if (nodes_.size() > entries_max) throw FileError("there would be more than 2,000,000 entries");
  TreeOptions options{.replace = replaces_};
  if (replaces_) options.excluded = replacements_.begin()->second.excluded;
  for (const auto& [key, node] : nodes_) {
    options.times |= !node.listed.untimed();
    options.sparse |= node.manifest->listing().options.sparse;
    options.unsafe_links |= !stays_inside(node.listed.target(), node.listed.depth());
  }
  std::string encoded = Listing::encode(options);
  ListedEntry listed;
  for (const auto& [key, node] : nodes_) {
    listed = node.listed;
    listed.set_untimed(options.times && listed.untimed());
    if (const auto latest = replacements_.find(key); latest != replacements_.end() && !replaces_) {
      const auto& [order, excluded] = latest->second;
      check_patterns(excluded);
      listed.set_replaced_order(order);
      listed.mutable_excluded()->Add(excluded.begin(), excluded.end());
    }
    Listing::append(encoded, listed);
  }
  return encoded;
}

std::shared_ptr<const Manifest> Trees::manifest(Offer version) const {
  std::string bytes = encode();
  describe_listing(version, Listing::parse(bytes, block_bytes()), bytes.size());
  for (const auto& [key, node] : nodes_) bytes += block_hashes_of(*node.manifest, node.index);
  return std::make_shared<Manifest>(std::move(version), bytes);
}

Content Trees::content(std::shared_ptr<Source> source) const {
  const auto whole = std::make_shared<InheritingSource>();
  whole->source = std::move(source);
  whole->sent = Listing::parse(encoded_listing(*sent_), block_bytes());
  whole->encoded = encode();
  whole->manifests = manifests_;
  for (const auto& [key, node] : nodes_) {
    if (node.manifest == sent_) {
      const Entry& entry = whole->sent.entries[node.index];
      for (std::uint64_t block = entry.first_block; block < entry.end_block; ++block)
        whole->places.push_back({{}, block});
      continue;
    }
    const std::string_view hashes = block_hashes_of(*node.manifest, node.index);
    for (std::size_t offset = 0; offset < hashes.size(); offset += sizeof(Sha256))
      whole->places.push_back({hashes.substr(offset, sizeof(Sha256))});
  }
  return {.source = whole, .block_bytes = whole->sent.block_bytes};
}

}  // namespace canopy::files
