// Requests what an assembly lacks from the nearest seeders of its transfer. The number of requests
// in flight follows the path's capacity, and failures lead to growing pauses.
#pragma once

#include "base/backoff.hpp"
#include "base/transfer_window.hpp"
#include "files/assembly.hpp"
#include "files/hung_seeders.hpp"
#include "files/pacer.hpp"

namespace canopy::files {

class Fetcher {
 public:
  // Passes a message to the assembly, and calls the handler in any case.
  using Take = std::function<void(const Buffer&, const Assembly::OnParcel&)>;

  // All references must outlive this object.
  Fetcher(Env& env, const Offer& offer, const Assembly& assembly, Take take)
      : env_(env),
        offer_(offer),
        assembly_(assembly),
        take_(std::move(take)),
        pacer_(offer.bytes_per_second()) {}

  // The reply also says whether the transfer is sealed.
  void request_pages();
  // It asks for inherited blocks only once it has all that were sent.
  void request_blocks();
  bool has_sent_blocks() const noexcept { return has_sent_blocks_; }
  // For how long no request has had a useful reply, although some have ended.
  Duration failing_for() const { return env_.now() - std::min(failing_since_, env_.now()); }
  void forget_failures() { failing_since_ = never; }

 private:
  void send(const Fetch& fetch);
  void on_reply(const Fetch& fetch, const TransferWindow::Mark& mark, const Parcel* parcel);

  Env& env_;
  const Offer& offer_;
  const Assembly& assembly_;
  const Take take_;
  Pacer pacer_;
  bool awaits_pages_ = false;
  bool has_asked_ = false;  // in this pass through the blocks
  bool has_sent_blocks_ = false;
  std::size_t in_flight_ = 0;
  std::uint64_t next_block_ = 0;
  TransferWindow window_{2, 32};
  store::Backoff backoff_{std::chrono::milliseconds(50), std::chrono::seconds(3)};
  MonoTime paused_until_{};
  HungSeeders hung_{env_};
  MonoTime failing_since_ = never;
  Lifetime lifetime_;
};

}  // namespace canopy::files
