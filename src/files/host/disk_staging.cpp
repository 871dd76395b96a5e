#include "files/host/disk_staging.hpp"

#include <array>

#include <fcntl.h>
#include <unistd.h>

#include "files/history.hpp"
#include "files/host/block_search.hpp"
#include "files/host/staged_tree.hpp"

namespace canopy::files {
namespace {

// Writing back early leaves little for the final sync.
constexpr std::size_t flush_bytes = std::size_t{2} << 20;

// Only the end of a file of this size stays in the page cache. Its pages are then used again, which
// is cheaper than getting new ones, and the files of running programs are not displaced.
constexpr std::uint64_t uncached_bytes_min = std::uint64_t{256} << 20;
constexpr off_t cached_bytes = 16 << 20;

constexpr int receipt_pages_per_write = 64;

bool is_zero(std::string_view data) {
  return data.front() == '\0' && data.substr(1) == data.substr(0, data.size() - 1);
}

class DiskStaging final : public Staging {
 public:
  DiskStaging(std::shared_ptr<Workspace> workspace, StagingRequest request)
      : tree_(std::move(workspace), std::move(request)),
        manifest_(*tree_.request.manifest),
        listing_(tree_.listing),
        index_(*tree_.workspace, tree_.request),
        in_place_(listing_.blocks),
        zero_hash_(listing_.options.sparse ? sha256(std::string(listing_.block_bytes, '\0'))
                                           : Sha256()) {}

  void prepare() override {
    tree_.workspace->confirm_sole_use();
    claim_ = tree_.workspace->claim(tree_.stem);
    tree_.prepare();
  }

  void check(std::uint64_t first, std::uint64_t end, const Found& found) override {
    with_cursor([&](Cursor& cursor) {
      BlockIndex::Readers readers;
      std::vector<std::uint64_t> missing;
      for (std::uint64_t block = first; block < end; ++block)
        find(cursor, readers, block) ? found(block) : missing.push_back(block);
      // A later block may have shown where these have moved.
      for (const std::uint64_t block : missing) {
        const std::size_t entry = listing_.extent(block).entry;
        const OpenFile* file = installed_file(cursor, entry);
        ShiftSearch* shifts = file != nullptr ? shifts_of(entry) : nullptr;
        if (shifts == nullptr || !shifts->try_shift(manifest_, block, *file, cursor.data)) continue;
        put(cursor, block, cursor.data);
        found(block);
      }
    });
  }

  void write(std::span<const Block> blocks) override {
    with_cursor([&](Cursor& cursor) {
      std::vector<std::string_view> run;  // of adjacent blocks in one file
      for (std::size_t i = 0; i < blocks.size(); ++i) {
        const auto& [block, data] = blocks[i];
        const std::size_t entry = listing_.extent(block).entry;
        // Another receiver may have asked for a block that this one has not yet looked for.
        if (tree_.plans[entry].skipped || (is_identical(entry) && read_installed(cursor, block) &&
                                           cursor.data == data && leave_in_place(block, entry)))
          continue;
        stage_file(cursor, entry);
        run.push_back(data);
        if (i + 1 < blocks.size() && blocks[i + 1].index == block + 1 &&
            block + 1 < listing_.entries[entry].end_block && !listing_.options.sparse)
          continue;
        put(cursor, block + 1 - run.size(), run);
        run.clear();
      }
    });
  }

  std::vector<std::uint64_t> take_lost() override {
    const std::lock_guard lock(mutex_);
    return std::exchange(lost_, {});
  }

  void cancel() noexcept override { cancelled_ = true; }
  void write_back() const override { tree_.sync_all(); }

  InstallOutcome install(const Receipt& receipt) override {
    Workspace& workspace = *tree_.workspace;
    const OpenFile& state = workspace.state();
    workspace.confirm_sole_use();
    for (const auto& cursor : std::exchange(cursors_, {})) cursor->partial.close();
    // With the draft, a receiver that is interrupted from here on can finish without any other
    // host. An interrupted repair starts again from the receipt.
    const std::string draft = tree_.stem + (tree_.request.is_repair ? repair_suffix : draft_suffix);
    write_receipt(state.open(draft, O_WRONLY | O_CREAT | O_TRUNC), receipt);
    tree_.finish_files();
    if (workspace.keep != 0) keep_files();
    tree_.discards_changes = receipt.offer().discards_changes();
    tree_.record_incoming();
    merge_into_place(tree_);
    // The files are installed, so what fails from here on cannot fail the transfer.
    const auto finish = [&](const char* what, const Env::Task& step) {
      if (const Problem problem = attempt(step)) workspace.warn(what + problem.text);
    };
    finish("cannot record the installed files: ", [&] { tree_.record_installed(); });
    if (workspace.keep != 0)
      finish("cannot keep this version: ",
             [&] { workspace.kept.add_version(receipt.offer(), manifest_); });
    finish("cannot tidy up: ", [&] {
      if (!state.rename(draft, state, tree_.stem + receipt_suffix))
        throw_errno("write to", state.path());
      workspace.remove_partial(tree_.stem);
      workspace.kept.trim([&](const std::string& tag) {
        return has_tag(receipt.offer(), tag) || workspace.keep != 0 ? workspace.keep : SIZE_MAX;
      });
    });
    tree_.outcome.warnings = workspace.take_warnings();
    return std::move(tree_.outcome);
  }

  void discard() override {
    if (!claim_ || claim_->revoked) return;
    tree_.workspace->confirm_sole_use();
    tree_.workspace->claim(tree_.stem);
    cursors_.clear();
    tree_.workspace->remove_partial(tree_.stem);
    tree_.workspace->kept.trim([](const std::string&) { return SIZE_MAX; });
  }

 private:
  // The open files and the buffer of one thread.
  struct Cursor {
    EntryTree installed;
    EntryTree partial;
    std::string data = {};
  };

  void check_wanted() const {
    if (cancelled_ || claim_->revoked) throw FileError("the transfer has ended");
  }

  template <class Work>
  void with_cursor(const Work& work) {
    const std::shared_lock writing(claim_->writers);
    check_wanted();
    std::unique_ptr<Cursor> cursor;
    if (const std::lock_guard lock(mutex_); !cursors_.empty()) {
      cursor = std::move(cursors_.back());
      cursors_.pop_back();
    }
    if (!cursor)
      cursor = std::make_unique<Cursor>(Cursor{tree_.open_installed(), tree_.open_partial()});
    work(*cursor);
    closing_.flush();
    const std::lock_guard lock(mutex_);
    cursors_.push_back(std::move(cursor));
  }

  // It guards the entry's `identical` and `staged`, and its part of `in_place_`.
  std::mutex& mutex_of(std::size_t entry) {
    return entry_mutexes_.at(entry % entry_mutexes_.size());
  }

  bool is_identical(std::size_t entry) {
    const std::lock_guard lock(mutex_of(entry));
    return tree_.plans[entry].identical;
  }

  // For a block that the installed file has. Returns false if that file will be replaced.
  bool leave_in_place(std::uint64_t block, std::size_t entry) {
    const std::lock_guard lock(mutex_of(entry));
    if (tree_.plans[entry].identical) in_place_[block] = 1;
    return tree_.plans[entry].identical;
  }

  // Gives up the installed file, and copies the blocks that were left in it.
  void stage_file(Cursor& cursor, std::size_t entry) {
    if (const std::lock_guard lock(mutex_of(entry));
        !std::exchange(tree_.plans[entry].identical, false))
      return;
    const Entry& file = listing_.entries[entry];
    for (std::uint64_t block = file.first_block; block < file.end_block; ++block) {
      if (in_place_[block] == 0) continue;
      check_wanted();
      if (read_installed(cursor, block) && manifest_.matches(block, cursor.data)) {
        put(cursor, block, cursor.data);
      } else {
        const std::lock_guard lock(mutex_);
        lost_.push_back(block);
      }
    }
  }

  // These two run for every block, and attempt() would allocate each time.
  const OpenFile* installed_file(Cursor& cursor, std::size_t entry) const {
    try {
      return tree_.plans[entry].exists ? &cursor.installed.file(entry, closing_) : nullptr;
    } catch (const FileError&) {
      return nullptr;
    }
  }

  bool read_installed(Cursor& cursor, std::uint64_t block) const {
    const Extent extent = listing_.extent(block);
    const OpenFile* file = installed_file(cursor, extent.entry);
    try {
      if (file != nullptr) file->read(extent.offset, extent.size, cursor.data);
      return file != nullptr;
    } catch (const FileError&) {
      return false;
    }
  }

  // The hash also serves to tell later whether the host has changed the file.
  bool has_installed(Cursor& cursor, std::uint64_t block) {
    if (!read_installed(cursor, block)) return false;
    const Sha256 hash = sha256(cursor.data);
    tree_.seen_keys[block] = block_key(hash);
    return cursor.data.size() == listing_.extent(block).size && hash == manifest_.hash(block);
  }

  ShiftSearch* shifts_of(std::size_t entry) {
    const std::uint64_t size = listing_.entries[entry].size;
    if (size < 2 * listing_.block_bytes) return nullptr;
    const std::lock_guard lock(mutex_);
    return &shifts_.try_emplace(entry, size).first->second;
  }

  // A file is created only once, so one that somebody deletes cannot return without its blocks.
  const OpenFile& partial_file(Cursor& cursor, std::size_t entry) {
    if (const std::lock_guard lock(mutex_of(entry)); !tree_.plans[entry].staged)
      return tree_.create_file(cursor.partial, entry);
    return cursor.partial.file(entry, O_RDWR);
  }

  void put(Cursor& cursor, std::uint64_t block, std::string_view data) {
    put(cursor, block, {&data, 1});
  }

  // A sparse file gets one block at a time.
  void put(Cursor& cursor, std::uint64_t first, std::span<const std::string_view> blocks) {
    const Extent extent = listing_.extent(first);
    const OpenFile& file = partial_file(cursor, extent.entry);
    const auto offset = static_cast<off_t>(extent.offset);
    if (listing_.options.sparse && is_zero(blocks.front()) &&
        (!tree_.plans[extent.entry].resumed ||
         ::fallocate(file.fd(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset,
                     static_cast<off_t>(extent.size)) == 0))
      return;
    file.write(extent.offset, blocks);
    if ((unflushed_bytes_ += blocks.size() * extent.size) < flush_bytes) return;
    unflushed_bytes_ = 0;
    ::sync_file_range(file.fd(), 0, 0, SYNC_FILE_RANGE_WRITE);
    // This drops only pages that have been written out. A kept copy would read them again.
    if (listing_.entries[extent.entry].size >= uncached_bytes_min && offset > cached_bytes &&
        tree_.workspace->keep == 0)
      ::posix_fadvise(file.fd(), 0, offset - cached_bytes, POSIX_FADV_DONTNEED);
  }

  bool find(Cursor& cursor, BlockIndex::Readers& readers, std::uint64_t block) {
    const Extent extent = listing_.extent(block);
    const StagedTree::Plan& plan = tree_.plans[extent.entry];
    if (plan.skipped) return true;
    std::string& data = cursor.data;
    if (plan.resumed) {
      partial_file(cursor, extent.entry).read(extent.offset, extent.size, data);
      if (manifest_.matches(block, data)) return true;
    }
    ShiftSearch* shifts = plan.exists ? shifts_of(extent.entry) : nullptr;
    if (has_installed(cursor, block)) {
      if (!leave_in_place(block, extent.entry)) put(cursor, block, data);
    } else {
      stage_file(cursor, extent.entry);
      if (!find_elsewhere(cursor, readers, block, shifts)) return false;
      put(cursor, block, data);
    }
    if (shifts != nullptr) shifts->note_hit();
    return true;
  }

  bool find_elsewhere(Cursor& cursor, BlockIndex::Readers& readers, std::uint64_t block,
                      ShiftSearch* shifts) {
    const Extent extent = listing_.extent(block);
    std::string& data = cursor.data;
    if (listing_.options.sparse && manifest_.hash(block) == zero_hash_) {
      data.assign(extent.size, '\0');
      return extent.size == listing_.block_bytes;
    }
    const OpenFile* file = shifts != nullptr ? installed_file(cursor, extent.entry) : nullptr;
    return (file != nullptr && shifts->try_shift(manifest_, block, *file, data)) ||
           index_.find(block, data, readers) ||
           (file != nullptr && shifts->search(manifest_, block, *file, data));
  }

  // Concatenated messages parse as one, so the pages need never be copied all at once.
  void write_receipt(OpenFile file, Receipt part) const {
    for (std::uint64_t page = 0, offset = 0; page < manifest_.pages(); part.Clear()) {
      while (page < manifest_.pages() && part.pages_size() < receipt_pages_per_write)
        *part.add_pages() = manifest_.page(page++);
      const std::string bytes = part.SerializeAsString();
      file.write(std::exchange(offset, offset + bytes.size()), bytes);
    }
    if (tree_.syncs_singly() && tree_.plans.size() > 1) file.sync();
    file.close();
  }

  void keep_files() {
    EntryTree installed = tree_.open_installed();
    EntryTree partial = tree_.open_partial();
    const auto copy = [&](std::size_t entry, const OpenFile& kept) {
      const StagedTree::Plan& plan = tree_.plans[entry];
      if (plan.skipped) return false;
      kept.copy_from((plan.identical ? installed : partial).file(entry, O_RDONLY));
      if (plan.identical) tree_.confirm_identical(installed, entry);
      return true;
    };
    tree_.workspace->kept.add_files(manifest_, copy, tree_.syncs_singly());
  }

  StagedTree tree_;
  const Manifest& manifest_;
  const Listing& listing_;
  BlockIndex index_;
  mutable CloseBatch closing_;
  std::shared_ptr<Workspace::Claim> claim_;
  std::array<std::mutex, 16> entry_mutexes_;
  std::vector<std::uint8_t> in_place_;  // by block
  const Sha256 zero_hash_;
  std::atomic<bool> cancelled_ = false;
  std::atomic<std::size_t> unflushed_bytes_ = 0;

  std::mutex mutex_;                              // for the rest
  std::vector<std::unique_ptr<Cursor>> cursors_;  // those not in use
  std::map<std::size_t, ShiftSearch> shifts_;     // by entry
  std::vector<std::uint64_t> lost_;
};

}  // namespace

std::shared_ptr<Staging> make_staging(std::shared_ptr<Workspace> workspace,
                                      StagingRequest request) {
  return std::make_shared<DiskStaging>(std::move(workspace), std::move(request));
}

}  // namespace canopy::files
