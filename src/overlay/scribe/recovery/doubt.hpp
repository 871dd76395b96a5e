// Decides whether a loss that the root's numbers show has to be reported to a member.
//
// The root's numbers (state/loss_meter.hpp) show that messages are missing, but not whose. The
// member is then *in doubt*. It surveys the root's ledger and fetches what it lacks, and this class
// weighs the result. Every loss that is added ends in one of two ways: the ledger shows that
// nothing is missing, or review() or take_losses() returns it to be reported.
//
// One object serves the successive doubts of an incident. MemberRecovery::has_doubt says
// whether one is open. No I/O and no clock. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>

#include "overlay/scribe/common/config.hpp"

namespace canopy::scribe::recovery {

// A full link prolongs the wait for a hole or a doubt up to this many heartbeat intervals.
inline constexpr int delayed_heartbeats_max = 300;

class Doubt {
 public:
  // What the member knows at the time of a review.
  struct Evidence {
    // Earlier losses need no report, because the member had not joined or has been warned of them.
    MonoTime owed_from = MonoTime::min();
    // Messages up to this time may be missing although neither the ledger nor a hole shows it.
    MonoTime gap_at = MonoTime::min();
    // When a message last came while none seemed to be missing.
    MonoTime calm_at = MonoTime::min();
    bool is_surveyed = false;  // A final ledger has come that was read after the latest add().
    bool has_holes = false;    // The member is still fetching messages.
    bool is_delayed = false;   // Messages or pages may be waiting for a full link.
  };

  enum class Verdict : std::uint8_t {
    open,         // The survey or a fetch is still under way.
    explained,    // The ledger lists all that can be missing, and no hole is left.
    unexplained,  // The ledger is no proof or has not come, so the root's numbers decide.
  };

  struct Finding {
    Verdict verdict = Verdict::open;
    // The cause of a loss of unknown size that must be reported now. Fetching cannot refute it.
    std::optional<LossCause> warning = {};
  };

  struct Losses {
    std::uint64_t missing = 0;  // The root's numbers that have not come through the tree.
    LossCause missing_cause = LossCause::peer_failure;
    std::optional<LossCause> unknown = {};  // The cause of a further loss of unknown size.
  };

  void begin(MonoTime now) noexcept { began_at_ = now; }
  // Adds `count` missing numbers, or with 0 a loss of unknown size.
  void add(std::uint64_t count, LossCause cause) noexcept;
  Finding review(const Config& config, const Evidence& evidence, MonoTime now) noexcept;
  // Ends the doubt, and returns the losses that have not been reported.
  Losses take_losses() noexcept;

 private:
  MonoTime began_at_ = {};
  MonoTime delayed_at_ = {};  // When a full link last prolonged the wait.
  Losses losses_;
  // A loss of unknown size has been added, as after a change of root, and no review has found a gap
  // since. The ledger then counts as proof even if the member has had no message lately. This
  // outlasts an explained doubt, because the numbers of fetched messages can go missing after it.
  bool trusts_ledger_ = false;
};

}  // namespace canopy::scribe::recovery
