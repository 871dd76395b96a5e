// A source and a destination for flat sets of files in memory.
#pragma once

#include <map>
#include <ranges>

#include "base/random.hpp"
#include "files/env.hpp"
#include "files/storage.hpp"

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
  BlockReader reader(const Listing& listing) const override {
    return [this, &listing](std::uint64_t block, std::string& data) {
      data = block_in(set, listing, block);
    };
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
    void check(std::uint64_t first, std::uint64_t end, const Found& found) override {
      for (std::uint64_t block = first; block < end; ++block) {
        std::vector<FileSet*> places{&disk.installed};
        for (auto& [hash, version] : disk.versions) places.push_back(&version.files);
        for (const FileSet* place : places)
          if (const std::string old = block_in(*place, listing, block);
              manifest->matches(block, old))
            write(block, old);
        if (skipped.contains(listing.path(listing.extent(block).entry)) ||
            manifest->matches(block, block_in(partial, listing, block)))
          found(block);
      }
    }
    void cancel() noexcept override { cancelled = true; }
    void write(std::span<const Block> blocks) override {
      for (const Block& block : blocks) write(block.index, block.data);
    }
    void write(std::uint64_t block, std::string_view data) {
      if (cancelled) throw FileError("cancelled");
      const Extent extent = listing.extent(block);
      partial.at(listing.path(extent.entry)).replace(extent.offset, extent.size, data);
    }
    InstallOutcome install(const Receipt& receipt) override {
      if (disk.keeps)
        disk.versions[receipt.offer().content_hash()] = {receipt.offer(),
                                                         std::string(manifest->bytes()), partial};
      for (const auto& [name, data] : std::exchange(partial, {}))
        if (!skipped.contains(name)) disk.installed[name] = data;
      Receipt& written = disk.stored[listing.names_hash()] = receipt;
      for (std::uint64_t i = 0; i < manifest->pages(); ++i)
        *written.add_pages() = manifest->page(i);
      return {.may_differ = !disk.difference.empty()};
    }
    void discard() override { partial.clear(); }

    MemoryDestination& disk;
    std::shared_ptr<const Manifest> manifest;
    Names skipped;
    bool cancelled = false;
    const Listing& listing = manifest->listing();
    FileSet& partial = disk.partials[listing.names_hash()];
  };

  std::string identity() const override { return label; }
  std::shared_ptr<Staging> stage(const StagingRequest& request) override {
    return std::make_shared<Area>(*this, request.manifest, request.skipped);
  }
  std::vector<Receipt> receipts() override {
    return stored | std::views::values | std::ranges::to<std::vector>();
  }
  void forget(const Offer& offer) override { stored.erase(offer.names_hash()); }
  Names marks(Marks kind) override { return marked[kind]; }
  void set_mark(Marks kind, const std::string& name, bool is_set) override {
    is_set ? void(marked[kind].insert(name)) : void(marked[kind].erase(name));
  }
  bool has(const std::string& name) override { return installed.contains(name); }
  Differences compare(const Manifest& manifest, const Names& /*skipped*/,
                      bool /*is_thorough*/) override {
    if (installed.contains(manifest.listing().path(0))) return {.text = difference};
    return {.text = "missing", .lacks_entries = true, .is_repairable = true};
  }
  BlockReader reader(const Manifest& manifest, bool /*installed_only*/) override {
    return [this, &manifest](std::uint64_t block, std::string& data) {
      data = block_in(installed, manifest.listing(), block);
      if (!manifest.matches(block, data)) throw_corrupt(manifest.listing(), block);
    };
  }
  std::vector<Offer> kept() override {
    std::vector<Offer> all;
    all.reserve(versions.size());
    for (const auto& [hash, version] : versions) all.push_back(version.offer);
    return all;
  }
  std::string kept_manifest(const std::string& content_hash, std::uint64_t offset,
                            std::size_t size) override {
    return versions.at(content_hash).manifest.substr(offset, size);
  }

  struct Version {
    Offer offer;
    std::string manifest;
    FileSet files;
  };

  bool keeps = false;
  std::string difference;                   // what a comparison finds in an installed tree
  std::map<std::string, Version> versions;  // by content hash
  std::map<Marks, Names> marked;
  std::string label = "memory";
  FileSet installed;
  std::map<std::string, FileSet> partials;
  std::map<std::string, Receipt> stored;
};

}  // namespace canopy::files
