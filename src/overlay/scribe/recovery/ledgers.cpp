#include "overlay/scribe/recovery/ledgers.hpp"

namespace canopy::scribe::recovery {
namespace {

constexpr std::size_t ledger_entries_max = Inbox::streams_max / 2;
constexpr std::size_t ended_streams_max = 64;
// After this many requests, a silent peer gets only one in `unanswered_sample`.
constexpr std::size_t unanswered_max = 4096;
constexpr std::size_t unanswered_sample = 64;

}  // namespace

bool Ledgers::applies_to(const Group& group) const {
  return group.has_ledger() && context_.core.config.maintenance;
}

Ledgers::Ledger& Ledgers::ledger_of(const Id& id) {
  const auto [found, is_new] = ledgers_.try_emplace(id);
  if (is_new) context_.core.start_timer(expiries_, id, context_.now() + lifetime());
  return found->second;
}

Ledgers::Entry* Ledgers::entry_of(const Id& id, const StreamId& stream) {
  Ledger& ledger = ledger_of(id);
  auto& entries = ledger.entries;
  const auto place = std::partition_point(entries.begin(), entries.end(),
                                          [&](const Entry& one) { return one.stream < stream; });
  if (place != entries.end() && place->stream == stream) return &*place;
  if (entries.size() == ledger_entries_max) {
    set_gap(id, ledger, context_.now());
    return nullptr;
  }
  Entry& added = *entries.insert(place, Entry{stream});
  context_.host.sources_changed(id);
  return &added;
}

void Ledgers::raise(const Id& id, MonoTime& value, MonoTime time) {
  const bool is_news = time > value + context_.heartbeat();
  value = std::max(value, time);
  if (is_news) context_.host.sources_changed(id);
}

void Ledgers::note(const Group& group, wire::Multicast& message) {
  if (!applies_to(group) || !message.chain) return;
  Entry* entry = entry_of(message.group, stream_of(message));
  if (entry == nullptr) return;
  // A new member relies on this to start the stream here (Receiver::may_start). A witness's mark
  // does not count, because its messages may never have come down this root's tree.
  message.chain.continues = predecessor_of(message) <= entry->passed;
  entry->passed = std::max(entry->passed, message.chain.index);
  entry->index = std::max(entry->index, entry->passed);
  entry->at = context_.now();
}

bool Ledgers::note(const Id& id, const Mark& mark) {
  Entry* entry = mark.index == 0 ? nullptr : entry_of(id, mark.stream);
  if (entry == nullptr || mark.index <= entry->index) return false;
  entry->index = mark.index;
  entry->at = std::max(entry->at, time_of(mark.age_ms, context_.now()));
  return true;
}

void Ledgers::note_gap(const Group& group, const Id& id) {
  if (applies_to(group)) set_gap(id, ledger_of(id), context_.now());
}

void Ledgers::note_bypass(const Group& group, const Id& id) {
  if (applies_to(group)) raise(id, ledger_of(id).bypassed_at, context_.now());
}

void Ledgers::note_witness(const Group& group, const Id& id, PeerRef publisher) {
  if (applies_to(group)) await(id, publisher);
}

void Ledgers::note_departure(const Group& group, const Id& id, PeerRef publisher) {
  Witness* witness = applies_to(group) ? witness_of(id, publisher) : nullptr;
  if (witness != nullptr) witness->state = Witness::State::ended;
}

// --- Changes of root ---

std::optional<Ledgers::Summary> Ledgers::summary(const Group& group, const Id& id) const {
  if (!applies_to(group)) return std::nullopt;
  Summary summary;
  const auto list = [&](PeerRef publisher, MonoTime published_at) {
    if (std::ranges::contains(summary.publishers, publisher)) return;
    if (summary.publishers.size() < wire::GroupState::publishers_max) {
      summary.publishers.push_back(publisher);
    } else {
      summary.gap_at = std::max(summary.gap_at, published_at);
    }
  };
  for (const wire::PathRef& path : group.paths()) list(path.publisher, context_.now());
  const Ledger* ledger = find_mapped(ledgers_, id);
  if (ledger == nullptr) return summary;
  summary.gap_at = std::max(summary.gap_at, ledger->gap_at);
  summary.bypassed_at = ledger->bypassed_at;
  const PeerTable& peers = context_.table.peers();
  for (const Entry& entry : ledger->entries) {
    const PeerRef publisher = peers.find(entry.stream.publisher);
    const bool can_answer = publisher && peers[publisher].incarnation == entry.stream.incarnation &&
                            !context_.has_ended(publisher);
    if (can_answer) {
      list(publisher, entry.at);
    } else if (summary.ended.size() < ended_streams_max) {
      summary.ended.push_back({entry.stream, entry.index, age_of(entry.at, context_.now())});
    } else {
      summary.gap_at = std::max(summary.gap_at, entry.at);
    }
  }
  for (const Witness& witness : ledger->witnesses)
    if (witness.state == Witness::State::awaited && witness.is_publisher)
      list(witness.peer, witness.since);
  return summary;
}

// The summary's gap matters only if the predecessor's copy does not come, which has the true one.
void Ledgers::succeed(const Group& group, const Id& id, const Summary& summary,
                      PeerRef predecessor) {
  const bool has_gap = summary.gap_at > context_.now() - lifetime();
  if (!applies_to(group)) return;
  for (const Mark& mark : summary.ended)
    if (std::chrono::milliseconds(mark.age_ms) < lifetime()) note(id, mark);
  if (summary.bypassed_at > context_.now() - lifetime())
    raise(id, ledger_of(id).bypassed_at, summary.bypassed_at);
  if (Ledger* earlier = find_mapped(ledgers_, id)) {
    for (Witness& witness : earlier->witnesses)
      if (witness.is_passed_on) witness.listed_by = predecessor;
    if (predecessor && !earlier->witnesses.empty()) await_copy(id, predecessor, has_gap);
  }
  if (summary.publishers.empty() && !has_gap) return;
  if (predecessor) {
    await_copy(id, predecessor, has_gap);
  } else if (has_gap) {
    set_gap(id, ledger_of(id), summary.gap_at);
  }
  for (const PeerRef publisher : summary.publishers) await(id, publisher, predecessor);
}

void Ledgers::await_copy(const Id& id, PeerRef predecessor, bool has_gap) {
  Witness* root = witness_of(id, predecessor);
  if (root == nullptr) return;
  const bool is_publisher = root->state == Witness::State::awaited && root->is_publisher;
  *root = {predecessor, context_.now(), {}, is_publisher || has_gap};
}

void Ledgers::handed_over(const Id& id, PeerRef successor) {
  Ledger* ledger = find_mapped(ledgers_, id);
  if (ledger == nullptr || context_.is_mute(successor)) return;
  send_copy(successor, id);
  for (Witness& witness : ledger->witnesses) witness.is_passed_on = true;
}

// --- Witnesses ---

Ledgers::Witness* Ledgers::witness_of(const Id& id, PeerRef peer) {
  Ledger& ledger = ledger_of(id);
  if (Witness* known = find_by(ledger.witnesses, peer, &Witness::peer)) return known;
  if (ledger.witnesses.size() >= witnesses_max) {
    std::erase_if(ledger.witnesses,
                  [](const Witness& one) { return one.state != Witness::State::awaited; });
  }
  if (ledger.witnesses.size() >= witnesses_max) {
    set_gap(id, ledger, context_.now());
    return nullptr;
  }
  return &ledger.witnesses.emplace_back(
      Witness{.peer = peer, .since = context_.now(), .state = Witness::State::heard});
}

void Ledgers::await(const Id& id, PeerRef publisher, PeerRef listed_by) {
  // This node's own history answers at once.
  if (publisher == context_.core.self) {
    if (const std::optional<Mark> own = source_.answered_mark_of(id)) note(id, *own);
    return;
  }
  Witness* witness = witness_of(id, publisher);
  if (witness == nullptr || witness->state == Witness::State::ended) return;
  if (witness->state == Witness::State::heard) *witness = {publisher, context_.now(), listed_by};
  if (!listed_by) witness->listed_by = {};
  witness->since = context_.now();
  witness->is_publisher = true;
  witness->is_passed_on = false;
}

bool Ledgers::may_ask(PeerRef peer) {
  if (unanswered_.size() > unanswered_max) unanswered_.clear();
  std::size_t& count = unanswered_[peer];
  ++count;
  return count <= unanswered_max || count % unanswered_sample == 0;
}

void Ledgers::ask_witnesses(const Id& id) {
  Ledger* ledger = find_mapped(ledgers_, id);
  if (ledger == nullptr) return;
  for (Witness& witness : ledger->witnesses) {
    const Witness* root = find_by(ledger->witnesses, witness.listed_by, &Witness::peer);
    const bool expects_copy = root != nullptr && root->state == Witness::State::awaited;
    if (witness.state == Witness::State::awaited && !expects_copy) ask(id, *ledger, witness);
  }
}

void Ledgers::ask(const Id& id, Ledger& ledger, Witness& witness) {
  const MonoTime now = context_.now();
  const Duration outage = context_.core.config.outage_max();
  // Silence counts only while the witness is being asked, so the wait starts anew after a pause.
  if (now > witness.wanted_at + outage / 2) witness.first_asked_at = now;
  witness.wanted_at = now;
  // The last words of a peer that has ended may still be on their way. A silent root must leave
  // time to ask the publishers instead.
  const bool is_mute = context_.is_mute(witness.peer);
  const Duration patience = is_mute                ? context_.heartbeat() / 4
                            : witness.is_publisher ? outage
                                                   : outage / 4;
  if (now >= witness.first_asked_at + patience) {
    witness.state = is_mute ? Witness::State::ended : Witness::State::heard;
    // A silent publisher may still be sending, so its gap reaches to the present.
    if (witness.is_publisher)
      set_gap(id, ledger, is_mute ? std::min(now, witness.since + outage) : now);
  } else if (!is_mute && now >= witness.asked_at + context_.retry_time(0) / 2 &&
             may_ask(witness.peer)) {
    witness.asked_at = now;
    context_.send(witness.peer, {id, encode(LedgerRequest{})});
  }
}

Publishers Ledgers::publishers(const Id& id) const {
  const Ledger* ledger = find_mapped(ledgers_, id);
  const Group* group = context_.table.find(id);
  const MonoTime now = context_.now();
  const MonoTime listed_since = group != nullptr ? group->listed_since : now;
  Publishers list{.is_final = true, .listed_ms = age_of(std::min(listed_since, now), now)};
  if (ledger == nullptr) return list;
  for (const Entry& entry : ledger->entries)
    if (entry.at + lifetime() > now)
      list.marks.push_back({entry.stream, entry.index, age_of(entry.at, now)});
  if (ledger->gap_at != MonoTime::min()) list.gap_age_ms = age_of(ledger->gap_at, now);
  if (ledger->bypassed_at != MonoTime::min())
    list.bypassed_age_ms = age_of(ledger->bypassed_at, now);
  list.is_final = !find_by(ledger->witnesses, Witness::State::awaited, &Witness::state);
  return list;
}

// The asker takes over the witnesses that this node awaits, so the copy need not be final.
void Ledgers::send_copy(PeerRef to, const Id& id) {
  LedgerCopy copy{publishers(id)};
  if (const std::optional<Mark> own = source_.answered_mark_of(id))
    copy.publishers.marks.push_back(*own);
  wire::RecoveryData data{id, encode(copy), context_.core.self};
  // Only urgent messages are flushed before a departing node closes its links.
  data.urgent = context_.core.departing;
  if (const Ledger* ledger = find_mapped(ledgers_, id)) {
    for (const Witness& witness : ledger->witnesses)
      if (witness.state == Witness::State::awaited && witness.is_publisher)
        data.peers.push_back(witness.peer);
  }
  context_.send(to, std::move(data));
}

void Ledgers::on_copy(PeerRef from, const wire::RecoveryData& data, const LedgerCopy& copy) {
  unanswered_.erase(from);
  Ledger* ledger = find_mapped(ledgers_, data.group);
  // Only a witness may add to the ledger.
  if (ledger == nullptr || !find_by(ledger->witnesses, from, &Witness::peer)) return;
  for (Witness& witness : ledger->witnesses) {
    const bool is_covered =
        witness.listed_by == from && !std::ranges::contains(data.peers, witness.peer);
    if ((witness.peer == from || is_covered) && witness.state == Witness::State::awaited)
      witness.state = Witness::State::heard;
  }
  // A witness that is known already is not awaited again, because two may name each other.
  for (const PeerRef peer : data.peers)
    if (!find_by(ledger->witnesses, peer, &Witness::peer)) await(data.group, peer);
  if (const auto gap_age_ms = copy.publishers.gap_age_ms)
    set_gap(data.group, *ledger, time_of(*gap_age_ms, context_.now()));
  if (const auto age_ms = copy.publishers.bypassed_age_ms)
    raise(data.group, ledger->bypassed_at, time_of(*age_ms, context_.now()));
  for (const Mark& mark : copy.publishers.marks) note(data.group, mark);
  context_.host.sources_changed(data.group);
}

void Ledgers::tick() {
  const MonoTime oldest = context_.now() - lifetime();
  for (const Id& id : expiries_.take_due(context_.now())) {
    Ledger& ledger = ledgers_.at(id);
    auto& entries = ledger.entries;
    auto& witnesses = ledger.witnesses;
    entries.erase(std::remove_if(entries.begin(), entries.end(),
                                 [&](const Entry& entry) { return entry.at <= oldest; }),
                  entries.end());
    std::erase_if(witnesses, [&](const Witness& witness) { return witness.since <= oldest; });
    if (entries.empty() && witnesses.empty() &&
        std::max(ledger.gap_at, ledger.bypassed_at) <= oldest) {
      ledgers_.erase(id);
    } else {
      expiries_.schedule(id, context_.now() + lifetime() / 4);
    }
    context_.host.sources_changed(id);
  }
  if (ledgers_.empty()) unanswered_.clear();
}

}  // namespace canopy::scribe::recovery
