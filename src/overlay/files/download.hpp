// One transfer at one receiver. It follows the sender's guidance while there is a sender, and
// fetches by itself otherwise. Once installed, it serves other receivers.
#pragma once

#include "overlay/files/attachment.hpp"
#include "overlay/files/fetcher.hpp"

namespace canopy::files {

class Download {
 public:
  enum class Phase : std::uint8_t {
    collecting,
    installing,
    installed,
    refused,    // this host cannot store it
    abandoned,  // its sender has stopped or vanished, or a newer version has come
  };

  // What the downloads of one receiver share.
  struct Context {
    Env& env;
    Destination& destination;
    const ReceiveFilesOptions& options;
    // The top-level names that newer transfers have installed.
    std::function<Names(const Offer&)> newer_names;
    // Asks the owner to look at the phases soon.
    Env::Task changed;
  };

  Download(const Context& context, Offer offer);

  // Takes up a wholly or partly installed transfer after a restart. Returns false if its files are
  // gone.
  bool restore(const Receipt& receipt);
  void tick();
  // `from_sender` says that the sender itself has just announced it.
  void on_offer(const Offer& offer, bool from_sender);
  void abandon(const std::string& reason) { fail(Phase::abandoned, reason); }
  bool can_install() const {
    return phase_ == Phase::collecting && sealed_ && assembly_.has_all() && write_back_at_ != never;
  }
  void install(const Env::Task& installed);

  Phase phase() const noexcept { return phase_; }
  const Offer& offer() const noexcept { return offer_; }
  Names names() const { return assembly_.manifest()->listing().names(); }
  // Whether the sender may still be waiting to hear from it.
  bool owes_report() const noexcept { return reporting_; }
  FileTransfer status() const;
  TransferState state() const;

 private:
  void wake();
  void advance();
  void prepare();
  void write_back();
  void follow_stream();
  void fetch();
  void take(const Parcel& parcel);
  void report();
  void on_guidance(const Report& report, const Guidance& guidance);
  void on_report_failed(const Problem& problem);
  void serve();
  void fail(Phase phase, const std::string& reason);
  void tell(const std::string& problem);

  const Context& context_;
  Env& env_;
  Offer offer_;
  const std::string attempt_;
  Phase phase_ = Phase::collecting;
  std::string problem_;
  Assembly assembly_;
  Fetcher fetcher_;
  std::shared_ptr<Staging> staging_;
  std::optional<Attachment> stream_;
  std::optional<Attachment> repairs_;
  bool sealed_ = false;
  bool awake_ = false;
  std::uint64_t sequence_ = 0;
  MonoTime streamed_at_{};
  MonoTime write_back_at_ = never;  // `never` while the staging has work on the other thread
  std::uint64_t written_back_ = 0;
  MonoTime pages_overdue_at_ = never;

  Guidance guidance_;
  Report reported_;             // the latest
  std::uint64_t answered_ = 0;  // the highest report number that has had a reply
  std::size_t reports_in_flight_ = 0;
  bool reporting_ = true;
  bool sender_lost_ = false;
  Duration round_trip_{};
  MonoTime reported_at_{};
  MonoTime answered_at_{};
  MonoTime sign_of_life_at_{};  // the sender's latest announcement or parcel
  Lifetime lifetime_;
};

}  // namespace canopy::files
