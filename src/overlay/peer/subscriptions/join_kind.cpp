#include "overlay/peer/subscriptions/join_kind.hpp"

#include <canopy/pattern.hpp>

#include "base/error_cause.hpp"
#include "base/text.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/interest/member_rank.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::peer {
namespace {

bool is_valid_filter(const std::string& name, const JoinOptions& options) {
  if (!options.direct) return options.pattern ? pattern_error(name).empty() : is_valid_name(name);
  if (name.empty() || name.size() > wire::long_name_bytes_max || !is_printable(name)) return false;
  if (!options.pattern) return true;
  // The pattern of a direct subscription has no empty segment, and only its last may be `>`.
  constexpr std::string_view rest_wildcard = ".>.";
  const std::string dotted = '.' + name + '.';
  if (dotted.find("..") != std::string::npos) return false;
  const std::size_t rest = dotted.find(rest_wildcard);
  return rest == std::string::npos || rest + rest_wildcard.size() == dotted.size();
}

// Names an option that is set and keeps the subscription out of a single group's tree, if any.
std::string option_without_group(const JoinOptions& options) {
  if (!options.queue_group.empty()) return "`queue_group`";
  if (options.direct) return "`direct`";
  return options.pattern ? "`pattern`" : "";
}

// Names an option that is set and works only for a member of a group's tree, if any.
std::string option_needing_group(const JoinOptions& options) {
  if (options.requests != 0) return "`requests`";
  if (options.presence) return "`presence`";
  if (options.last) return "`last`";
  return options.resume_after ? "`resume_after`" : "";
}

// Empty if nothing is wrong with JoinOptions::until.
std::string until_problem(const JoinOptions& options) {
  if (!options.until) return {};
  if (options.until->kind == ReplayStart::Kind::earliest) return "must be a position or a time";
  if (options.last) return "cannot be combined with `last`";

  return ends_before_start(options) ? "lies before `from`" : "";
}

}  // namespace

DirectJoin direct_join(const wire::GroupName& name, const JoinOptions& options) {
  interest::Filter filter{.name = name,
                          .literal = !options.pattern || !looks_like_pattern(name.name),
                          .queue = options.queue_group,
                          .token_only = options.token_only,
                          .at_most_once = options.at_most_once};
  if (const scribe::TokenKey key = node::token_key(options.token))
    filter.token_key.assign(key->public_key().begin(), key->public_key().end());
  if (!options.queue_group.empty() && !options.identity.empty())
    filter.identity = interest::hash_identity(filter, options.identity);
  return {std::move(filter)};
}

boost::system::result<JoinKind> classify_join(const wire::GroupName& name,
                                              const JoinOptions& options) {
  const auto conflict = std::bind_front(explained, errc::bad_name, ErrorCause::option_conflict);
  if (!options.consumer.empty() && !is_valid_name(options.consumer)) return errc::bad_name;
  const bool needs_log = options.from || !options.consumer.empty() || options.until_end ||
                         options.until || !options.filter.empty();
  if (const std::string first = option_without_group(options); !first.empty()) {
    if (needs_log) return explained(errc::unsupported, ErrorCause::live_only);
    if (const std::string second = option_needing_group(options); !second.empty())
      return conflict(first + " cannot be combined with " + second);
  }
  if (const std::string problem = until_problem(options); !problem.empty())
    return conflict("`until` " + problem);
  if (!is_valid_filter(name.name, options) ||
      (!options.filter.empty() && !pattern_error(options.filter).empty()) ||
      (!options.queue_group.empty() && !is_valid_name(options.queue_group)))
    return errc::bad_name;
  if (options.direct || !options.queue_group.empty()) return direct_join(name, options);
  if (options.pattern && looks_like_pattern(name.name)) return PatternJoin{};
  if (options.token_only) return conflict("`token_only` needs `pattern`, with a wildcard");
  return GroupJoin{needs_log,
                   options.resume_after && durable::is_log_epoch(options.resume_after->epoch)};
}

}  // namespace canopy::peer
