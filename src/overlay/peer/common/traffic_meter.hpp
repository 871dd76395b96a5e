// Counts what this peer publishes under each name, and notes its slow subscribers, for one survey
// of the cluster's traffic. It has no clock and does no I/O. Not thread-safe.
//
// Its memory is bounded. When it has too many names, the less busy half is dropped, so a name is
// undercounted by at most one 8,192nd of all messages.
#pragma once

#include <functional>
#include <map>
#include <tuple>

#include <boost/unordered/unordered_flat_map.hpp>

#include "base/time.hpp"
#include "overlay/wire/batch.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::peer {

// The later states are the worse ones.
enum class SlowState : std::uint8_t {
  behind,    // See is_far_behind().
  limiting,  // Publishers wait for the subscriber.
  lagging,   // Publishers have stopped waiting for it.
  losing     // It has lost messages, or may have.
};

class TrafficMeter {
 public:
  static constexpr std::size_t names_max = 16'384;
  static constexpr std::size_t slow_max = 1024;
  static constexpr std::string_view all_inboxes = "_INBOX.>";  // All inboxes count under this name.

  struct Count {
    std::uint64_t messages = 0;
    std::uint64_t bytes = 0;
    wire::GroupName name;  // last, so that counting touches one cache line
  };
  struct Slow {
    SlowState state = SlowState::behind;
    std::uint64_t lost = 0;
  };
  // The name and the creator of the group, and the name of the subscription.
  using Subscriber = std::tuple<std::string, std::string, std::string>;
  struct Window {
    boost::unordered_flat_map<std::uint64_t, Count> names;  // by a hash of name and creator
    std::map<Subscriber, Slow> slow;
    std::uint64_t messages = 0;
    std::uint64_t bytes = 0;
    Duration length = {};  // 0 while it is still open

    bool is_open() const noexcept { return length == Duration::zero(); }
    // Null if nothing was counted under this name.
    const Count* find(std::string_view creator, std::string_view name) const;
    // Converts a count to one per second. The window must have ended.
    float rate(double count) const {
      return static_cast<float>(count / std::chrono::duration<double>(length).count());
    }
    // A priority sample (Duffield, Lund and Thorup, 2007) of the names that `admits` accepts. Each
    // comes with an unbiased estimate, so the samples of many peers add up, also for a name that is
    // busy only in their sum.
    std::vector<std::pair<const Count*, double>> sample(
        std::size_t size, std::uint64_t salt,
        const std::function<bool(const wire::GroupName&)>& admits) const;
  };

  explicit TrafficMeter(MonoTime now) : started_(now) {}

  // With an empty name, the batch is a named one.
  void count(const wire::GroupName& name, const wire::Batch& batch);
  void note_slow(Subscriber subscriber, SlowState state, std::uint64_t lost);
  // Nothing is counted afterwards.
  void end_window(MonoTime now);
  const Window& window() const noexcept { return current_; }

 private:
  void count_named(const wire::Batch& batch, const std::string& creator, std::uint64_t seed);
  Count& find_or_add(std::string_view name, const std::string& creator, std::uint64_t seed);
  void drop_quiet_names();

  MonoTime started_;
  Window current_;
};

// The meters by survey. Each survey has its own, because their windows differ.
using TrafficMeters = std::map<std::uint64_t, TrafficMeter>;

}  // namespace canopy::peer
