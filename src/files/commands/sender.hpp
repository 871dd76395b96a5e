// Sends one transfer: announces it, hashes and streams its blocks, answers fetches, and ends when
// every receiver has completed or failed. README.md has the protocol.
#pragma once

#include "base/transfer_window.hpp"
#include "files/catalog_watch.hpp"
#include "files/commands/inheritance.hpp"
#include "files/commands/schedule.hpp"
#include "files/pacer.hpp"

namespace canopy::files {

// The problem of a receiver that was still at work when a sealed transfer's sender stopped.
inline constexpr std::string_view still_installing = "has not finished yet, and goes on by itself";

class Sender final : public Job {
 public:
  // The content stands for the options' paths.
  Sender(Env& env, Content content, SendFilesOptions options);

  void tick() override;
  // Tells the receivers first, for up to three seconds. A sealed transfer stands, unless all its
  // receivers have failed.
  void stop(const Problem& reason) override;
  // Has exactly one element.
  std::vector<FileTransfer> transfers() const override;

 private:
  enum class Phase : std::uint8_t {
    preparing,  // scans the files, reads the catalog and joins the companion groups
    gathering,  // has announced the transfer, and waits for receivers
    sending,
    closing,  // announces the result
  };

  void on_prepared(const Problem& problem);
  void open_companions();
  void create_companions();
  void note_attempt(const Problem& problem);
  void on_announcement(std::string_view payload);
  bool on_report(const Buffer& payload, const Respond& respond);
  bool on_fetch(const Buffer& payload, const Respond& respond);
  void announce();
  void count_receivers();
  void remove_group(const std::string& group);
  void set_stage(Offer::Stage stage);
  void wake();
  void advance();
  bool has_gathered() const;
  bool inherit();
  void reissue(Content content);
  void stream_some();
  void publish(const Parcel& outline, const Buffer& message);
  void confirm_source();
  void seal_if_due();
  void finish_if_settled();
  void close_if_due();

  Env& env_;
  Content content_;
  const SendFilesOptions options_;
  std::optional<Preparation> preparation_;
  std::optional<Inheritance> inheritance_;
  Offer offer_;
  std::optional<Offer> given_up_;  // the first offer, if there was anything to inherit
  std::size_t gathered_ = 0;       // its receivers
  std::vector<std::string> warnings_;
  bool knows_history_ = false;
  Catalog catalog_;
  std::shared_ptr<Manifest> manifest_;
  std::optional<Schedule> schedule_;
  std::optional<CatalogWatch> named_;
  std::optional<Attachment> reports_;
  std::optional<Attachment> repairs_;
  Phase phase_ = Phase::preparing;
  Problem result_;
  bool awake_ = false;
  bool sealing_ = false;
  bool is_confirmed_ = false;
  bool creates_groups_ = false;
  std::size_t unanswered_ = 0;            // announcements, creations and deletions
  std::optional<std::size_t> receivers_;  // that were running at the announcement
  MonoTime phase_ends_at_ = never;        // when the phase stops waiting for others
  std::uint64_t announced_ = 0;           // the number of the latest announcement
  std::uint64_t stored_ = 0;              // and of the latest one that has been acknowledged
  MonoTime listing_ends_at_{};            // A successful transfer waits for that until then.
  MonoTime catalog_due_at_ = never;
  MonoTime announce_at_ = never;
  MonoTime publish_after_{};
  MonoTime failing_since_ = never;  // of the calls that the transfer cannot start without
  std::uint64_t moved_bytes_ = 0;
  std::size_t packing_bytes_ = 0;  // of the blocks that the pool is reading for the stream
  std::size_t in_flight_ = 0;
  MonoTime measured_at_{};
  std::size_t acknowledged_bytes_ = 0;  // since then
  std::size_t earlier_bytes_ = 0;       // in the interval before
  std::size_t recent_bytes_ = 0;        // in an interval at the present rate
  Pacer pacer_;
  Pipeline packing_;
  TransferWindow window_{std::size_t{2} << 20, std::size_t{16} << 20};
  Lifetime lifetime_;
};

}  // namespace canopy::files
