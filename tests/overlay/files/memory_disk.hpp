// A source and a destination for flat sets of files in memory.
#pragma once

#include <map>

#include "base/random.hpp"
#include "overlay/files/env.hpp"
#include "overlay/files/storage.hpp"

namespace canopy::files {

using FileSet = std::map<std::string, std::string>;

inline std::string noise(Random& random, std::size_t size) {
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random.next());
  return bytes;
}

inline std::string block_in(const FileSet& set, const Listing& listing, std::uint64_t block) {
  const Extent extent = listing.extent(block);
  const auto file = set.find(listing.entries[extent.entry].name);
  if (file == set.end() || file->second.size() < extent.offset) return {};
  return file->second.substr(extent.offset, extent.size);
}

struct MemorySource final : Source {
  explicit MemorySource(FileSet given) : set(std::move(given)) {}

  std::string scan() override {
    std::string encoded;
    for (const auto& [name, data] : set) {
      ListedEntry entry;
      entry.set_name(name);
      entry.set_size(data.size());
      Listing::append(encoded, entry);
    }
    return encoded;
  }
  std::string read(const Listing& listing, std::uint64_t block) override {
    return block_in(set, listing, block);
  }
  void confirm_unchanged(const Listing& /*listing*/) const override {
    if (changed) throw FileError("changed");
  }

  FileSet set;
  bool changed = false;
};

struct MemoryDestination final : Destination {
  struct Area final : Staging {
    Area(MemoryDestination& owner, std::shared_ptr<const Manifest> given, Names names)
        : disk(owner), manifest(std::move(given)), skipped(std::move(names)) {}

    void prepare() override {
      for (const Entry& entry : listing.entries) partial[entry.name].resize(entry.size);
    }
    bool check(std::uint64_t& checked, const std::function<void(std::uint64_t)>& found) override {
      for (; checked < manifest->hashed(); ++checked) {
        const std::string old = block_in(disk.installed, listing, checked);
        if (manifest->matches(checked, old)) write(checked, old);
        if (skipped.contains(listing.path(listing.extent(checked).entry)) ||
            manifest->matches(checked, block_in(partial, listing, checked)))
          found(checked);
      }
      return false;
    }
    void write(std::uint64_t block, std::string_view data) override {
      const Extent extent = listing.extent(block);
      partial.at(listing.path(extent.entry)).replace(extent.offset, extent.size, data);
    }
    void install(const Receipt& receipt) override {
      for (const auto& [name, data] : std::exchange(partial, {}))
        if (!skipped.contains(name)) disk.installed[name] = data;
      disk.stored[listing.names_hash()] = receipt;
    }
    void discard() override { partial.clear(); }

    MemoryDestination& disk;
    std::shared_ptr<const Manifest> manifest;
    Names skipped;
    const Listing& listing = manifest->listing();
    FileSet& partial = disk.partials[listing.names_hash()];
  };

  std::string identity() const override { return "memory"; }
  std::shared_ptr<Staging> stage(std::shared_ptr<const Manifest> manifest,
                                 const Names& skipped) override {
    return std::make_shared<Area>(*this, std::move(manifest), skipped);
  }
  std::vector<Receipt> receipts() override {
    std::vector<Receipt> all;
    for (const auto& [names, receipt] : stored) all.push_back(receipt);
    return all;
  }
  void forget(const Offer& offer) override { stored.erase(offer.names_hash()); }
  Names pending() override { return {}; }
  void set_pending(const std::string& /*id*/, bool /*is_pending*/) override {}
  bool holds(const Listing& listing, const Names& /*skipped*/) override {
    return installed.contains(listing.path(0));
  }
  BlockReader reader(const Listing& listing) override {
    return [this, &listing](std::uint64_t block) { return block_in(installed, listing, block); };
  }

  FileSet installed;
  std::map<std::string, FileSet> partials;
  std::map<std::string, Receipt> stored;
};

}  // namespace canopy::files
