#include "overlay/scribe/recovery/fetches.hpp"

namespace canopy::scribe::recovery {
namespace {

constexpr std::size_t fetch_entries_max = 65'536;
// Pages and questions are kept for longer than orphans take to rejoin.
constexpr int cache_heartbeats = 10;

// A page answers a fetch if it accounts for the first missing message. The asker fetches the rest
// anew.
bool answers(const Page& page, const Fetch& fetch) {
  return page.after <= fetch.after && fetch.after < page.end;
}

std::size_t cached_cost(const Page& page, const Buffer& encoded) {
  constexpr std::size_t bookkeeping_bytes = 256;
  return bookkeeping_bytes + encoded.size() + page.batches.size() * sizeof(KeptBatch);
}

// The first batches of a direct path overtake the publisher's last ones in the tree. If those are
// still queued for the asker, a page would only repeat them, and prolong the queue.
bool may_be_queued(const Context& context, const Group& group, PeerRef asker, const Fetch& fetch) {
  const auto is_publisher = [&](const wire::PathRef& path) {
    return context.table.peers().id(path.publisher) == fetch.stream.publisher;
  };
  return !fetch.repeated && group.children.contains(asker) &&
         std::ranges::any_of(group.paths(), is_publisher) &&
         context.core.pastry.group_backlog(asker, fetch.group) != 0;
}

}  // namespace

void Fetches::on_fetch(Group& group, PeerRef from, const Fetch& fetch) {
  const std::pair key(fetch.group, fetch.stream);
  if (fetch.until <= fetch.after || is_being_answered(context_, from, fetch) ||
      may_be_queued(context_, group, from, fetch) ||
      (entries_.size() >= fetch_entries_max && !entries_.contains(key)))
    return;
  Entry& entry = entries_[key];
  if (sweep_at_ == never)
    sweep_at_ = context_.core.start_timer(context_.now() + context_.heartbeat());
  for (const Cached& cached : entry.pages)
    if (answers(cached.page, fetch)) return answer(group, fetch.group, from, cached);
  Question& question = entry.questions[from];
  // A question for another range has not been passed on yet.
  if (question.fetch.after != fetch.after) question = {};
  question.fetch = fetch;
  question.asked_at = context_.now();
  pass_on(group, entry, from);
}

// A parent remembers one question of each child for each stream. So a question waits while another
// one that begins no later is under way, and on_page() passes it on afterwards.
void Fetches::pass_on(Group& group, Entry& entry, PeerRef asker) {
  const MonoTime now = context_.now();
  Question& question = entry.questions.at(asker);
  const Fetch fetch = question.fetch;
  const Duration patience = context_.retry_time(0) * 3 / 4;
  for (const auto& [peer, other] : entry.questions)
    if (now < other.passed_at + patience && other.fetch.after <= fetch.after) return;
  // An orphan has nobody to ask, and relies on the asker's next attempt.
  if (!group.serves_as_root() && !group.parent()) return;
  question.passed_at = now;
  if (!group.serves_as_root()) {
    return context_.send(group.parent(),
                         {.group = fetch.group, .body = encode(fetch), .urgent = true});
  }
  const bool is_asked = ask_publisher(fetch);
  if (is_asked) return;
  // The publisher has ended, so no answer can come.
  const Page lost = Page::all_lost(fetch);
  on_page(group, {fetch.group, encode(lost)}, lost);
}

// Returns false if the publisher has ended.
bool Fetches::ask_publisher(Fetch fetch) {
  const PeerTable& peers = context_.table.peers();
  const PeerRef publisher = peers.find(fetch.stream.publisher);
  const bool is_known = publisher && peers[publisher].incarnation == fetch.stream.incarnation;
  if (is_known && context_.has_ended(publisher)) return false;
  fetch.from_root = true;
  if (is_known) {
    context_.send(publisher, {.group = fetch.group, .body = encode(fetch), .urgent = true});
  } else {
    context_.route({fetch.stream.publisher, encode(fetch)});
  }
  return true;
}

// A page must not bypass the root's checks. If the access list or a rate limit could have refused
// the batches that no root has acknowledged, they are left out like failed publishes. If the
// publisher lacks the right, its acknowledged batches count as lost. They may have been
// acknowledged by a root that did not know the access list.
void Fetches::on_publisher_page(Group& group, const wire::RecoveryData& data, Page page) {
  const bool is_allowed = context_.may_publish(group, data);
  if (is_allowed && !context_.core.access.limits_rates()) return on_page(group, data, page);
  std::erase_if(page.batches,
                [](const KeptBatch& batch) { return (batch.flags & KeptBatch::unconfirmed) != 0; });
  if (!is_allowed && !page.batches.empty()) {
    page.dropped = page.batches.back().index;
    page.dropped_age_ms = page.batches.back().age_ms;
    page.batches.clear();
  }
  on_page(group, {data.group, encode(page)}, page);
}

void Fetches::on_page(Group& group, const wire::RecoveryData& data, const Page& page) {
  const auto found = entries_.find({data.group, page.stream});
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  Cached cached{page, data.body, time_of(data.cached_ms, context_.now())};
  const std::size_t answered = std::erase_if(entry.questions, [&](const auto& question) {
    if (!answers(page, question.second.fetch)) return false;
    answer(group, data.group, question.first, cached);
    return true;
  });
  if (answered == 0) return;
  // Only children can ask for the same page later.
  if (!page.batches.empty() && !group.children.empty()) {
    cached_bytes_ += cached_cost(page, data.body);
    entry.pages.push_back(std::move(cached));
    while (cached_bytes_ > context_.core.config.held_bytes_max && !entry.pages.empty())
      drop_oldest(entry);
  }
  if (entry.questions.empty()) return;
  const auto earliest = std::ranges::min_element(
      entry.questions, {}, [](const auto& question) { return question.second.fetch.after; });
  // The parent keeps only one question of this node, so it may have forgotten this one.
  if (!group.serves_as_root()) earliest->second.passed_at = MonoTime::min();
  pass_on(group, entry, earliest->first);
}

void Fetches::answer(Group& group, const Id& id, PeerRef asker, const Cached& cached) {
  if (asker == resumers) {
    return context_.core.upcalls.call([&events = context_.core.events, id, cached] {
      events.fetched(id, cached.page, cached.made_at);
    });
  }
  if (asker == context_.core.self) return receiver_.on_page(group, id, cached.page, cached.made_at);
  // The page's bytes are passed on unchanged, so the time that it has spent in caches travels
  // beside them.
  context_.send_down(
      group, asker,
      {.group = id, .body = cached.encoded, .cached_ms = age_of(cached.made_at, context_.now())});
}

void Fetches::drop_oldest(Entry& entry) {
  cached_bytes_ -= cached_cost(entry.pages.front().page, entry.pages.front().encoded);
  entry.pages.pop_front();
}

void Fetches::tick() {
  const MonoTime oldest = context_.now() - cache_heartbeats * context_.heartbeat();
  for (auto next = entries_.begin(); next != entries_.end();) {
    Entry& entry = next->second;
    std::erase_if(entry.questions, [&](const auto& one) { return one.second.asked_at < oldest; });
    while (!entry.pages.empty() && entry.pages.front().made_at < oldest) drop_oldest(entry);
    next = entry.questions.empty() && entry.pages.empty() ? entries_.erase(next) : std::next(next);
  }
  sweep_at_ = entries_.empty() ? never : context_.now() + context_.heartbeat();
}

}  // namespace canopy::scribe::recovery
