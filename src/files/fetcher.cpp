#include "files/fetcher.hpp"

#include "files/catalog.hpp"
#include "files/cipher.hpp"
#include "files/parcels.hpp"

namespace canopy::files {

void Fetcher::request_pages() {
  if (env_.now() < paused_until_ || std::exchange(awaits_pages_, true)) return;
  Fetch fetch;
  fetch.set_first_page(assembly_.manifest()->pages());
  send(fetch);
}

// Blocks whose request has failed wait for the next pass, so they do not hold up the others.
void Fetcher::request_blocks() {
  if (in_flight_ == 0 && next_block_ >= assembly_.checked()) {
    next_block_ = 0;
    has_sent_blocks_ |= !std::exchange(has_asked_, false) && assembly_.checked_all();
  }
  const Listing& listing = assembly_.manifest()->listing();
  while (env_.now() >= paused_until_ && in_flight_ < window_.size() && pacer_.allows(env_.now())) {
    Fetch fetch;
    ParcelRoom room(env_.here);
    for (; next_block_ < assembly_.checked(); ++next_block_) {
      if (!assembly_.lacks(next_block_)) continue;
      if (!has_sent_blocks_ && listing.is_inherited(next_block_)) continue;
      const std::size_t size = listing.extent(next_block_).size;
      if (!room.take(size)) break;
      pacer_.spend(size, env_.now());
      fetch.add_blocks(next_block_);
    }
    if (fetch.blocks().empty()) return;
    has_asked_ = true;
    send(fetch);
  }
}

void Fetcher::send(const Fetch& fetch) {
  hung_.occupy(offer_);
  const TransferWindow::Mark mark{env_.now(), ++in_flight_};
  const auto done = [this, fetch, mark](const Problem& problem,
                                        const std::vector<Buffer>& replies) {
    if (problem.code == errc::timed_out) hung_.suspect();
    if (replies.empty()) return on_reply(fetch, mark, nullptr);
    take_(replies[0], std::bind_front(&Fetcher::on_reply, this, fetch, mark));
  };
  env_.request(repair_group(env_.here, offer_), encrypt(env_, offer_.secret(), fetch), false,
               lifetime_.guard(done));
}

void Fetcher::on_reply(const Fetch& fetch, const TransferWindow::Mark& mark, const Parcel* parcel) {
  --in_flight_;
  const bool for_pages = fetch.blocks().empty();
  if (for_pages) awaits_pages_ = false;
  const MonoTime now = env_.now();
  if (for_pages ? assembly_.manifest()->pages() > fetch.first_page()
                : !assembly_.lacks(fetch.blocks(0))) {
    if (!for_pages) window_.acknowledged(mark, 1, now);
    backoff_.reset();
    forget_failures();
    return;
  }
  if (now >= paused_until_) paused_until_ = now + backoff_.next();
  // A sender that is still hashing may have no further page yet.
  if (parcel != nullptr && for_pages && parcel->pages().empty()) return;
  window_.reset();
  failing_since_ = std::min(failing_since_, now);
}

}  // namespace canopy::files
