// Feeds one subscription of a durable group with consecutive positions.
//
// A multicast is used only while the queue has room, and waits in EarlyRuns for its turn.
// Everything else is read from the log, so a slow subscriber costs little memory and never delays
// publishers. durable::ReadProgress decides when to read, and durable::ReadAhead keeps pages in
// flight. With JoinOptions::last, durable::TableProgress says when to read the log's table instead.
// On the overlay's thread.
#pragma once

#include <deque>

#include "overlay/durable/bridge_progress.hpp"
#include "overlay/durable/client.hpp"
#include "overlay/durable/read_ahead.hpp"
#include "overlay/durable/read_progress.hpp"
#include "overlay/durable/table_progress.hpp"
#include "overlay/peer/subscriptions/early_runs.hpp"
#include "overlay/peer/subscriptions/join_kind.hpp"
#include "overlay/peer/subscriptions/subject_rights.hpp"
#include "overlay/peer/subscriptions/subscription_state.hpp"

namespace canopy::node {

class LogReader : public std::enable_shared_from_this<LogReader> {
 public:
  static constexpr std::size_t queue_bytes_max = std::size_t{4} << 20;

  // Whether a subscription to this group, which the node has joined, has to read a log.
  static bool is_needed(durable::Client& client, const Id& group, peer::GroupJoin kind);

  // `ended` is called if the reader ends the subscription.
  LogReader(durable::Client& client, const interest::CreatedNames& names,
            const wire::GroupName& group, JoinOptions options,
            std::shared_ptr<detail::SubscriptionState> subscription, std::function<void()> ended);

  // Completes `join` once the starting position is known.
  void start(std::shared_ptr<Promise<Subscription>> join);
  // Instead of start(), for a live subscription: delivers what was stored under the group's own
  // name within `age`, and in any case from position `heard`. If the subscription
  // `has_route`, the messages that also took the routes are left out.
  void take_over(Duration age, std::uint64_t heard, bool has_route);
  void on_multicast(const wire::Multicast& multicast, Message run);
  // The subscriber's queue may have room again.
  void on_drained();
  // Multicasts were lost. That matters only if the log is deleted before they have been read.
  void on_lost() noexcept { lost_since_tick_ = true; }
  bool is_joining() const noexcept { return join_ != nullptr; }

  // Whether it leaves out the log's messages with this name.
  bool skips(std::string_view name) const;
  // The messages that are known to be in the log, and are not in the subscriber's queue yet.
  std::uint64_t unqueued() const;
  durable::BridgeProgress progress() const;
  // Reports the messages that the subscriber will never get, because the log has been deleted.
  // stop() does this too if its reason is no_such_group.
  void report_unread();
  void stop(boost::system::error_code reason);

 private:
  struct Run {
    Message message;
    std::uint32_t count = 0;
    bool skipped = false;  // The run only moves the position, and its messages are not delivered.
    std::string restricted_subject = {};  // The name of its messages, if SubjectRights must decide.
  };
  using Step = void (LogReader::*)(const durable::Answer&);

  void ask(durable::Call call, Step then);
  std::uint64_t now_ms() const;
  void seek();
  void on_time_found(const durable::Answer& answer);
  void open();
  void on_opened(const durable::Answer& answer);
  void keep_lease();
  std::uint64_t resume(const durable::Answer& answer, const StreamPosition& after);
  bool keep_for_later(const Run& run, std::size_t bytes);
  void deliver_early_runs();
  void drop_early_run();
  void read();
  bool is_same_life(const durable::Head& head);
  void on_page(const durable::Answer& answer);
  bool add_page(const durable::Answer& answer);
  bool add_chunk(const std::string& bytes, std::uint64_t& end);
  void add_named(Message first, const durable::Chunk& chunk);
  bool choose_table(const durable::Answer& opened);
  void open_table(const durable::Head& head, const std::optional<StreamPosition>& after);
  void scan_table(SyncState reason);
  bool read_table();
  void on_values(const durable::Answer& answer);
  bool add_values(const durable::Answer& answer);
  void announce_if_current();
  void watch_log();
  void on_log_answered(const durable::Head& head);
  bool is_in_scan() const { return table_ && table_->is_in_scan(); }
  bool is_incomplete() const { return table_ && table_->is_incomplete(); }
  void deliver_page();
  bool check_subject(Run& run);
  bool deliver(Run& run);
  void set_end(const durable::Head& head);
  bool awaits_end() const;
  void seek_end();
  void on_end_found(const durable::Answer& answer);
  bool at_end() const;
  void later(Duration delay, void (LogReader::*step)());
  void tick();
  void fail(boost::system::error_code error);

  durable::Client& client_;
  const wire::GroupName name_;
  const Id group_;
  JoinOptions options_;
  const wire::ProofRef proof_;
  SubjectRights subject_rights_;
  const std::shared_ptr<detail::SubscriptionState> subscription_;
  const std::function<void()> ended_;

  // --- Opening ---
  std::shared_ptr<Promise<Subscription>> join_;  // until it has completed
  std::optional<std::uint64_t> taken_over_at_;   // the position given to take_over()
  bool has_route_ = false;                       // as given to take_over()
  bool from_future_ = false;                     // JoinOptions::from is a time that has not come.
  bool multicast_while_opening_ = false;  // A multicast was ignored, so the log must be polled.
  std::uint64_t marked_last_ = 0;         // the position that JoinOptions::last asks for
  std::uint64_t first_at_open_ = 0;       // the log's oldest position at the start
  std::uint64_t reader_ = 0;              // identifies it as its consumer's reader
  MonoTime awaits_lease_until_ = {};

  // --- Reading ---
  std::unique_ptr<durable::ReadProgress> progress_;  // null until the log is open
  std::shared_ptr<durable::ReadAhead> ahead_;        // null until the log is open
  bool reading_ = false;                             // A READ, or a SEEK for the end, is under way.
  bool skipped_ = false;         // The subscriber has not been told of the latest positions.
  std::uint64_t last_time_ = 0;  // The time of the last chunk helps the gateway to find the next.
  std::uint64_t access_version_ = 0;  // as of the latest tick
  int access_checks_left_ = 0;        // So many ticks still poll the log after a change of access.

  // --- The table ---
  bool wants_table_ = false;                     // if the log has one
  std::optional<durable::TableProgress> table_;  // set once such a log is open

  // --- Sync events ---
  enum class Contact : std::uint8_t { answered, asking, unreachable };
  Contact contact_ = Contact::answered;
  std::uint64_t asked_at_tick_ = 0;             // of the oldest call that has not succeeded
  std::optional<std::uint64_t> catches_up_at_;  // `caught_up` is due after this position.

  // --- Multicasts ---
  EarlyRuns early_;
  bool kept_any_ = false;         // A multicast has been added to `early_` since the last tick.
  bool lost_since_tick_ = false;  // see on_lost()
  std::uint64_t ticks_ = 0;
  // How many ticks have waited for late multicasts instead of fetching, since one was last used.
  int patient_ticks_ = 0;
  std::uint64_t last_heard_ = 0;  // the highest position in a multicast

  std::deque<Run> page_;  // what has been read from the log, and waits for room in the queue

  // --- Ending ---
  std::optional<std::uint64_t> end_;  // the last position to deliver
  // This is set while the position of a time in JoinOptions::until is unknown.
  struct EndSearch {
    std::uint64_t time_ms = 0;
    std::uint64_t asked_at_ms = 0;
    // What arrives before this time, by this peer's clock, lies before the end.
    std::uint64_t safe_until_ms = 0;
    bool is_due = true;  // The log is asked at most once in each tick.
  };
  std::optional<EndSearch> end_search_;
};

}  // namespace canopy::node
