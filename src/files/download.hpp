// One transfer at one receiver. It follows the sender's guidance while there is a sender, and
// fetches by itself otherwise. Once installed, it serves other receivers.
#pragma once

#include "files/attachment.hpp"
#include "files/command_queue.hpp"
#include "files/fetcher.hpp"
#include "files/installed_trees.hpp"
#include "files/seeder.hpp"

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
    std::shared_ptr<Destination> destination;
    const ReceiveFilesOptions& options;
    const CommandQueue& commands;
    const InstalledTrees& trees;
    // Its top-level names that have newer versions, or have been withdrawn.
    std::function<Names(const Download&)> skipped_names;
    // Whether a newer transfer may turn out to have some of its names.
    std::function<bool(const Download&)> awaits_names;
    std::function<std::vector<std::shared_ptr<const Manifest>>()> installed;
    // Whether another download holds space that it may soon give up.
    std::function<bool(const Download&)> may_free_space;
    // Asks the owner to look at the phases soon.
    Env::Task changed;
  };

  // A repair installs a transfer for the second time.
  Download(const Context& context, Offer offer, bool is_repair = false);

  // Takes up a wholly or partly installed transfer after a restart, and starts a repair if files
  // are missing. Returns false if the receipt is unusable.
  bool restore(const Receipt& receipt, bool may_repair);
  void tick();
  // `from_sender` says that the sender itself has just announced it.
  void on_offer(const Offer& offer, bool from_sender);
  void abandon(const std::string& reason) { fail(Phase::abandoned, reason); }
  void refuse(const std::string& reason) { fail(Phase::refused, reason); }
  bool can_install() const {
    return phase_ == Phase::collecting && sealed_ && assembly_.is_finished() &&
           write_back_at_ != never && !restages_ &&
           !(offer_.discards_changes() && is_seeking_sender());
  }
  // Starts again from its partial files, if the names to skip have changed or `always`.
  void reconsider(bool always);
  // `leaves_gap` says that the host has missed a transfer whose files this one does not inherit.
  void install(bool leaves_gap, const Env::Task& installed);
  // Records the result of an audit. One of the contents also replaces what serving has found.
  void set_damage(const std::string& problem, bool of_contents);
  // Whether it is installed, but has files whose contents this process has not seen.
  bool is_unread() const noexcept { return phase_ == Phase::installed && has_unread_files_; }
  // Records the result of reading them.
  void set_read(const std::string& problem);
  // Another transfer has installed some of its names, whose differences no longer count.
  void review_differences();

  Phase phase() const noexcept { return phase_; }
  const Offer& offer() const noexcept { return offer_; }
  std::shared_ptr<const Manifest> manifest() const { return assembly_.manifest(); }
  const Names& names() const noexcept { return names_; }  // empty until it has the listing
  std::vector<std::string> installed_names() const;
  const Receipt& receipt() const noexcept { return receipt_; }  // without the offer and the pages
  // Why the host does not have its trees, as far as the start or the installation has shown.
  const std::string& gap() const {
    return difference_.empty() ? receipt_.shortfall() : difference_;
  }
  bool is_repair() const noexcept { return is_repair_; }
  bool is_sealed() const noexcept { return sealed_; }
  // Whether other hosts had the transfer before this one heard of it.
  bool is_catching_up() const noexcept { return is_catching_up_; }
  bool is_stalled() const noexcept { return !problem_.empty() || prepare_at_ != MonoTime{}; }
  // Whether the host is still catching up with it, and has reason to expect success.
  bool delays_commands() const;
  bool has_staging() const noexcept { return staging_ != nullptr; }
  // Whether the sender may still be waiting to hear from it.
  bool owes_report() const noexcept { return reporting_; }
  FileTransfer status() const;
  TransferState state() const;

 private:
  bool is_seeking_sender() const noexcept { return reporting_ && answered_ == 0 && !sender_lost_; }
  void wake();
  void advance();
  void check_consent(std::uint64_t bytes) const;
  void learn_names();
  void prepare();
  void on_prepared(const Problem& problem);
  void write_back();
  void follow_stream();
  void fetch();
  void take(const Buffer& message, const Assembly::OnParcel& done);
  void on_step(const Problem& problem);
  void report();
  void on_guidance(const Report& report, const Guidance& guidance);
  void on_report_failed(const Problem& problem);
  void on_installed(const InstallOutcome& outcome, const Differences& differences);
  Differences compare();
  void note(const Differences& differences);
  void serve();
  void fail(Phase phase, const std::string& reason);
  void tell(const std::string& problem);

  const Context& context_;
  Env& env_;
  Offer offer_;
  const std::string attempt_;
  Phase phase_ = Phase::collecting;
  bool is_repair_;
  const bool is_catching_up_;
  std::string problem_;
  std::string damage_;  // to the names and sizes of the installed files
  std::string difference_;
  Report outcome_;  // only the fields that describe the installation
  Names names_;
  Receipt receipt_;
  bool follows_shortfall_ = false;
  bool has_unread_files_ = true;
  bool only_sent_ = false;
  bool restages_ = false;
  Assembly assembly_;
  Fetcher fetcher_;
  std::shared_ptr<Staging> staging_;
  std::optional<Attachment> stream_;
  std::optional<Seeder> seeder_;
  bool sealed_ = false;
  bool awake_ = false;
  std::uint64_t sequence_ = 0;
  MonoTime streamed_at_{};
  MonoTime prepare_at_{};  // set while it waits for space
  MonoTime space_awaited_since_ = never;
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
