// Appends this node's publishes to their logs, in order. Scribe bounds what waits here.
//
// An append carries what was waiting. A fast or distant publisher overlaps several, up to its
// LogWindow, so that neither the disk nor the link idles. Each of those names its predecessor,
// and the log refuses it out of turn. Only the oldest append is retried; if an overlapped one
// fails, it is sent again once it is the oldest, and so are all behind it (go-back-N).
// A publish with a condition travels alone, and its refusal affects no other. Not thread-safe.
#pragma once

#include <deque>
#include <map>

#include "overlay/durable/log_caller.hpp"
#include "overlay/durable/log_window.hpp"
#include "overlay/scribe/common/events.hpp"

namespace canopy::durable {

class Appender {
 public:
  explicit Appender(LogCaller& caller) : caller_(caller) {}

  // Whether the group has been appended to recently.
  bool knows(const Id& group) const { return lanes_.contains(group); }
  // If a publish fails, so do all that wait behind it. This function does not call Scribe.
  void append(const wire::Publish& publish, wire::LogLabels labels, scribe::Events::Stored done);

 private:
  struct Waiting {
    wire::Publish publish;
    wire::LogLabels labels;
    scribe::Events::Stored done;

    // The right to publish depends on the proof, and on whether the log captures the messages.
    std::pair<wire::ProofRef, bool> credentials() const {
      return {publish.proof, labels.names.empty()};
    }
    bool may_accompany(const Waiting& other) const {
      return credentials() == other.credentials() && labels.condition.empty() &&
             other.labels.condition.empty();
    }
    std::size_t bytes() const {
      return publish.body.size() + labels.ids.size() + labels.names.size();
    }
  };
  struct Append {
    enum class State : std::uint8_t {
      unsent,  // It has no current attempt, and is sent when the window allows.
      sent,    // The current attempt has no answer yet.
      stored,  // The log has it. It completes when all earlier appends have.
      failed,  // An overlapped attempt has failed. Nothing behind it is sent until it is the
               // oldest.
    };

    // They are the same in every attempt, and all have the same credentials.
    std::vector<Waiting> publishes;
    std::size_t bytes = 0;
    State state = State::unsent;
    std::uint64_t attempt = 0;  // Answers to earlier attempts are ignored.
    bool overlapped = false;    // Some attempt was overlapped, and may have stored it unnoticed.
    // The positions of the stored messages, in order. No run spans two publishes.
    std::vector<scribe::StoredRun> runs = {};
    LogWindow::Start start = {};
  };
  // The appends to one log.
  struct LogLane {
    std::deque<Append> appends;   // The oldest is first.
    std::deque<Waiting> waiting;  // These publishes are not part of an append yet.
    std::size_t waiting_bytes = 0;
    LogWindow window{std::size_t{4} << 20};
    std::size_t appends_max = 1;  // More than one may be in flight only after a success.
    // Single messages have had publish ids, which can make the log's receipts large.
    bool has_ids = false;
    bool send_due = false;    // A task is about to call send().
    bool pause_runs = false;  // A timer will call send() at the end of a pause.
    MonoTime sent_at;         // When the latest attempt left.
    // These three decide whether the lane is busy (note_sent()).
    MonoTime counted_from;
    std::size_t counted_bytes = 0;
    MonoTime busy_until;
    MonoTime used_at;  // When the latest publish was added.
  };

  void send(const Id& group, LogLane& lane);
  void send_after(Duration delay, const Id& group, LogLane& lane);
  bool try_overlap(const Id& group, LogLane& lane);
  static std::size_t append_bytes(const LogLane& lane);
  static void note_sent(LogLane& lane, std::size_t bytes);
  static Append take_waiting(LogLane& lane);
  void transmit(const Id& group, LogLane& lane, std::size_t index);
  void answered(const Id& group, std::uint64_t attempt, bool overlapped, const Answer& answer);
  static void note_positions(Append& append, const Answer& answer);
  void finish_stored(const Id& group, LogLane& lane);
  void fail(const Id& group, LogLane& lane, boost::system::error_code error);
  void refuse_condition(const Id& group, LogLane& lane, const Answer& answer);
  void expire_later();

  LogCaller& caller_;
  std::map<Id, LogLane> lanes_;
  std::uint64_t attempts_ = 0;
  bool expiring_ = false;  // The timer that removes idle lanes is running.
};

}  // namespace canopy::durable
