// Follows a group's catalog, and runs a Download for the newest version of each set of names.
// Downloads proceed side by side but install one at a time, and a newer one always wins.
#pragma once

#include "overlay/files/catalog.hpp"
#include "overlay/files/download.hpp"

namespace canopy::files {

class Receiver final : public Job {
 public:
  // The destination stands for the options' directory. Throws FileError.
  Receiver(Env& env, std::shared_ptr<Destination> destination, ReceiveFilesOptions options);

  void tick() override;
  void stop(const Problem& reason) override;
  std::vector<FileTransfer> transfers() const override;
  bool joined() const { return named_ && named_->joined(); }
  std::uint64_t installed_count() const noexcept { return installed_count_; }
  // With its names.
  std::optional<FileTransfer> find_installed(const std::string& id) const;

 private:
  void plan_restoration(const Announcement& heard);
  void warn_of_gap(const Announcement& heard, std::uint64_t known_order) const;
  void on_announcement(std::string_view payload);
  void on_installed(const Download& installed);
  void start_downloads();
  void review();
  Names newer_names(const Offer& offer) const;
  bool is_replaced(const Offer& offer) const;
  std::string inventory();

  Env& env_;
  const std::shared_ptr<Destination> destination_;
  const ReceiveFilesOptions options_;
  Lifetime lifetime_;
  const Download::Context context_;
  Catalog catalog_;
  std::map<std::string, Download> downloads_;  // by transfer id
  std::optional<Attachment> named_;
  std::optional<Attachment> status_;
  bool awaits_last_ = true;
  MonoTime restore_at_ = never;
  std::uint64_t installed_count_ = 0;
};

}  // namespace canopy::files
