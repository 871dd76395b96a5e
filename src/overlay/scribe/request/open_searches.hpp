// The searches of one AnycastLine that hold a message, by the sequence number of that message.
//
// To keep messages in order, the line makes no offer from its queue while it awaits a search. This
// class counts the awaited searches, limits how many there may be, and gives each search its turn
// among the members. No I/O and no clock. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include <canopy/error.hpp>

#include "overlay/scribe/request/anycast_queue.hpp"

namespace canopy::scribe {

class OpenSearches {
 public:
  // A search begins as `awaited` and never returns to that stage. Only set_stage() changes it.
  enum class Stage : std::uint8_t {
    awaited,    // The search is under way, and later messages wait for its result.
    unawaited,  // It is under way, but it is late or a retry, so later messages do not wait.
    refused,    // Its latest launch was refused. It pauses, and later messages do not wait.
  };

  struct Search {
    AnycastRun run;  // It has exactly one message.
    wire::AnycastBalance balance = {};
    wire::Peers known_busy = {};  // The search passes these members over.
    MonoTime launched{};
    MonoTime due{};    // The time of the next launch.
    Duration pause{};  // How long that launch will wait for its answer.
    Stage stage = Stage::awaited;
    // A launch got no answer, or a member failed with the message. The tree may be under repair.
    bool met_failure = false;
    bool widens = false;     // It looks for further members, because the known ones are saturated.
    errc last_refusal = {};  // The caller gets this error if the deadline passes.
    MonoTime release_at = never;  // At this time its message goes to a known member instead.
    MonoTime refused_at = never;  // When it first found nobody.
  };
  using Iterator = std::map<std::uint64_t, Search>::iterator;

  static constexpr std::uint32_t window_max = 256;

  bool empty() const noexcept { return searches_.empty(); }
  Iterator begin() { return searches_.begin(); }
  Iterator end() { return searches_.end(); }
  Iterator find(std::uint64_t sequence) { return searches_.find(sequence); }
  bool contains(std::uint64_t sequence) const { return searches_.contains(sequence); }

  Search& add(AnycastRun&& run) {
    const std::uint64_t sequence = run.first;
    Search& search = searches_.emplace(sequence, Search{std::move(run)}).first->second;
    search.met_failure = search.run.in_doubt;
    ++awaited_;
    return search;
  }
  // Ends the search, and returns its message.
  AnycastRun remove(Iterator search) {
    stop_awaiting(search->second);
    return std::move(searches_.extract(search).mapped().run);
  }

  void stop_awaiting(Search& search) {
    if (search.stage == Stage::awaited) set_stage(search, Stage::unawaited);
  }
  void note_refusal(Search& search) { set_stage(search, Stage::refused); }
  void note_launch(Search& search, MonoTime now) {
    if (search.stage == Stage::refused) set_stage(search, Stage::unawaited);
    search.launched = now;
  }

  bool awaits_any() const noexcept { return awaited_ != 0; }
  // Whether a further search may be awaited. The limit is the window, but at least `at_least`.
  bool has_room(std::uint32_t at_least) const { return awaited_ < std::max(window_, at_least); }
  // The window grows while messages need their own searches.
  void grow_window() { window_ = std::min(window_ + 1, window_max); }
  void reset_window() { window_ = 1; }

  // Makes the search go to the member whose turn is next (anycast_balancer.hpp). Only the first
  // search uses `node_turn`. Other groups may share the node's counter, which would make a round
  // skip members.
  void take_turn(Search& search, std::uint32_t node_turn) {
    turn_ = turn_ ? *turn_ + 1 : node_turn;
    ++attempts_;
    search.balance = {.phase = wire::AnycastPhase::ascend, .turn = *turn_, .attempt = attempts_};
  }
  // Nodes repeat what they have decided for an attempt. A new attempt makes them decide again.
  void renew_attempt(Search& search) {
    if (search.balance.attempt == 0) return;
    ++attempts_;
    search.balance.attempt = attempts_;
  }

 private:
  void set_stage(Search& search, Stage stage) {
    if (search.stage == Stage::awaited) --awaited_;
    search.stage = stage;
  }

  std::map<std::uint64_t, Search> searches_;
  std::uint32_t awaited_ = 0;  // The number of searches in that stage.
  std::uint32_t window_ = 1;
  std::optional<std::uint32_t> turn_;  // The turn of the latest search.
  std::uint32_t attempts_ = 0;
};

}  // namespace canopy::scribe
