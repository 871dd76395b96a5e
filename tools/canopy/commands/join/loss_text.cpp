#include "canopy/commands/join/loss_text.hpp"

#include <fmt/format.h>

#include "canopy/output/output.hpp"

namespace canopy::tools {
namespace {

const char* cause_text(LossCause cause) noexcept {
  switch (cause) {
    case LossCause::slow_subscriber: return "this command reads too slowly (see --flow)";
    case LossCause::congestion: return "of congestion: a link or peer on their way was too slow";
    case LossCause::peer_failure: return "a peer or link on their way has failed";
    case LossCause::root_change: return "the group's root failed or was cut off, and was replaced";
    case LossCause::not_subscribed:
      return "they were published while this command was not in the group";
    case LossCause::expired:
      return "they have expired under the group's retention limits, or were purged or deleted";
    case LossCause::restored:
      return "the group's storage has gone back to an earlier state (a restore or a failover), "
             "or had a second log during a split (see `canopy doctor`)";
    case LossCause::unknown: break;
  }
  return "they could not be delivered";
}

}  // namespace

std::string loss_text(const Lost& lost) {
  return fmt::format(
      "{}, because {}",
      lost.count == 0 ? "messages may be missing" : counted(lost.count, "message") + " lost",
      cause_text(lost.on_the_way ? lost.cause : LossCause::slow_subscriber));
}

std::string loss_text(const Gap& gap) {
  if (gap.last == 0)
    return fmt::format("messages from #{} on may be missing, because {}", gap.first,
                       cause_text(gap.cause));
  return fmt::format("{} lost (#{}{}), because {}", counted(gap.last - gap.first + 1, "message"),
                     gap.first, gap.last == gap.first ? "" : fmt::format(" to #{}", gap.last),
                     cause_text(gap.cause));
}

}  // namespace canopy::tools
