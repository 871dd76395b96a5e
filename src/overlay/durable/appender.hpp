// Appends this node's publishes to their logs, in order. Scribe bounds what waits here.
//
// An append carries what was waiting. A fast or distant publisher overlaps several, up to its
// LogWindow, so that neither the disk nor the link idles. Each of those names its predecessor,
// and the log refuses it out of turn. Only the oldest append is retried; if an overlapped one
// fails, it is sent again once it is the oldest, and so are all behind it (go-back-N).
// A publish with a condition travels alone, and its refusal affects no other.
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
  // If a publish fails, so do all that wait behind it. Does not call Scribe.
  void append(const wire::Publish& publish, wire::LogLabels labels, scribe::Events::Stored done);

 private:
  struct Waiting {
    wire::Publish publish;
    wire::LogLabels labels;
    scribe::Events::Stored done;

    // What the right to publish depends on.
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
    enum class State : std::uint8_t { unsent, sent, stored, failed };

    std::vector<Waiting> publishes;  // the same in every attempt, and with the same credentials
    std::size_t bytes = 0;
    State state = State::unsent;
    std::uint64_t attempt = 0;                 // answers to earlier ones are ignored
    bool overlapped = false;                   // in any attempt, which may therefore have stored it
    std::vector<scribe::StoredRun> runs = {};  // of all publishes; none spans two
    LogWindow::Start start = {};
  };
  struct LogLane {
    std::deque<Append> appends;
    std::deque<Waiting> waiting;
    std::size_t waiting_bytes = 0;
    LogWindow window{std::size_t{4} << 20};
    std::size_t appends_max = 1;  // in flight; more only after a success
    bool has_ids = false;         // of single messages, which can make the log's receipts large
    bool send_due = false;
    bool pause_runs = false;
    MonoTime sent_at;
    MonoTime counted_from;
    std::size_t counted_bytes = 0;
    MonoTime busy_until;
    MonoTime used;
  };

  void send(const Id& group, LogLane& lane);
  void send_after(Duration delay, const Id& group, LogLane& lane);
  bool may_overlap(const Id& group, LogLane& lane);
  static std::size_t append_bytes(const LogLane& lane);
  static bool is_busy(LogLane& lane, std::size_t bytes_sent);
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
  bool expiring_ = false;
};

}  // namespace canopy::durable
