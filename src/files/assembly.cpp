#include "files/assembly.hpp"

#include "base/codec/bytes.hpp"
#include "files/parcels.hpp"

namespace canopy::files {
namespace {

constexpr std::size_t early_bytes_max = std::size_t{16} << 20;
// One search covers the bytes of this many full blocks, in up to `check_blocks_max` smaller ones.
constexpr std::uint64_t blocks_per_check = 64;
constexpr std::uint64_t check_blocks_max = 512;

// Parses a parcel, but leaves its blocks where they are. Protobuf would copy them. A block in any
// but the usual encoding stays in the result.
std::optional<Parcel> parse_in_place(std::string_view plain, std::vector<Block>& blocks) {
  constexpr std::uint64_t index_tag = Piece::kIndexFieldNumber << 3;
  constexpr std::uint64_t data_tag = Piece::kDataFieldNumber << 3 | 2;
  constexpr std::uint64_t page_tag = Parcel::kPagesFieldNumber << 3 | 2;
  constexpr std::uint64_t block_tag = Parcel::kBlocksFieldNumber << 3 | 2;
  std::string others;
  while (!plain.empty()) {
    queue::ByteReader in(plain);
    const std::uint64_t tag = in.varint();
    const std::string_view value = in.text();
    if ((tag != page_tag && tag != block_tag) || !in.ok()) break;
    const std::string_view field = plain.substr(0, value.data() + value.size() - plain.data());
    plain.remove_prefix(field.size());
    queue::ByteReader piece(value);
    std::uint64_t next = piece.varint();
    const std::uint64_t index = next == index_tag ? piece.varint() : 0;
    if (next == index_tag) next = piece.varint();
    const std::string_view data = piece.text();
    if (tag == block_tag && next == data_tag && piece.ok() && piece.finished())
      blocks.push_back({index, data});
    else
      others += field;
  }
  return parse_as<Parcel>(others.append(plain));
}

}  // namespace

void Assembly::Store::mark(std::uint64_t block) const {
  if (!tally->have[block].exchange(true)) tally->bytes += manifest->listing().extent(block).size;
}

std::optional<std::uint64_t> Assembly::Store::put(std::vector<Block> blocks) const {
  std::optional<std::uint64_t> corrupt;
  std::erase_if(blocks, [&](const Block& block) {
    if (tally->have[block.index]) return true;
    if (manifest->matches(block.index, block.data)) return false;
    corrupt = block.index;
    return true;
  });
  if (!blocks.empty()) staging->write(blocks);
  for (const Block& block : blocks) mark(block.index);
  return corrupt;
}

void Assembly::Arrival::unpack(const Store& store) {
  const auto plain = decrypt(store.manifest->offer().secret(), message.view());
  message = {};
  std::vector<Block> blocks;
  if (plain) rest = parse_in_place(*plain, blocks);
  if (!rest) return;
  std::erase_if(blocks, [&](const Block& block) {
    bytes += block.data.size();
    if (store.staging && block.index < store.manifest->hashed()) return false;
    Piece& early = *rest->add_blocks();
    early.set_index(block.index);
    early.set_data(std::string(block.data));
    return true;
  });
  corrupt = store.put(std::move(blocks));
}

Assembly::Assembly(Env& env, const Offer& offer, OnStep on_step)
    : env_(env),
      on_step_(std::move(on_step)),
      manifest_(std::make_shared<Manifest>(offer)),
      parcels_(env),
      checks_(env) {}

void Assembly::take(Buffer message, OnParcel done) {
  if (batch_.empty()) env_.post(lifetime_.guard([this] { start_batch(); }));
  batch_bytes_ += message.size();
  batch_.push_back({std::move(message)});
  batch_handlers_.push_back(std::move(done));
  if (batch_bytes_ >= job_bytes) start_batch();
}

void Assembly::start_batch() {
  if (batch_.empty()) return;
  batch_bytes_ = 0;
  const auto arrivals = std::make_shared<std::vector<Arrival>>(std::exchange(batch_, {}));
  parcels_.run(
      [arrivals, store = Store{manifest_, staging_, tally_}] {
        for (Arrival& arrival : *arrivals) arrival.unpack(store);
      },
      [this, arrivals, handlers = std::exchange(batch_handlers_, {})](Problem problem) {
        for (std::size_t i = 0; i < handlers.size(); ++i) {
          Arrival& arrival = (*arrivals)[i];
          if (!problem && arrival.rest) problem = attempt([&] { finish(arrival); });
          if (problem) on_step_(problem);
          handlers[i](arrival.rest ? &*arrival.rest : nullptr);
        }
        end_step({});
      });
}

void Assembly::finish(Arrival& arrival) {
  received_bytes_ += arrival.bytes;
  if (!manifest_->add_all(*arrival.rest)) on_step_({errc::protocol, "a page of the manifest"});
  for (Piece& block : *arrival.rest->mutable_blocks()) {
    const std::size_t size = block.data().size() + piece_overhead;
    if (early_bytes_ < early_bytes_max &&
        early_.emplace(block.index(), std::move(*block.mutable_data())).second)
      early_bytes_ += size;
  }
  if (!arrival.corrupt) return;
  const Listing& listing = manifest_->listing();
  on_step_({errc::protocol,
            "a block of '" + listing.path(listing.extent(*arrival.corrupt).entry) + "'"});
}

void Assembly::end_step(const Problem& problem) {
  may_have_lost_ = !parcels_.is_idle() || !checks_.is_idle();
  if (staging_ && !may_have_lost_) {
    for (const std::uint64_t block : staging_->take_lost())
      if (tally_->have[block].exchange(false))
        tally_->bytes -= manifest_->listing().extent(block).size;
  }
  on_step_(problem);
}

void Assembly::attach(std::shared_ptr<Staging> staging) {
  staging_ = std::move(staging);
  checking_ = checked_ = 0;
  tally_ = std::make_shared<Tally>();
  tally_->have = std::vector<std::atomic<bool>>(manifest_->listing().blocks);
}

void Assembly::detach() {
  if (staging_) staging_->cancel();
  staging_.reset();
  early_.clear();
}

void Assembly::store_early_blocks() {
  const auto blocks = std::make_shared<std::map<std::uint64_t, std::string>>();
  while (!early_.empty() && early_.begin()->first < manifest_->hashed()) {
    early_bytes_ -= early_.begin()->second.size() + piece_overhead;
    blocks->insert(early_.extract(early_.begin()));
  }
  if (blocks->empty()) return;
  parcels_.run(
      [blocks, store = Store{manifest_, staging_, tally_}] {
        for (const auto& [block, data] : *blocks) store.put({{block, data}});
      },
      std::bind_front(&Assembly::end_step, this));
}

void Assembly::check_some() {
  if (!staging_) return;
  if (!early_.empty()) store_early_blocks();
  while (checking_ < manifest_->hashed() && !checks_.is_full()) {
    const std::uint64_t first = checking_;
    const std::uint64_t limit = std::min(manifest_->hashed(), first + check_blocks_max);
    const Listing& listing = manifest_->listing();
    for (std::uint64_t size = 0;
         checking_ < limit && size < blocks_per_check * listing.block_bytes;)
      size += listing.extent(checking_++).size;
    checks_.run(
        [first, end = checking_, store = Store{manifest_, staging_, tally_}] {
          store.staging->check(first, end, std::bind_front(&Store::mark, &store));
        },
        [this, end = checking_](const Problem& problem) {
          checked_ = end;
          end_step(problem);
        });
  }
}

}  // namespace canopy::files
