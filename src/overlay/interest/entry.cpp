#include "overlay/interest/entry.hpp"

#include <algorithm>

#include "base/lazy.hpp"
#include "base/process.hpp"
#include "overlay/scribe/common/group_name.hpp"

namespace canopy::interest {
namespace {

// `place` returns a reference to where an entry remembers its position in the list.
template <class List, class Place>
void append_entry(List& list, const Entry& entry, Place place) {
  place(entry) = static_cast<std::uint32_t>(list.size());
  list.push_back(&entry);
}

template <class List, class Place>
void erase_entry(List& list, const Entry& entry, Place place) {
  place(*(list[place(entry)] = list.back())) = place(entry);
  list.pop_back();
}

}  // namespace

const Entry::Details& Entry::details() const noexcept {
  static const auto& none = immortal(Details());
  return details_ ? *details_ : none;
}

void Entry::assign(const Filter& filter) {
  id = filter.id;
  since = filter.since;
  owner = filter.owner;
  direct = filter.direct;
  token_only = filter.token_only;
  active = filter.active;
  route = filter.route;
  shares_channel = filter.shares_channel;
  provisional = filter.provisional && !filter.active;
  treeless = filter.treeless && filter.route && !filter.literal;
  at_most_once = filter.at_most_once;
  away = filter.away;
  details_.reset();
  if (!filter.queue.empty() || !filter.token_key.empty() || !filter.log.empty())
    get_or_make(details_) = {filter.queue, filter.token_key, filter.log, filter.identity};
}

Filter Entry::describe() const {
  return {.name = targets_->name(),
          .literal = targets_->literal,
          .direct = direct,
          .queue = queue(),
          .token_key = token_key(),
          .token_only = token_only,
          .active = active,
          .owner = owner,
          .id = id,
          .since = since,
          .log = log(),
          .identity = details().identity,
          .route = route,
          .shares_channel = shares_channel,
          .provisional = provisional,
          .treeless = treeless,
          .at_most_once = at_most_once,
          .away = away};
}

const wire::GroupName& Targets::tree() const {
  wire::GroupName& cached = get_or_make(rare_).tree;
  if (cached.name.empty()) cached = scribe::filter_group(name());
  return cached;
}

void Targets::list(const Entry& entry) {
  const bool is_log = !entry.log().empty();
  if (is_log) append_entry(get_or_make(rare_).logs, entry, place_of);
  if (!entry.active && !entry.provisional) return;
  const bool is_literal_route = entry.route && literal;
  ++used_;
  if (entry.active && !is_literal_route) ++covering_;
  if (is_log) return;
  if (entry.treeless) ++treeless;
  if (entry.route) append_entry(routes, entry, route_place_of);
  if (is_literal_route) return;
  if (!entry.direct) return append_entry(subscribers, entry, place_of);
  std::vector<Queue>& all = get_or_make(rare_).queues;
  auto queue = std::ranges::find(all, entry.queue(), &Queue::name);
  if (queue == all.end()) queue = all.insert(queue, {entry.queue(), {}});
  append_entry(queue->members, entry, place_of);
}

void Targets::unlist(const Entry& entry) {
  const bool is_log = !entry.log().empty();
  if (is_log) erase_entry(rare_->logs, entry, place_of);
  if (!entry.active && !entry.provisional) return;
  const bool is_literal_route = entry.route && literal;
  --used_;
  if (entry.active && !is_literal_route) --covering_;
  if (is_log) return;
  if (entry.treeless) --treeless;
  if (entry.route) erase_entry(routes, entry, route_place_of);
  if (is_literal_route) return;
  if (!entry.direct) return erase_entry(subscribers, entry, place_of);
  const auto queue = std::ranges::find(rare_->queues, entry.queue(), &Queue::name);
  erase_entry(queue->members, entry, place_of);
  if (queue->members.empty()) rare_->queues.erase(queue);
}

}  // namespace canopy::interest
