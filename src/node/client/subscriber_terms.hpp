// What a subscriber can ask of its client beyond JoinOptions, if it runs on the client's own
// thread. The `canopy` command does. The functions are called on that thread, and may be empty.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include <canopy/message.hpp>

#include "base/time.hpp"
#include "node/client/token_renewal.hpp"
#include "overlay/wire/control_messages.hpp"

namespace canopy::client {

// What has become of the jobs that a subscriber has not done. The subscriber may reset the counts.
struct JobReport {
  bool has_had_jobs = false;
  std::uint64_t passed_on = 0;
  std::uint64_t lost = 0;  // no other member has taken them
};

struct SubscriberTerms {
  // The bytes of messages, and of unconfirmed jobs, that the daemon sends ahead. With 0, they
  // follow from the bounds in JoinOptions.
  std::uint32_t window = 0;
  std::uint32_t work_window = 0;
  // Asked before each Join. It returns nothing while the subscriber wants no more messages.
  std::function<std::optional<control::SharedLimits>()> limits = {};
  // If it is set, jobs are confirmed in order (FeedQueue::Confirmation), and the outcome of each
  // hand-back is awaited and counted here instead of in the log.
  std::shared_ptr<JobReport> jobs = {};
  // How long a stopping daemon may have to wait for the running job.
  Duration recall_delay_max = {};
  // Whether the running job is about to be aborted, so that another member should get it.
  std::function<bool()> is_aborting = {};
  TokenSource token = {};

  // Is offered each Lost and Gap as it arrives. If it returns true, the event is not queued.
  std::function<bool(const Event&)> takes_loss = {};
  std::function<void(GroupMode)> rejoined = {};
  // The Join has failed or ended with this error, and will be repeated.
  std::function<void(boost::system::error_code)> retrying = {};
  // No daemon serves the subscription any more. Its queue may still hold events.
  std::function<void()> ended = {};
};

}  // namespace canopy::client
