// The servers that a URL lists, and which of them a gateway uses. Thread-safe.
//
// libpq's own search stops at the first server that refuses, and takes any that accepts writes,
// even a deposed primary. This one asks all of them at once and prefers the highest timeline.
// While the server with the highest timeline is away, a lower one is taken only after a delay,
// because it is more likely a deposed primary than a replacement.
#pragma once

#include <future>
#include <list>
#include <mutex>
#include <optional>

#include "storage/postgres/connection.hpp"

namespace canopy::postgres {

class Servers {
 public:
  // Opens a session on one server. Returns null if that is read-only.
  using Open = std::function<std::unique_ptr<Connection>(const Settings& server)>;
  // Throws Error if a writable server is not fit for use.
  using Accept = std::function<void(Connection& connection)>;
  // Attempts that outlast a search. Destroying them waits for their end.
  using Attempts = std::list<std::future<void>>;

  struct Choice {
    Settings settings;
    std::uint64_t timeline = 0;  // 0 if unknown
    std::uint64_t number = 0;    // counts the choices
  };

  explicit Servers(const std::string& url);

  // Chooses the first writable server that is accepted, and returns the session on it. Throws
  // SetupError only if it cannot be that the primary is merely late.
  std::unique_ptr<Connection> choose(const Open& open, const Accept& accept, Attempts& attempts);
  Choice chosen() const;
  std::uint64_t choices() const;
  // An earlier choice that had a higher timeline than the current one, if there is any.
  std::optional<Choice> newer_server() const;
  // Whether the server is writable and still has that timeline.
  static bool is_back(const Choice& server, const Open& open);

  // Whether a pooler has been seen to share the server's sessions among connections.
  bool shares_sessions() const { return shares_sessions_; }
  void set_shares_sessions(bool shares) { shares_sessions_ = shares; }

 private:
  bool waits_for_newer(const Settings& server, std::uint64_t timeline);

  std::vector<Settings> listed_;
  std::atomic<bool> shares_sessions_ = false;
  mutable std::mutex mutex_;
  Choice chosen_;
  Choice newest_;
  MonoTime waiting_since_ = never;
};

}  // namespace canopy::postgres
