// What a busy `canopy join` keeps telling its daemon. Each function limits its own rate, so it may
// be called at any time. Not thread-safe.
#pragma once

#include "canopy/daemon/client.hpp"

namespace canopy::tools {

class BusyReports {
 public:
  explicit BusyReports(Client& client) : client_(client) {}

  // A running command counts as progress, so that a long job does not look like a stopped reader.
  void report_working() {
    control::Progress progress;
    progress.set_bytes(1);
    send_if_due(progress, next_working_, std::chrono::milliseconds(40));
  }

  void ask_for_losses() {
    control::Progress progress;
    progress.set_wants_losses(true);
    send_if_due(progress, next_loss_query_, std::chrono::seconds(1));
  }

 private:
  using Clock = std::chrono::steady_clock;

  void send_if_due(const control::Progress& progress, Clock::time_point& due, Duration interval) {
    if (Clock::now() < due) return;
    due = Clock::now() + interval;
    client_.notify(control::request(&control::Request::mutable_progress, progress));
  }

  Client& client_;
  Clock::time_point next_working_;
  Clock::time_point next_loss_query_;
};

}  // namespace canopy::tools
