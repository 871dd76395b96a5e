#include "overlay/files/assembly.hpp"

#include "overlay/files/parcels.hpp"

namespace canopy::files {
namespace {

constexpr std::size_t early_bytes_max = std::size_t{16} << 20;
// Parcels that arrive together share a job, which saves wake-ups.
constexpr std::size_t batch_parcels_max = 4;
constexpr std::uint64_t blocks_per_check = 64;

}  // namespace

void Assembly::Store::mark(std::uint64_t block) const {
  if (!tally->have[block].exchange(true)) tally->bytes += manifest->listing().extent(block).size;
}

bool Assembly::Store::put(std::uint64_t block, std::string_view data) const {
  if (tally->have[block]) return true;
  if (!manifest->matches(block, data)) return false;
  staging->write(block, data);
  mark(block);
  return true;
}

void Assembly::Arrival::unpack(const Store& store) {
  thread_local Parcel parcel;  // whose blocks keep their memory
  const auto plain = decrypt(store.manifest->offer().secret(), message.view());
  if (!plain || !parcel.ParseFromArray(plain->data(), static_cast<int>(plain->size()))) return;
  message = {};
  rest.emplace();
  *rest->mutable_pages() = parcel.pages();
  rest->set_sequence(parcel.sequence());
  rest->set_pages_streamed(parcel.pages_streamed());
  rest->set_sealed(parcel.sealed());
  for (const Piece& block : parcel.blocks()) {
    bytes += block.data().size();
    if (!store.staging || block.index() >= store.manifest->hashed())
      *rest->add_blocks() = block;
    else if (!store.put(block.index(), block.data()))
      corrupt = block.index();
  }
}

Assembly::Assembly(Env& env, const Offer& offer, OnStep on_step)
    : env_(env),
      on_step_(std::move(on_step)),
      manifest_(std::make_shared<Manifest>(offer)),
      parcels_(env),
      checks_(env) {}

void Assembly::take(Buffer message, OnParcel done) {
  if (batch_.empty()) env_.post(lifetime_.guard([this] { start_batch(); }));
  batch_.push_back({std::move(message)});
  batch_handlers_.push_back(std::move(done));
  if (batch_.size() == batch_parcels_max) start_batch();
}

void Assembly::start_batch() {
  if (batch_.empty()) return;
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
  for (const Piece& page : arrival.rest->pages())
    if (!manifest_->add(page)) on_step_({errc::protocol, "a page of the manifest"});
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
        for (const auto& [block, data] : *blocks) store.put(block, data);
      },
      std::bind_front(&Assembly::end_step, this));
}

void Assembly::check_some() {
  if (!staging_) return;
  if (!early_.empty()) store_early_blocks();
  while (checking_ < manifest_->hashed() && !checks_.is_full()) {
    const std::uint64_t first = checking_;
    checking_ = std::min(manifest_->hashed(), first + blocks_per_check);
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
