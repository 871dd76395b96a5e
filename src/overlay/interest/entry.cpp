#include "overlay/interest/entry.hpp"

#include <algorithm>

#include "base/lazy.hpp"
#include "base/process.hpp"
#include "overlay/scribe/common/group_name.hpp"

namespace canopy::interest {
namespace {

// `place` returns a reference to the field in which an entry stores its position in the list.
template <class List, class Place>
void append_entry(List& list, const Entry& entry, Place place) {
  place(entry) = static_cast<std::uint32_t>(list.size());
  list.push_back(&entry);
}

// Moves the last entry into the gap, so that removal takes constant time.
template <class List, class Place>
void erase_entry(List& list, const Entry& entry, Place place) {
  const std::uint32_t gap = place(entry);
  const Entry* const last = list.back();
  list[gap] = last;
  place(*last) = gap;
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
  kind = filter.kind;
  stage = filter.stage;
  token_only = filter.token_only;
  shares_channel = filter.shares_channel;
  at_most_once = filter.at_most_once;
  lists_members = filter.lists_members;
  details_.reset();
  if (!filter.queue.empty() || !filter.token_key.empty() || !filter.log.empty())
    get_or_make(details_) = {filter.queue, filter.token_key, filter.log, filter.identity};
}

Filter Entry::describe() const {
  return {.name = targets_->name(),
          .literal = targets_->literal,
          .kind = kind,
          .queue = queue(),
          .token_key = token_key(),
          .token_only = token_only,
          .stage = stage,
          .owner = owner,
          .id = id,
          .since = since,
          .log = log(),
          .identity = details().identity,
          .shares_channel = shares_channel,
          .at_most_once = at_most_once,
          .lists_members = lists_members};
}

const wire::GroupName& Targets::tree() const {
  wire::GroupName& cached = get_or_make(rare_).tree;
  if (cached.name.empty()) cached = scribe::filter_group(name());
  return cached;
}

void Targets::list(const Entry& entry) {
  const bool is_log = entry.kind == FilterKind::log_subject;
  if (is_log) append_entry(get_or_make(rare_).logs, entry, place_of);
  if (entry.stage == FilterStage::inactive) return;
  ++used_;
  if (entry.is_active() && !entry.is_literal_route()) ++covering_;
  if (is_log) return;
  if (entry.kind == FilterKind::route_only) ++route_only_count;
  if (entry.is_route()) append_entry(routes, entry, route_place_of);
  if (entry.is_literal_route()) return;
  if (entry.kind != FilterKind::direct) {
    append_entry(subscribers, entry, place_of);
    return;
  }
  std::vector<Queue>& all = get_or_make(rare_).queues;
  auto queue = std::ranges::find(all, entry.queue(), &Queue::name);
  if (queue == all.end()) queue = all.insert(queue, {entry.queue(), {}});
  append_entry(queue->members, entry, place_of);
}

// Undoes list(), so the entry must not have changed since then.
void Targets::unlist(const Entry& entry) {
  const bool is_log = entry.kind == FilterKind::log_subject;
  if (is_log) erase_entry(rare_->logs, entry, place_of);
  if (entry.stage == FilterStage::inactive) return;
  --used_;
  if (entry.is_active() && !entry.is_literal_route()) --covering_;
  if (is_log) return;
  if (entry.kind == FilterKind::route_only) --route_only_count;
  if (entry.is_route()) erase_entry(routes, entry, route_place_of);
  if (entry.is_literal_route()) return;
  if (entry.kind != FilterKind::direct) {
    erase_entry(subscribers, entry, place_of);
    return;
  }
  const auto queue = std::ranges::find(rare_->queues, entry.queue(), &Queue::name);
  erase_entry(queue->members, entry, place_of);
  if (queue->members.empty()) rare_->queues.erase(queue);
}

}  // namespace canopy::interest
