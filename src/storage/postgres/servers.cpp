#include "storage/postgres/servers.hpp"

#include <algorithm>
#include <array>
#include <condition_variable>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <netdb.h>

#include "io/clock.hpp"

namespace canopy::postgres {

namespace {

// How long slower servers are awaited once a writable one has answered. The short time applies if
// its timeline is not below that of the last choice.
constexpr Duration straggler_wait = std::chrono::milliseconds(300);
constexpr Duration straggler_wait_max = std::chrono::seconds(3);
// For each statement of a server's examination, while further candidates wait.
constexpr std::chrono::seconds examination_time_max{3};
// Longer than an ordinary restart of the primary.
constexpr std::chrono::seconds newer_server_wait{20};

struct Candidate {
  Settings settings;
  std::uint64_t timeline = 0;
  std::unique_ptr<Connection> connection;
};

// Why servers were not chosen.
class Refusals {
 public:
  void add(const Error& error) {
    (dynamic_cast<const SetupError*>(&error) != nullptr ? wrong_ : away_).insert(error.what());
  }
  void add_standby(Settings server) {
    standbys_.insert(fmt::format("the server at \"{}\", port {} is read-only",
                                 server["host"].empty() ? server["hostaddr"] : server["host"],
                                 server["port"].empty() ? "5432" : server["port"]));
  }

  // If a standby accepts the settings while some server is away, that may be the primary.
  [[noreturn]] void raise() const {
    std::vector<std::string> all;
    for (const auto* kind : {&wrong_, &away_, &standbys_})
      all.insert(all.end(), kind->begin(), kind->end());
    const std::string message = fmt::format("{}", fmt::join(all, "; "));
    if (!wrong_.empty() && (away_.empty() || standbys_.empty())) throw SetupError(message);
    throw NotConnected(message);
  }

 private:
  std::set<std::string> wrong_;
  std::set<std::string> away_;
  std::set<std::string> standbys_;
};

// What the threads of one search have found.
struct Survey {
  std::mutex mutex;
  std::condition_variable changed;
  std::size_t pending = 0;
  std::vector<Candidate> candidates;
  Refusals refusals;
};

// One name may stand for several servers.
std::vector<Settings> split_addresses(Settings server) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const std::string host = server["host"];
  if (!server["hostaddr"].empty() || host.empty() || host[0] == '/' || host[0] == '@' ||
      ::getaddrinfo(host.c_str(), nullptr, &hints, &found) != 0)
    return {server};
  std::set<std::string> addresses;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    if (::getnameinfo(one->ai_addr, one->ai_addrlen, text.data(), text.size(), nullptr, 0,
                      NI_NUMERICHOST) == 0)
      addresses.insert(text.data());
  }
  ::freeaddrinfo(found);
  if (addresses.size() < 2) return {server};
  std::vector<Settings> servers;
  for (const std::string& address : addresses) servers.emplace_back(server)["hostaddr"] = address;
  return servers;
}

// Services that replicate the storage instead may lack these functions.
std::uint64_t timeline_of(Connection& connection) {
  const Rows rows = connection.run_script(R"(
    DO $$ BEGIN
      PERFORM set_config('canopy.timeline', left(pg_walfile_name(pg_current_wal_lsn()), 8), false);
    EXCEPTION WHEN OTHERS THEN END $$;
    SELECT current_setting('canopy.timeline', true))");
  return std::strtoull(rows.text(0, 0).c_str(), nullptr, 16);
}

void visit_host(const Settings& host, bool has_rivals, const Servers::Open& open, Survey& survey) {
  const std::vector<Settings> servers = split_addresses(host);
  for (const Settings& server : servers) {
    try {
      Candidate candidate{server, 0, open(server)};
      if (candidate.connection && (has_rivals || servers.size() > 1))
        candidate.timeline = timeline_of(*candidate.connection);
      const std::lock_guard lock(survey.mutex);
      if (candidate.connection)
        survey.candidates.push_back(std::move(candidate));
      else
        survey.refusals.add_standby(server);
      survey.changed.notify_one();
    } catch (const Error& error) {
      const std::lock_guard lock(survey.mutex);
      survey.refusals.add(error);
    }
  }
  const std::lock_guard lock(survey.mutex);
  --survey.pending;
  survey.changed.notify_one();
}

void wait_for_candidates(Survey& survey, std::unique_lock<std::mutex>& lock,
                         std::uint64_t last_timeline) {
  const auto is_complete = [&] { return survey.pending == 0; };
  const auto is_current = [&](const Candidate& candidate) {
    return last_timeline != 0 && candidate.timeline >= last_timeline;
  };
  survey.changed.wait(lock, [&] { return is_complete() || !survey.candidates.empty(); });
  survey.changed.wait_for(lock, straggler_wait_max, [&] {
    return is_complete() || std::ranges::any_of(survey.candidates, is_current);
  });
  survey.changed.wait_for(lock, straggler_wait, is_complete);
}

}  // namespace

Servers::Servers(const std::string& url) {
  Settings settings = with_default_hosts(parse_url(url));
  settings.insert({{"connect_timeout", "2"},
                   {"tcp_user_timeout", "3000"},
                   {"keepalives_idle", "1"},
                   {"keepalives_interval", "1"}});
  settings["target_session_attrs"] = "any";
  listed_ = split_hosts(settings);
}

std::unique_ptr<Connection> Servers::choose(const Open& open, const Accept& accept,
                                            Attempts& attempts) {
  attempts.remove_if([](const auto& attempt) {
    return attempt.wait_for(Duration()) == std::future_status::ready;
  });
  const auto survey = std::make_shared<Survey>();
  survey->pending = listed_.size();
  for (const Settings& host : listed_)
    attempts.push_back(std::async(std::launch::async, [host, open, has_rivals = listed_.size() > 1,
                                                       shared = survey]() mutable {
      // The last thread to end closes the connections that were not taken.
      visit_host(host, has_rivals, open, *std::exchange(shared, nullptr));
    }));

  std::unique_lock lock(survey->mutex);
  wait_for_candidates(*survey, lock, chosen().timeline);
  while (!survey->candidates.empty()) {
    const auto best = std::ranges::max_element(survey->candidates, {}, &Candidate::timeline);
    Candidate candidate = std::move(*best);
    survey->candidates.erase(best);
    if (!survey->candidates.empty()) candidate.connection->set_time_max(examination_time_max);
    lock.unlock();
    try {
      if (waits_for_newer(candidate.settings, candidate.timeline))
        throw Error(fmt::format(
            "the server at \"{}\", port {} may be a former primary, and is used only if no other "
            "one returns within {} s",
            candidate.settings["host"], candidate.settings["port"], newer_server_wait.count()));
      accept(*candidate.connection);
    } catch (const Error& error) {
      lock.lock();
      survey->refusals.add(error);
      continue;
    }
    candidate.connection->set_time_max(statement_time_max);
    const std::lock_guard choosing(mutex_);
    chosen_ = {std::move(candidate.settings), candidate.timeline, chosen_.number + 1};
    if (chosen_.timeline >= newest_.timeline || chosen_.settings == newest_.settings)
      newest_ = chosen_;
    waiting_since_ = never;
    return std::move(candidate.connection);
  }
  survey->refusals.raise();
}

// A lower timeline at the same address is a restore.
bool Servers::waits_for_newer(const Settings& server, std::uint64_t timeline) {
  const std::lock_guard lock(mutex_);
  if (timeline >= chosen_.timeline || server == chosen_.settings) return false;
  waiting_since_ = std::min(waiting_since_, net::mono_now());
  return net::mono_now() < waiting_since_ + newer_server_wait;
}

std::optional<Servers::Choice> Servers::newer_server() const {
  const std::lock_guard lock(mutex_);
  if (newest_.timeline <= chosen_.timeline) return std::nullopt;
  return newest_;
}

bool Servers::is_back(const Choice& server, const Open& open) {
  try {
    const auto connection = open(server.settings);
    return connection && timeline_of(*connection) >= server.timeline;
  } catch (const Error&) {
    return false;
  }
}

Servers::Choice Servers::chosen() const {
  const std::lock_guard lock(mutex_);
  return chosen_;
}

std::uint64_t Servers::choices() const {
  const std::lock_guard lock(mutex_);
  return chosen_.number;
}

}  // namespace canopy::postgres
