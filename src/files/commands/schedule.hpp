// A sender's account of its receivers, and of what to stream next. No I/O and no clock.
//
// A round streams each block that one of its receivers has reported missing, once. Whoever lacks
// blocks afterwards fetches them, unless several lack so much that another round is cheaper.
#pragma once

#include "files/catalog.hpp"
#include "files/commands/pace_watch.hpp"
#include "files/parcels.hpp"

namespace canopy::files {

class Schedule {
 public:
  // The manifest must have its listing, and outlive this object.
  // Without `has_blocks`, only the manifest is streamed, and receivers fetch from each other.
  Schedule(const Manifest& manifest, bool has_blocks);

  // Returns nothing if there are too many receivers.
  std::optional<Guidance> on_report(const Report& report, MonoTime now);
  // The sender was cut off, so the receivers' silence is not their fault.
  void excuse_silence(MonoTime now);
  // Suspends slow receivers, and ends and starts rounds.
  void review(MonoTime now);

  // Returns the stream's next parcel, without the data of its blocks. The caller publishes it, and
  // passes it to on_published().
  std::optional<Parcel> next_parcel(ParcelRoom room);
  void on_published(const Parcel& parcel, bool succeeded, MonoTime now);

  std::uint64_t wanted_bytes() const noexcept { return wanted_bytes_; }
  // Counts the receivers that the first round need not wait for.
  std::size_t ready_receivers(MonoTime now) const;
  // Whether every receiver has reported that it is complete or has failed.
  bool have_all_ended() const;
  // Whether some receiver needs nothing more from the sender's files.
  bool has_served_one() const;
  // Whether some receiver has reported that it has every block.
  bool has_whole_copy() const;
  // One text for each receiver that has the files that were sent, but not the whole trees.
  std::vector<std::string> shortfalls() const;
  std::size_t hosts_not_current() const;
  std::vector<ReceiverStatus> receivers(MonoTime now) const;

 private:
  enum class Need : std::uint8_t { none, wanted, sent };
  struct Follower {
    Report report;
    bool in_round = false;
    std::uint64_t covered = 0;  // its needs are known below this block
    std::uint64_t sequence = 0;
    MonoTime heard_at{};
    MonoTime fetches_from{};
    MonoTime advanced_at{};
    MonoTime untroubled_at{};
  };

  void want(std::uint64_t block);
  void enter_round(Follower& follower, MonoTime now) const;
  void take_needs(Follower& follower);
  std::uint64_t streamable_bytes(const Report& report) const;
  bool lacks_data(const Follower& follower) const;
  bool is_drained(const Follower& follower, MonoTime now) const;
  void start_next_round(MonoTime now);
  Duration overload_delay() const;
  Duration report_interval() const;
  bool is_heard(const Follower& follower, MonoTime now) const;

  const Manifest& manifest_;
  const Listing& listing_;
  const bool has_blocks_;
  std::map<std::string, Follower> followers_;
  PaceWatch pace_;
  Duration usual_round_trip_{};  // of all receivers' reports
  std::uint32_t round_ = 0;
  bool in_round_ = true;
  std::vector<Need> needs_;
  std::uint64_t next_block_ = 0;  // none before it is wanted
  std::uint64_t next_page_ = 0;
  std::uint64_t wanted_bytes_ = 0;
  std::uint64_t streamed_bytes_ = 0;
  std::uint64_t sequence_ = 0;
  std::size_t publishing_ = 0;
  std::map<std::uint64_t, MonoTime> published_at_;  // of the latest parcels, by sequence
};

}  // namespace canopy::files
