// Lets a running subscription, consumer or series of publishes outlast the rotation of its group
// token. No I/O and no clock.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <string>

#include "base/time.hpp"

namespace canopy::client {

// Returns the token that its file has now, or nothing if that cannot be read.
using TokenSource = std::function<std::optional<std::string>()>;

class TokenRenewal {
 public:
  // The file may be replaced this long after the access list has changed.
  static constexpr Duration wait_max = std::chrono::seconds(3);

  // With an empty source, no refusal is repeated.
  explicit TokenRenewal(TokenSource source)
      : source_(std::move(source)), last_read_(source_ ? source_() : std::nullopt) {}

  // Returns the source's token once after each change. There must be a source.
  std::optional<std::string> take_replacement() {
    std::optional<std::string> present = source_();
    if (!present || present == last_read_) return std::nullopt;
    last_read_ = present;
    return present;
  }

  void on_accepted() noexcept { retries_until_ = never; }
  // Call it after a refusal. Returns the token with which to try again, or nothing to give up.
  std::optional<std::string> on_refused(const std::string& token, MonoTime now) {
    retries_until_ = std::min(retries_until_, now + wait_max);
    if (!source_ || retries_until_ == MonoTime::min()) return std::nullopt;
    std::string present = source_().value_or(token);
    if (present == token && now >= retries_until_) return std::nullopt;
    return present;
  }

 private:
  TokenSource source_;
  std::optional<std::string> last_read_;
  MonoTime retries_until_ = MonoTime::min();  // A token that was never accepted is simply wrong.
};

}  // namespace canopy::client
