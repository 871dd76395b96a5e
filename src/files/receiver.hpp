// Follows a group's catalog, and runs a Download for the latest transfer of each name.
// Downloads proceed side by side but install one at a time, and a newer one always wins.
#pragma once

#include "files/catalog.hpp"
#include "files/catalog_watch.hpp"
#include "files/status_service.hpp"

namespace canopy::files {

inline constexpr std::uint64_t kept_versions_max = 32;

class Receiver final : public Job {
 public:
  // The destination stands for the options' directory. Throws FileError.
  Receiver(Env& env, std::shared_ptr<Destination> destination, ReceiveFilesOptions options);

  void tick() override;
  void stop(const Problem& reason) override;
  std::vector<FileTransfer> transfers() const override;
  bool joined() const { return named_ && named_->joined(); }
  bool has_joined() const noexcept { return has_list_; }  // also after it has ended
  std::uint64_t installed_count() const noexcept { return installed_count_; }
  // Whether it has what the options `count` or `until_current` ask for.
  bool has_enough() const;
  // Lets the commands go on after the job has ended. Returns whether any is left to wait for.
  bool run_commands();
  bool has_commands() const noexcept { return commands_.size() != 0; }

 private:
  void restore(Receipt receipt, const Names& withdrawn);
  void plan_restoration(const Announcement& heard);
  void warn(const std::string& text) const;
  void warn_of_gap(const Announcement& heard, std::uint64_t known_order) const;
  void on_announcement(std::string_view payload);
  void on_refused_announcement(std::string_view payload, const std::string& reason);
  void remember_withdrawal(const Offer& known, const Offer& heard);
  bool leaves_gap(const Download& download) const;
  void install(Download& download);
  void on_installed(const Download& installed);
  std::uint64_t places() const;
  bool has_all() const;
  std::string gap() const;
  bool must_read_files() const;
  void start_downloads();
  void forget_ended_downloads();
  void forget_unused_receipts();
  void review();
  SweepRequest plan_sweep(bool is_last);
  void mark_successes();
  void maintain_disk(bool is_last);
  bool has_stopped() const noexcept { return stop_reason_ || outcome_; }

  Env& env_;
  const std::shared_ptr<Destination> destination_;
  const ReceiveFilesOptions options_;
  Lifetime lifetime_;
  CommandQueue commands_;
  const Download::Context context_;
  Catalog catalog_;
  Downloads downloads_;
  InstalledTrees trees_;
  std::map<std::string, Offer> receipts_;  // those on the disk, by names hash
  Names unproven_;                         // the ids of kept versions whose command has not ended
  Names damaged_;  // the ids of transfers that were installed here before the start
  std::optional<CatalogWatch> named_;
  std::optional<StatusService> status_;
  std::optional<Problem> stop_reason_;
  bool awaits_last_ = true;
  bool has_heard_ = false;  // any announcement, since the start
  bool has_refused_ = false;
  MonoTime restore_at_ = never;
  bool has_list_ = false;
  MonoTime trusts_list_at_{};  // once other receivers have had time to restore what it lacks
  MonoTime maintain_at_{};     // `never` while that is under way
  MonoTime sweep_at_{};
  std::uint64_t installed_count_ = 0;
};

}  // namespace canopy::files
