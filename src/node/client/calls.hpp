// A client's requests, other than publishes and subscriptions.
//
// A call waits while no daemon is connected, and while so many are in flight that the daemon would
// stop reading. Requests to members have their own line, because they may take long. For the node's
// thread.
#pragma once

#include <array>
#include <set>

#include "node/client/answers.hpp"
#include "node/client/connection/uplink.hpp"

namespace canopy::client {

class Calls {
 public:
  using Answers = std::vector<control::AnswerEnvelope>;

  struct Call {
    control::RequestEnvelope request;
    // Without an error, there is at least one answer.
    std::function<void(error_code, const Answers&)> done;
    // Asked before each sending. It returns false if the call was cancelled.
    std::function<bool()> is_wanted;
    // Otherwise it fails with `unreachable` if its connection ends.
    bool may_repeat = true;
  };

  // The daemon has timeouts of its own. `answer_time_max` applies if it hangs.
  Calls(Uplink& uplink, Duration answer_time_max)
      : uplink_(uplink), answer_time_max_(answer_time_max) {}

  // Returns a number for cancel(). Beyond 65,536 calls or 64 MiB, it fails with queue_full.
  std::uint64_t start(Call call);
  void cancel(std::uint64_t number) { finish(number, errc::cancelled); }

  void flush();
  void on_offline();
  void fail_all(error_code error);
  // Only those to members.
  void fail_requests(error_code error);
  bool is_settled() const noexcept { return entries_.empty(); }

 private:
  struct Entry : Call {
    MonoTime deadline = {};  // for sending it
    node::TimerQueue::Entry timer = node::TimerQueue::none;
    std::uint64_t id = 0;  // of the request in flight
    Answers answers = {};
    bool was_interrupted = false;
  };

  struct Load {
    std::set<std::uint64_t> waiting;
    std::size_t calls = 0;  // in flight
    std::size_t bytes = 0;
  };

  struct Line : Load {
    // A request waits here while its group has its share of the line.
    std::map<std::string, Load> groups;
  };

  Line& line_of(const Entry& entry);
  void wait(std::uint64_t number, Entry& entry);
  void expire_at(MonoTime time, std::uint64_t number, Entry& entry);
  void send(std::uint64_t number);
  void on_answer(std::uint64_t number, const control::AnswerEnvelope& answer, bool more);
  void take_out_of_flight(Entry& entry);
  void leave_group(std::uint64_t number, const Entry& entry);
  void interrupt(std::uint64_t number);
  void finish(std::uint64_t number, error_code error);

  Uplink& uplink_;
  const Duration answer_time_max_;
  std::map<std::uint64_t, Entry> entries_;
  std::array<Line, 3> lines_;  // other calls, requests to all, and requests to one
  std::uint64_t last_number_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace canopy::client
