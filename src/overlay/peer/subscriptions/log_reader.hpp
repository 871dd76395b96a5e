// Feeds one subscription of a durable group with consecutive positions.
//
// A multicast is used only while the queue has room, and waits in EarlyRuns for its turn.
// Everything else is read from the log, so a slow subscriber costs little memory and never delays
// publishers. durable::ReadProgress decides when to read, and durable::ReadAhead keeps pages in
// flight. On the overlay's thread.
#pragma once

#include <deque>

#include "overlay/durable/bridge_progress.hpp"
#include "overlay/durable/client.hpp"
#include "overlay/durable/read_ahead.hpp"
#include "overlay/durable/read_progress.hpp"
#include "overlay/peer/subscriptions/early_runs.hpp"
#include "overlay/peer/subscriptions/join_kind.hpp"
#include "overlay/peer/subscriptions/subscription_state.hpp"

namespace canopy::node {

class LogReader : public std::enable_shared_from_this<LogReader> {
 public:
  static constexpr std::size_t queue_bytes_max = std::size_t{4} << 20;

  // Whether a subscription to this group, which the node has joined, has to read a log.
  static bool is_needed(durable::Client& client, const Id& group, peer::GroupJoin kind);

  // `ended` is called if the reader ends the subscription.
  LogReader(durable::Client& client, const wire::GroupName& group, JoinOptions options,
            std::shared_ptr<detail::SubscriptionState> subscription, std::function<void()> ended);

  // Completes `join` once the starting position is known.
  void start(std::shared_ptr<Promise<Subscription>> join);
  // Instead of start(), for a live subscription: delivers what was stored under the group's own
  // name within `age`, and in any case from position `heard`.
  void take_over(Duration age, std::uint64_t heard);
  void on_multicast(const wire::Multicast& multicast, Message run);
  void on_drained();
  // Multicasts were lost. That matters only if the log is deleted before they have been read.
  void on_lost() noexcept { lost_since_tick_ = true; }
  bool is_joining() const noexcept { return join_ != nullptr; }
  durable::BridgeProgress progress() const;
  // The log has been deleted. stop() does this too.
  void report_unread();
  void stop(boost::system::error_code reason);

 private:
  struct Run {
    Message message;
    std::uint32_t count = 0;
    bool skipped = false;  // by JoinOptions::filter
  };
  using Step = void (LogReader::*)(const durable::Answer&);

  void ask(durable::Call call, Step then);
  std::uint64_t now_ms() const;
  void seek();
  void on_time_found(const durable::Answer& answer);
  void open();
  void on_opened(const durable::Answer& answer);
  std::uint64_t resume(const durable::Answer& answer, const StreamPosition& after);
  bool keep_for_later(const Run& run, std::size_t bytes);
  void deliver_early_runs();
  void drop_early_run();
  void read();
  void on_page(const durable::Answer& answer);
  bool add_page(const durable::Answer& answer);
  bool add_chunk(const std::string& bytes, std::uint64_t& end);
  void add_named(Message first, const durable::Chunk& chunk);
  bool skips(std::string_view name) const;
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
  const std::shared_ptr<detail::SubscriptionState> subscription_;
  const std::function<void()> ended_;
  std::shared_ptr<Promise<Subscription>> join_;
  std::unique_ptr<durable::ReadProgress> progress_;  // null until the log is open
  std::shared_ptr<durable::ReadAhead> ahead_;        // likewise
  std::uint64_t marked_last_ = 0;                    // the position that JoinOptions::last asks for
  std::optional<std::uint64_t> end_;                 // the last position to deliver
  std::uint64_t first_at_open_ = 0;                  // the log's oldest position at the start
  // Set while the position of a time in JoinOptions::until is unknown.
  struct EndSearch {
    std::uint64_t time_ms = 0;
    std::uint64_t asked_at_ms = 0;
    std::uint64_t safe_until_ms =
        0;  // by this peer's clock; what arrives earlier is before the end
    bool is_due = true;
  };
  std::optional<EndSearch> end_search_;
  std::optional<std::uint64_t> taken_over_at_;
  EarlyRuns early_;
  bool kept_any_ = false;  // since the last tick
  std::uint64_t ticks_ = 0;
  int patient_ticks_ = 0;  // that have been skipped since a multicast was last used
  std::deque<Run> page_;
  std::uint64_t last_time_ = 0;  // of the last chunk read; it helps the gateway to find the next
  bool from_future_ = false;
  bool multicast_while_opening_ = false;
  std::uint64_t access_version_ = 0;
  int access_checks_left_ = 0;
  bool skipped_ = false;  // the subscriber has not been told of the latest positions
  bool lost_since_tick_ = false;
  std::uint64_t last_heard_ = 0;  // the highest position in a multicast
  bool reading_ = false;
};

}  // namespace canopy::node
