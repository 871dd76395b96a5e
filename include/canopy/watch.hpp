// The last message of each name in a durable group with Retention::keep_last, as a map that stays
// current. Node::async_watch makes one; see docs/configuration.md.
//
// A Watch is a handle: it does not keep its Node alive, may be used from any thread, and destroying
// it ends its subscription. It holds all names and payloads in memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include <boost/system/error_code.hpp>

namespace canopy {

namespace detail {
class WatchState;
}

struct WatchedValue {
  std::string data;
  std::uint64_t position = 0;  // for PublishOptions::if_position

  friend bool operator==(const WatchedValue&, const WatchedValue&) = default;
};

struct WatchOptions {
  std::string filter = ">";  // a pattern that the names must match
  std::string token = {};    // where the group's access list asks for one
  // Is called for each change after the Watch has first become current, when get() already shows
  // it. A removed name has no value. It runs on the node's executor, one call at a time, and must
  // neither block nor throw. A call may still be running when the Watch has been destroyed.
  std::function<void(const std::string& name, const std::optional<WatchedValue>& value)> on_change =
      {};
};

class Watch {
 public:
  Watch() noexcept = default;  // is empty, and never current
  explicit Watch(std::shared_ptr<detail::WatchState> state) noexcept;
  Watch(Watch&&) noexcept = default;
  Watch& operator=(Watch&& other) noexcept;
  ~Watch();

  std::optional<WatchedValue> get(const std::string& name) const;
  std::size_t size() const;
  // A copy of all values at one moment.
  std::map<std::string, WatchedValue> snapshot() const;

  // False while the daemon or the log is out of reach, until the Watch has caught up again. It
  // keeps its values meanwhile.
  bool is_current() const;
  // Why it will never be current again, as after the deletion of the group. Otherwise no error.
  boost::system::error_code error() const;

 private:
  std::shared_ptr<detail::WatchState> state_;
};

}  // namespace canopy
