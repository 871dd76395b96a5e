#include "overlay/delivery/distributor.hpp"

#include <algorithm>

#include "base/text.hpp"
#include "overlay/scribe/common/housekeeping.hpp"
#include "overlay/scribe/common/reach.hpp"
#include "overlay/wire/file_traffic.hpp"

namespace canopy::delivery {
namespace {

using Verdict = channel::PendingBatch::Verdict;

// The messages of a batch are reported together, unless some of them take longer than this.
constexpr Duration report_delay_max = std::chrono::milliseconds(5);
// From this size on, by wire::flow_bytes(), a frame of their own costs less than handling each
// message for each route.
constexpr std::size_t run_bytes_min = 2048;

std::size_t memory_of(const channel::PendingBatch& pending) {
  return pending.body.size() + pending.items.size() * sizeof(channel::PendingBatch::Item) +
         sizeof(channel::PendingBatch);
}

bool has_patterns(const interest::Targets* targets) { return !targets->subscribers.empty(); }
bool has_queues(const interest::Targets* targets) { return !targets->queues().empty(); }
bool has_queues_or_logs(const interest::Targets* targets) {
  return has_queues(targets) || !targets->logs().empty();
}

// Whether some subscribers of a pattern get these messages only through its tree. Only a tree can
// count members, so AckMode::members needs it for all that have joined it.
bool needs_tree(const interest::Targets& targets, const channel::PendingBatch& pending) {
  return targets.subscribers.size() >
         (pending.tallies.empty() ? targets.routes.size() : targets.route_only_count);
}

// The publish ids of these messages. The messages must be consecutive if they are part of a series.
wire::LabelsRef labels_of(const channel::PendingBatch& pending,
                          const std::vector<std::uint32_t>& items) {
  const wire::LabelsRef& all = pending.terms.labels;
  if (!all || items.size() == pending.items.size()) return all;
  const auto count = static_cast<std::uint32_t>(items.size());
  if (all->first_number != 0) return std::make_shared<wire::LogLabels>(all->slice(items[0], count));
  const auto subset = std::make_shared<wire::LogLabels>();
  for (std::uint32_t i = 0; i < count; ++i) subset->set_id(i, wire::id_at(all->ids, items[i]));
  return subset;
}

// Copies for silent peers are kept only while the pending batches take less memory than this.
std::size_t kept_bytes_max(const scribe::Config& config) {
  return std::max(config.retention_bytes_max, config.pending_bytes_max / 2);
}

}  // namespace

void Distributor::publish(const wire::GroupName& name, std::uint64_t key, wire::AckMode ack,
                          Buffer body, scribe::PublishCompletion done,
                          const scribe::PublishTerms& terms) {
  const bool named = name.name.empty();
  // A name that nothing in the table wants goes straight to its group, without a PendingBatch.
  if (!named && terms.only_queue.empty()) {
    index_.match(name.creator, name.name, matches_);
    if (std::ranges::none_of(matches_, has_queues_or_logs) && scribe::valid_name(name) &&
        std::ranges::none_of(matches_, &interest::Targets::active)) {
      missed_.published().note(name.creator, name.name, host_.env.now(), false);
      host_.scribe.publish(name, ack, std::move(body), std::move(done), terms);
      return;
    }
  }

  // Jobs may wait for their workers without a limit, so they leave some room to other messages.
  const bool is_new_job =
      !named && terms.only_queue.empty() && std::ranges::any_of(matches_, has_queues);
  const std::size_t bytes_max =
      kept_bytes_max(host_.config) + host_.config.pending_bytes_max / (is_new_job ? 4 : 2);
  errc refusal = bytes_ < bytes_max ? errc{} : errc::queue_full;
  if (host_.scribe.is_broken(terms.chain)) refusal = errc::chain_broken;
  if (refusal != errc{}) {
    host_.scribe.break_chain(terms.chain);
    done({.error = refusal, .count = terms.count});
    return;
  }

  channel::PendingBatch& pending =
      add_batch(name, key, ack, std::move(body), std::move(done), terms);
  if (terms.only_queue.empty()) {
    route(pending);
  } else {
    route_to_one_queue(pending);
  }
  end_routing(pending);
}

// A request does not tell its caller when the root has accepted it, so the gate checks the right to
// publish. Nobody waits for the copy, so the patterns are told if it fails.
void Distributor::copy_request(const wire::GroupName& name, std::uint64_t sequence, Buffer body,
                               scribe::TokenKey key) {
  index_.match(name.creator, name.name, matches_);
  missed_.published().note(name.creator, name.name, host_.env.now(), false);
  if (std::ranges::none_of(matches_, has_patterns)) return;
  channel::PendingBatch& pending =
      add_batch(name, 0, wire::AckMode::root, std::move(body), [](const auto&) {},
                {.key = std::move(key), .outage = scribe::OutagePolicy::extend_timeout});
  pending.is_request = true;
  channel::PendingBatch::Item& item = pending.items.front();
  item.sequence = sequence;
  verdicts_.add(pending, 0, 1);
  const Path path = choose_path(index_, name.creator, name.name, matches_, false).path;
  if (bytes_ >= kept_bytes_max(host_.config) + host_.config.pending_bytes_max / 2) {
    item.verdict = Verdict::unknown;
  } else if (path == Path::group || path == Path::created_group) {
    item.verdict = Verdict::awaited;
    ++item.copies;
    gates_.hold(name, pending, {0}, path == Path::created_group);
  }
  verdicts_.review(name.creator, name.name);
  end_routing(pending);
}

channel::PendingBatch& Distributor::add_batch(const wire::GroupName& name, std::uint64_t key,
                                              wire::AckMode ack, Buffer body,
                                              scribe::PublishCompletion done,
                                              const scribe::PublishTerms& terms) {
  const bool named = name.name.empty();
  ++last_batch_;
  channel::PendingBatch& pending = batches_[last_batch_];
  pending.number = last_batch_;
  pending.started = host_.env.now();
  pending.first_load = dispatcher_.channels().carrier().next_load();
  pending.creator = name.creator;
  pending.name = name.name;
  pending.ack = ack;
  pending.terms = terms;
  pending.done = std::move(done);
  pending.body = std::move(body);
  if (terms.count * 2 > spare_items_.capacity()) pending.items.swap(spare_items_);
  pending.items.reserve(terms.count);
  // Each item starts with one copy that stands for the routing itself, so that it cannot complete
  // before all of its real copies have been added.
  for (wire::BatchReader reader(pending.body.view(), terms.count); !reader.done();) {
    const std::string_view bytes = reader.next();
    pending.items.push_back(
        {named ? wire::NamedEntry::parse(bytes) : wire::NamedEntry{key, pending.name, bytes}, 0,
         1});
  }
  pending.incomplete = pending.items.size();
  if (ack == wire::AckMode::members) pending.tallies.resize(pending.items.size());
  bytes_ += memory_of(pending);
  return pending;
}

void Distributor::end_routing(channel::PendingBatch& pending) {
  for (std::uint32_t item = 0; item < pending.items.size(); ++item)
    pending.finish(item, errc::no_such_group, false);
  if (pending.incomplete != pending.items.size()) pending.touch(touched_);
  watch_progress(pending);
}

// Chooses the path of each run of messages with one name, and then sends the copies: first to the
// groups, which assign ids, and then to the logs, the patterns' trees and the direct entries.
void Distributor::route(channel::PendingBatch& pending) {
  std::vector<std::pair<std::string_view, Subset>> groups;
  boost::unordered_flat_map<std::string_view, std::size_t> group_places;
  std::vector<Subset> trees;
  boost::unordered_flat_map<const interest::Targets*, std::size_t> tree_places;
  name_runs_.clear();
  direct_.clear();
  taken_.clear();
  // A missing peer cannot announce its groups to a new filter, so the table may lack a group that
  // is in use.
  const bool is_peer_missing = host_.scribe.is_peer_missing();

  for (std::uint32_t first = 0, end = 0; first < pending.items.size(); first = end) {
    const std::string_view name = pending.items[first].entry.name;
    end = first + 1;
    const bool is_catalog = wire::is_catalog(pending.items[first].entry.content);
    while (end < pending.items.size() && pending.items[end].entry.name == name &&
           wire::is_catalog(pending.items[end].entry.content) == is_catalog)
      ++end;
    const auto add_to = [&](Subset& subset) {
      for (std::uint32_t index = first; index < end; ++index) subset.items.push_back(index);
    };
    index_.match(pending.creator, name, matches_);
    if (is_catalog) matches_.clear();
    Way way = choose_path(index_, pending.creator, name, matches_, !pending.tallies.empty());
    if (way.path == Path::filters && is_peer_missing &&
        host_.scribe.was_used_unlisted({std::string(name), pending.creator}))
      way = {Path::both, way.reason, way.literal, way.routed, true};
    if (way.routed) {
      const bool takes_routes = routes_.takes_routes(*way.literal, way.needs_tree, pending);
      if (!takes_routes) way = {Path::both, way.reason, way.literal};
    }
    if (way.bypassed_root && pending.terms.sender != 0) way.bypassed_root = host_.self();
    missed_.published().note(pending.creator, name, pending.started, way.path == Path::filters);
    const bool to_filters = way.path == Path::filters || way.path == Path::both;
    const bool has_logs =
        std::ranges::any_of(matches_, [](const auto* one) { return !one->logs().empty(); });
    const bool holds_patterns = !to_filters && std::ranges::any_of(matches_, has_patterns);
    const bool gated = !to_filters && (holds_patterns || way.deleted ||
                                       std::ranges::any_of(matches_, has_queues_or_logs));
    if (holds_patterns) verdicts_.add(pending, first, end);
    for (std::uint32_t index = first; index < end; ++index) {
      if (gated) pending.items[index].verdict = Verdict::awaited;
      pending.items[index].bypassed_root = way.bypassed_root;
      if (has_logs) logs_.add(pending, index, matches_);
      if (!pending.tallies.empty()) expect_members(pending, index);
    }
    if (way.path != Path::filters) {
      const auto [place, added] = group_places.try_emplace(name, groups.size());
      if (added || groups[place->second].second.gated != gated) {  // A catalog is not gated.
        place->second = groups.size();
        groups.emplace_back(name, Subset{{}, way.path, gated, {}, way.routed, way.literal});
      }
      add_to(groups[place->second].second);
    }
    if (way.routed) taken_.push_back(way.literal);
    for (const interest::Targets* targets : matches_) {
      if (!to_filters) break;
      if (has_queues(targets)) direct_.push_back(targets);
      if (targets->subscribers.empty()) continue;
      const bool with_tree = needs_tree(*targets, pending);
      const bool routed = routes_.takes_routes(*targets, with_tree, pending);
      if (routed) taken_.push_back(targets);
      if (routed && !with_tree) continue;
      const auto [place, added] = tree_places.try_emplace(targets, trees.size());
      if (added) trees.push_back({.items = {}, .in_routes = routed, .targets = targets});
      add_to(trees[place->second]);
    }
    end_name_run(end);
  }

  for (const auto& [name, subset] : groups) send_to_group(pending, name, subset);
  assign_ids(pending);
  logs_.flush();
  for (const Subset& subset : trees) send_to_tree(pending, subset);
  send_direct_copies(pending);
}

// Records that the messages up to `end` go to the entries that have been added to `direct_` and
// `taken_`. They join the previous ones if both go only to the same routes, as those of a pattern.
void Distributor::end_name_run(std::uint32_t end) {
  if (!name_runs_.empty()) {
    NameRun& previous = name_runs_.back();
    const NameRun before = name_runs_.size() > 1 ? name_runs_[name_runs_.size() - 2] : NameRun();
    const std::span taken = std::span(taken_).subspan(before.taken_end);
    const std::size_t texts = previous.taken_end - before.taken_end;
    if (direct_.size() == before.direct_end &&
        std::ranges::equal(taken.first(texts), taken.subspan(texts))) {
      previous.end = end;
      taken_.resize(previous.taken_end);
      return;
    }
  }
  name_runs_.push_back({end, direct_.size(), taken_.size()});
}

// Sends items with the name of a deleted group to the entries that match it. This finishes one copy
// of each item.
void Distributor::route_without_group(channel::PendingBatch& pending, const Indices& items) {
  const std::string_view name = pending.items[items.front()].entry.name;
  interest::Matches matches;
  index_.match(pending.creator, name, matches);
  for (const std::uint32_t index : items) {
    dispatcher_.dispatch(pending, index, matches);
    pending.items[index].verdict = Verdict::allowed;
    pending.finish(index, errc::no_such_group, false);
  }
  verdicts_.review(pending.creator, name);
  pending.touch(touched_);
  watch_progress(pending);
}

// Sends the patterns their copies of items that have got their verdict.
void Distributor::release(channel::PendingBatch& pending, std::uint32_t first, std::uint32_t end) {
  const Verdict verdict = pending.items[first].verdict;
  Indices items;
  std::optional<std::uint32_t> unsent;
  for (std::uint32_t index = first; index < end; ++index) {
    if (!pending.items[index].duplicate) items.push_back(index);
    if (pending.items[index].may_be_unsent) unsent = index;
  }
  interest::Matches matches;
  if (verdict != Verdict::refused && (unsent || !items.empty()))
    index_.match(pending.creator, pending.items[first].entry.name, matches);
  for (const interest::Targets* targets : matches) {
    if (verdict == Verdict::unknown) {
      for (const interest::Entry* filter : targets->subscribers) missed_.skipped(*filter);
    } else if (has_patterns(targets)) {
      // A report to the filter's owner would miss a subscriber that is moving to another peer.
      if (unsent && !pending.stamp_of(*unsent).empty()) tell_withheld(pending, *unsent, *targets);
      if (!items.empty()) send_to_pattern(pending, items, *targets);
    }
  }
  for (std::uint32_t index = first; index < end; ++index)
    pending.finish(index, errc::no_such_group, false);
  pending.touch(touched_);
  watch_progress(pending);
}

// The items must have the same clearance. A route or tree gets them only if their access list
// admits one of its subscribers.
void Distributor::send_to_pattern(channel::PendingBatch& pending, const Indices& items,
                                  const interest::Targets& targets) {
  const auto is_admitted = [&](const interest::Entry* filter) {
    return dispatcher_.lets_join(pending.list_of(items.front()), *filter);
  };
  const bool with_tree = needs_tree(targets, pending);
  const bool routed = routes_.takes_routes(targets, with_tree, pending);
  const auto reads_tree = [&](const interest::Entry* filter) {
    return is_admitted(filter) && (!routed || !filter->is_route());
  };
  const bool is_open = !pending.list_of(items.front());
  if (is_open ? with_tree || !routed : std::ranges::any_of(targets.subscribers, reads_tree)) {
    send_to_tree(pending,
                 {.items = items, .gated = true, .in_routes = routed, .targets = &targets});
  } else if (targets.subscribers.size() > targets.routes.size()) {
    tell_withheld(pending, items.back(), targets);
  }
  if (!routed) return;
  destinations_.clear();
  for (const interest::Entry* route : targets.routes)
    if (is_admitted(route)) destinations_.push_back(&dispatcher_.channels().destination_of(*route));
  const std::size_t bytes = items.size() * pending.items[items.front()].entry.size();
  const Dispatcher::Fan fan{destinations_,
                            is_open && routes_.is_carried(destinations_, bytes, pending)};
  for (const std::uint32_t index : items) dispatcher_.fan_out(pending, index, fan);
  if (!destinations_.empty()) routed_ += items.size();
}

// A subscriber that resumes or joins relies on the tree having had every matching message for as
// long as it has had any subscriber. The bare stamp makes one with a right to the item report a
// loss. No publish waits for it, so subscribers without that right cannot slow the group down.
void Distributor::tell_withheld(const channel::PendingBatch& pending, std::uint32_t item,
                                const interest::Targets& targets) {
  wire::BatchWriter writer;
  wire::NamedEntry{pending.items[item].sequence, pending.items[item].entry.name,
                   pending.stamp_of(item)}
      .append_to(writer);
  host_.scribe.publish(targets.tree(), wire::AckMode::none, writer.finish().body,
                       [](const auto&) {}, {.in_filters = true, .in_routes = true});
}

// Gives ids to the items that Scribe has not given one as part of a group's batch. All copies of a
// message have the same id.
void Distributor::assign_ids(channel::PendingBatch& pending) {
  if (const auto count = static_cast<std::uint32_t>(
          std::ranges::count(pending.items, false, &channel::PendingBatch::Item::in_group))) {
    std::uint64_t sequence = host_.scribe.reserve_ids(count).sequence - count;
    for (channel::PendingBatch::Item& item : pending.items)
      if (!item.in_group) item.sequence = ++sequence;
  }
  // An item without an id has been refused by Scribe on its way to the group.
  for (channel::PendingBatch::Item& item : pending.items)
    if (item.sequence == 0) item.verdict = Verdict::refused;
}

// Fills `destinations_` for the routes in `taken_`. The separate short loops let the cache misses
// of many names overlap.
void Distributor::find_destinations() {
  for (const interest::Targets* targets : taken_)
    for (const interest::Entry* route : targets->routes) __builtin_prefetch(&route->id);
  destinations_.clear();
  for (const interest::Targets* targets : taken_) {
    for (const interest::Entry* route : targets->routes) {
      channel::Sender::Destination* destination = &dispatcher_.channels().destination_of(*route);
      destinations_.push_back(destination);
      __builtin_prefetch(destination);
    }
  }
}

void Distributor::send_direct_copies(channel::PendingBatch& pending) {
  find_destinations();
  std::span<channel::Sender::Destination* const> destinations(destinations_);
  NameRun start;
  for (const NameRun& run : name_runs_) {
    const auto direct = std::span(direct_).first(run.direct_end).subspan(start.direct_end);
    const std::size_t bytes = (run.end - start.end) * pending.items[start.end].entry.size();
    fans_.clear();
    for (std::size_t text = start.taken_end; text < run.taken_end; ++text) {
      const auto own = destinations.first(taken_[text]->routes.size());
      fans_.push_back({own, routes_.is_carried(own, bytes, pending)});
      destinations = destinations.subspan(fans_.back().destinations.size());
    }
    if (fans_.empty() && !direct.empty()) dispatcher_.dispatch(pending, start.end, run.end, direct);
    const bool is_run = direct.empty() && forms_run(pending, start.end, run.end, bytes);
    if (is_run) dispatcher_.fan_out_run(pending, start.end, run.end, fans_);
    for (std::uint32_t index = start.end; index < run.end && !fans_.empty(); ++index) {
      if (pending.items[index].sequence == 0) continue;
      ++routed_;
      // A root would accept the message even if every subscriber has gone, and so does a route.
      pending.items[index].accepted = true;
      if (is_run) continue;
      if (!direct.empty()) dispatcher_.dispatch(pending, index, direct);
      for (const Dispatcher::Fan& fan : fans_) dispatcher_.fan_out(pending, index, fan);
    }
    start = run;
  }
}

// Whether the items from `first` up to `end`, which take about `bytes`, go to `fans_` as one run.
bool Distributor::forms_run(const channel::PendingBatch& pending, std::uint32_t first,
                            std::uint32_t end, std::size_t bytes) const {
  if (fans_.empty() || wire::flow_bytes(bytes, end - first) < run_bytes_min) return false;
  // A sender's order also holds across the routes of one client. If one of them were full, a run
  // for another would overtake its earlier messages.
  if (fans_.size() > 1 && pending.terms.sender != 0) return false;
  const auto has_id = [](const channel::PendingBatch::Item& item) { return item.sequence != 0; };
  return pending.tallies.empty() && std::ranges::none_of(fans_, &Dispatcher::Fan::is_carried) &&
         std::ranges::all_of(std::span(pending.items).subspan(first, end - first), has_id);
}

// Routes a publish with PublishTerms::only_queue. No root sees these messages, so the gate checks
// the right to publish too.
void Distributor::route_to_one_queue(channel::PendingBatch& pending) {
  const auto count = static_cast<std::uint32_t>(pending.items.size());
  std::uint64_t sequence = host_.scribe.reserve_ids(count).sequence - count;
  for (std::uint32_t index = 0; index < count; ++index) {
    channel::PendingBatch::Item& item = pending.items[index];
    item.sequence = ++sequence;
    wire::GroupName name{std::string(item.entry.name), pending.creator};
    const interest::NameCounts* counts =
        index_.find_name(interest::hash_name(name.creator, name.name));
    const bool is_open =
        index_.state() == interest::Index::State::current && (!counts || counts->restricted == 0) &&
        ((counts && counts->created != 0) || !index_.is_protected(name.creator, name.name));
    if (name.name.size() > max_name_size || (pending.terms.handed_back && is_open)) {
      index_.match(pending.creator, name.name, matches_);
      const interest::Targets* log =
          dispatcher_.log_with_queue(pending.creator, matches_, pending.terms.only_queue);
      if (!log || !pending.terms.handed_back) {
        dispatcher_.dispatch(pending, index, matches_);
        continue;
      }
      name = log->name();
    }
    ++item.copies;
    gates_.hold(name, pending, {index}, false);
  }
}

// Notes the peers that the table lists in the trees which get this item. The trees count their
// members separately, so a peer that is in several must be subtracted.
void Distributor::expect_members(channel::PendingBatch& pending, std::uint32_t item) const {
  channel::PendingBatch::Tally& tally = pending.tallies[item];
  const auto add = [&](PeerRef peer) {
    const bool is_new = tally.expected.insert(peer).second;
    if (!is_new) ++tally.overlap;
  };
  for (const PeerRef peer :
       table_.members_of(interest::hash_name(pending.creator, pending.items[item].entry.name)))
    add(peer);
  for (const interest::Targets* targets : matches_) {
    std::set<PeerRef> peers;
    for (const interest::Entry* filter : targets->subscribers)
      if (filter->kind != interest::FilterKind::route_only && !filter->is_away())
        peers.insert(filter->owner);
    std::ranges::for_each(peers, add);
  }
}

void Distributor::send_to_group(channel::PendingBatch& pending, std::string_view name,
                                const Subset& subset) {
  const wire::GroupName group{std::string(name), pending.creator};
  scribe::PublishTerms terms = pending.terms;
  terms.in_filters = subset.path == Path::both;
  terms.in_routes = subset.in_routes;
  terms.is_listed = index_.find_name(interest::hash_name(pending.creator, name)) != nullptr;
  // A name without a group must not break the chain, because a queue member may take the message.
  if (subset.gated && subset.path == Path::group) terms.chain = 0;
  // The other copies need the root's verdict.
  const bool needs_ack = subset.gated && pending.ack == wire::AckMode::none;
  for (auto next = subset.items.begin(); next != subset.items.end();) {
    Subset sent{{}, subset.path, subset.gated};
    wire::BatchWriter writer;
    const bool is_whole_body = !pending.name.empty();
    for (; next != subset.items.end(); ++next) {
      const std::string_view content = pending.items[*next].entry.content;
      if (!is_whole_body && !writer.has_room_for(content.size())) break;
      if (!is_whole_body) writer.append_encoded(content);
      sent.items.push_back(*next);
    }
    terms.count = static_cast<std::uint32_t>(sent.items.size());
    terms.labels = labels_of(pending, sent.items);
    const Buffer body = is_whole_body ? pending.body : writer.finish().body;
    if (subset.targets && !subset.in_routes) {
      const bool is_diverted = routes_.divert(*subset.targets, group, body.size(), terms);
      if (is_diverted) sent.diverted_from = subset.targets->hash;
    }
    const wire::MessageId last = host_.scribe.publish(
        group, needs_ack ? wire::AckMode::root : pending.ack, body,
        [this, &pending, sent](const auto& outcome) { completed(pending, sent, outcome, true); },
        terms);
    std::uint64_t sequence = last.sequence - terms.count;
    for (const std::uint32_t index : sent.items) {
      channel::PendingBatch::Item& item = pending.items[index];
      ++item.copies;
      item.in_group = true;
      if (last.sequence != 0) item.sequence = ++sequence;
    }
  }
}

// Counts the peers in the pattern's tree that have no subscriber whom the list admits. They confirm
// a message like the others, but must not count as its members.
std::size_t Distributor::count_strangers(const interest::Targets& targets,
                                         const wire::AccessList* list) const {
  std::map<PeerRef, bool> is_admitted;
  for (const interest::Entry* filter : targets.subscribers)
    if (filter->kind != interest::FilterKind::route_only && !filter->is_away())
      is_admitted[filter->owner] |= dispatcher_.lets_join(list, *filter);
  return static_cast<std::size_t>(
      std::ranges::count_if(is_admitted, [](const auto& peer) { return !peer.second; }));
}

void Distributor::send_to_tree(channel::PendingBatch& pending, const Subset& subset) {
  const wire::GroupName& tree = subset.targets->tree();
  const Indices& items = subset.items;
  scribe::PublishTerms terms = pending.terms;
  terms.key = nullptr;
  terms.labels = nullptr;
  terms.in_filters = true;
  terms.is_listed = true;
  terms.in_routes = subset.in_routes;
  // The group has these messages, so the failure of a later one must not hold them back.
  if (subset.gated) terms.chain = 0;
  const std::size_t strangers =
      pending.tallies.empty() ? 0
                              : count_strangers(*subset.targets, pending.list_of(items.front()));
  for (auto next = items.begin(); next != items.end();) {
    Subset sent{.items = {},
                .gated = subset.gated,
                .tree = tree.name,
                .awaits_subscriber = subset.targets->is_deserted(),
                .strangers = strangers};
    const auto count = static_cast<std::size_t>(items.end() - next);
    sent.items.reserve(count);
    wire::BatchWriter writer;
    writer.reserve(count * (pending.items[*next].entry.size() + pending.stamp_of(*next).size()),
                   count);
    for (; next != items.end(); ++next) {
      channel::PendingBatch::Item& item = pending.items[*next];
      if (item.sequence == 0) continue;  // Scribe has refused the copy for its group.
      const std::string_view stamp = pending.stamp_of(*next);
      if (!writer.has_room_for(item.entry.size() + stamp.size())) break;
      pending.append_to(writer, *next, stamp);
      ++item.copies;
      sent.items.push_back(*next);
    }
    terms.count = writer.count();
    if (terms.count == 0) return;
    const Buffer body = writer.finish().body;
    if (!subset.in_routes) {
      const bool is_diverted = routes_.divert(*subset.targets, tree, body.size(), terms);
      if (is_diverted) sent.diverted_from = subset.targets->hash;
    }
    host_.scribe.publish(
        tree, pending.ack, body,
        [this, &pending, sent = std::move(sent)](const auto& outcome) {
          completed(pending, sent, outcome, false);
        },
        terms);
  }
}

// Makes tick() call PublishTerms::on_wait while the batch waits for its direct copies.
void Distributor::watch_progress(const channel::PendingBatch& pending) {
  if (pending.has_direct_copies && pending.terms.on_wait && notify_at_ == never)
    notify_at_ = host_.env.wake_after(host_.heartbeat() / 2);
}

// --- Completing batches ---

void Distributor::flush() {
  dispatcher_.set_may_keep(bytes_ < kept_bytes_max(host_.config));
  dispatcher_.flush();
  routes_.release();
  logs_.flush();
  for (channel::PendingBatch* pending : std::exchange(touched_, {})) {
    pending->touched = false;
    if (pending->terms.chain != 0 && pending->has_failed())
      host_.scribe.break_chain(pending->terms.chain);
    if (pending->incomplete == 0 && pending->kept == 0) {
      retire(*pending);
    } else if (pending->incomplete == 0) {
      pending->report(host_.self(), host_.scribe.reserve_ids(0));
    } else if (!pending->partial) {
      pending->partial = true;
      // The busy channels of one sender drift apart, and reporting each message singly would be
      // costly, so its reports wait longer.
      const int factor = pending->terms.sender != 0 && !pending->terms.expects_reply ? 20 : 1;
      partial_.emplace(host_.env.wake_after(factor * report_delay_max), pending->number);
    }
  }
}

void Distributor::retire(channel::PendingBatch& pending) {
  bytes_ -= memory_of(pending);
  if (pending.has_unassigned && !scribe::is_housekeeping({pending.name, pending.creator}))
    unassigned_ += pending.unreported_misses();
  const auto owned = batches_.extract(pending.number);
  pending.report(host_.self(), host_.scribe.reserve_ids(0));
  pending.items.clear();
  spare_items_.swap(pending.items);
}

void Distributor::tick() {
  const MonoTime now = host_.env.now();
  dispatcher_.tick();
  deleted_.tick();
  channel::Carrier& carrier = dispatcher_.channels().carrier();
  carrier.set_oldest_load(batches_.empty() ? carrier.next_load()
                                           : batches_.begin()->second.first_load);
  for (; !partial_.empty() && partial_.begin()->first <= now; partial_.erase(partial_.begin())) {
    const auto found = batches_.find(partial_.begin()->second);
    if (found == batches_.end() || !found->second.partial) continue;
    found->second.partial = false;
    found->second.report(host_.self(), host_.scribe.reserve_ids(0));
  }
  if (now >= notify_at_) {
    notify_at_ = never;
    for (const auto& [number, pending] : batches_) {
      if (!pending.has_direct_copies || !pending.terms.on_wait || pending.incomplete == 0) continue;
      pending.terms.on_wait();
      notify_at_ = now + host_.heartbeat() / 2;
    }
  }
  host_.env.wake_at(
      std::min({notify_at_, gates_.tick(now), partial_.empty() ? never : partial_.begin()->first}));
}

}  // namespace canopy::delivery
