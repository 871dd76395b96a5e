// Tells owners that this peer may have published messages which their subscribers should have got,
// because it lacked their entries. A report waits until the owner is heard from, because the owner
// was usually out of reach. Without a receipt it is repeated twice. No I/O. Not thread-safe.
#pragma once

#include <deque>
#include <set>

#include "overlay/interest/published_names.hpp"
#include "overlay/interest/rounds.hpp"
#include "overlay/interest/table.hpp"

namespace canopy::interest {

class MissedEntries {
 public:
  // `send` must also reach this peer itself.
  MissedEntries(const Host& host, const Table& table, Rounds& rounds, SendFrame send)
      : host_(host), table_(table), rounds_(rounds), send_(std::move(send)) {}

  PublishedNames& published() noexcept { return published_; }
  // A message has not reached this filter's subscriber, or the members that a group had then.
  void skipped(const Entry& entry) { reports_[entry.owner].filters.insert(entry.id); }
  void skipped_members(std::uint64_t name_hash, MonoTime published_at);
  // The same for a queue member, which may be moving to another peer. Its next entry is told too.
  void skipped_worker(const Entry& member);
  // No root has numbered a message to this group, so subscribers that resume must be told as well.
  void skipped_root(std::uint64_t name_hash) { note_late_group(name_hash, MonoTime::min()); }
  // Checks the entries that came late. `heard` says that the update came from the owner itself,
  // which is then sent its reports.
  void on_news(const Table::News& news, bool heard);
  // Reports to the owners that a digest has just called alive.
  void on_digest();
  // The table's group has reported a loss. It may have had two roots, one of which confirmed a
  // change that the other's peers did not have.
  void on_table_lost();
  void on_receipt(PeerRef owner, std::uint64_t number) { reports_[owner].frames.erase(number); }
  // Sends the reports without waiting for their owners.
  void depart();
  // Whether a subscriber that resumes this group must be told of a possible loss.
  bool may_have_skipped(std::uint64_t name_hash) const;

 private:
  struct PendingFrame {
    pb::Frame frame;
    unsigned sends = 0;
    MonoTime due = {};
  };
  struct Report {
    std::set<std::uint64_t> filters;
    std::set<std::uint64_t> bypassed_roots;
    // Each name is reported only if the owner had joined its group by that time.
    std::map<std::uint64_t, MonoTime> names;
    std::map<std::uint64_t, PendingFrame> frames;  // The key is the number that a receipt repeats.
  };

  // An entry that came as a change after this peer had published a similar name. That is a loss
  // only if the owner had stopped waiting, which this peer learns later.
  struct Recent {
    std::uint64_t version = 0;
    bool is_filter = false;
    std::uint64_t id = 0;  // This is the id of the filter, or the hash of the name.
    MonoTime published_at;
    MonoTime arrived_at;
    bool asked = false;      // The owner has been sent a Doubt about it.
    bool suspected = false;  // The owner has been sent a Suspicion about it.
  };

  PublishedNames::Time skipped_at(std::uint64_t name_hash) const {
    return published_.skipped(name_hash, table_.may_be_inbox(name_hash));
  }
  void tell_successors(const Filter& filter);
  void remember(const Table::News& news);
  void note_late_group(std::uint64_t name_hash, MonoTime since);
  void note_late_filter(const Filter& filter);
  void review_filters(const Table::News& news);
  pb::Missed& next_entry(PeerRef owner);
  void prune_reports();
  void send_report(PeerRef owner);
  void question(const Table::News& news);
  void ask_owner(PeerRef owner, Recent& entry);
  template <class Predicate>
  void report_recent(PeerRef owner, const Predicate& was_late);

  const Host& host_;
  const Table& table_;
  Rounds& rounds_;
  const SendFrame send_;
  // Until when may_have_skipped() holds for a name or a filter. The key is the low bits of the
  // hash, which bounds the size.
  std::map<std::uint16_t, MonoTime> skipped_until_;
  std::map<PeerRef, Report> reports_;
  std::uint64_t entries_ = 0;  // This counts the items of all reports, and numbers their frames.
  std::map<PeerRef, std::vector<Recent>> recent_;
  std::size_t recent_count_ = 0;  // The last sweep's count, plus the entries offered since.
  MonoTime swept_at_ = {};
  MonoTime pruned_at_ = {};
  PublishedNames published_;
};

}  // namespace canopy::interest
