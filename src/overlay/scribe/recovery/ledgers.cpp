#include "overlay/scribe/recovery/ledgers.hpp"

namespace canopy::scribe::recovery {
namespace {

constexpr std::size_t ledger_entries_max = Inbox::streams_max / 2;
// After this many requests, a silent peer gets only one in `unanswered_sample`.
constexpr std::size_t unanswered_max = 4096;
constexpr std::size_t unanswered_sample = 64;
constexpr std::size_t covered_roots_max = 4;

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

void Ledgers::set_gap(const Id& id, Ledger& ledger, MonoTime time) {
  const bool had_gap = ledger.gap_at > context_.now() - lifetime();
  ledger.gap_at = std::max(ledger.gap_at, time);
  // A ledger with a gap has no sources, so only the first gap changes them.
  if (!had_gap) context_.host.sources_changed(id);
}

void Ledgers::note(const Group& group, wire::Multicast& message) {
  // Patterns get the messages of a log's subjects from their own trees.
  if (!applies_to(group) || (message.stored && message.in_filters)) return;
  // A message without a chain belongs to no stream, so no entry can stand for it.
  if (!message.chain) return note_gap(group, message.group);
  Entry* entry = entry_of(message.group, stream_of(message));
  if (entry == nullptr) return;
  // A new member relies on this to start the stream here (Receiver::may_start). A witness's mark
  // does not count, because its messages may never have come down this root's tree.
  message.chain.continues = predecessor_of(message) <= entry->numbered;
  entry->numbered = std::max(entry->numbered, message.chain.index);
  entry->index = std::max(entry->index, entry->numbered);
  entry->at = context_.now();
}

bool Ledgers::note(const Id& id, const Mark& mark, bool is_numbered) {
  Entry* entry = mark.index == 0 ? nullptr : entry_of(id, mark.stream);
  if (entry == nullptr) return false;
  if (is_numbered) entry->numbered = std::max(entry->numbered, mark.index);
  if (mark.index <= entry->index) return false;
  entry->index = mark.index;
  entry->at = std::max(entry->at, time_of(mark.age_ms, context_.now()));
  return true;
}

void Ledgers::note_returned_loan(const Group& group, const wire::LoanCall& call) {
  if (!applies_to(group)) return;
  // A member that gives a loan back names its borrower, who alone knows where the stream ends.
  if (!call.children.empty()) return await(call.group, call.children.front());
  const PeerDescriptor& borrower = context_.table.peers()[call.origin];
  note(call.group, {{borrower.id, borrower.incarnation, call.chain.stream}, call.chain.index},
       true);
  if (!call.chain && call.number != 0) note_gap(group, call.group);
}

void Ledgers::note_gap(const Group& group, const Id& id) {
  if (applies_to(group)) set_gap(id, ledger_of(id), context_.now());
}

void Ledgers::note_witness(const Group& group, const Id& id, PeerRef peer) {
  if (peer && applies_to(group)) await(id, peer);
}

std::optional<std::vector<std::uint64_t>> Ledgers::sources(const Group& group, const Id& id) const {
  if (!applies_to(group)) return std::nullopt;
  std::vector<std::uint64_t> marks;
  const Ledger* ledger = find_mapped(ledgers_, id);
  if (ledger == nullptr) return marks;
  if (std::max(ledger->gap_at, ledger->unlisted_at) > context_.now() - lifetime() ||
      ledger->entries.size() > 2 * wire::GroupState::publishers_max)
    return std::nullopt;
  for (const Entry& entry : ledger->entries)
    marks.push_back(boot_mark(entry.stream.publisher, entry.stream.incarnation));
  for (const Witness& witness : ledger->witnesses) {
    if (witness.state == Witness::State::awaited && !is_covered(*ledger, witness.peer))
      marks.push_back(context_.core.boot_mark_of(witness.peer));
  }
  return marks;
}

// If all publishers that the failed root had listed are alive, they replace it as witnesses, and it
// is covered. Otherwise only that root can complete the ledger. No gap is set yet, because it may
// return: ask_witnesses() sets one when it gives that root up.
void Ledgers::succeed(const Group& group, const Id& id, std::uint64_t listing_root,
                      std::span<const std::uint64_t> listed) {
  if (!applies_to(group)) return;
  Ledger& ledger = ledger_of(id);
  ledger.covered_roots.clear();
  wire::Peers publishers;
  for (const std::uint64_t mark : listed) publishers.push_back(context_.core.live_peer(mark));
  if (listing_root == 0 || std::ranges::count(publishers, PeerRef{}) != 0) {
    ledger.unlisted_at = context_.now();
    return;
  }
  ledger.covered_roots.push_back(listing_root);
  ledger.known_since = context_.now() - lifetime();
  for (const PeerRef publisher : publishers) await(id, publisher);
}

bool Ledgers::is_covered(const Ledger& ledger, PeerRef peer) const {
  return std::ranges::count(ledger.covered_roots, context_.core.boot_mark_of(peer)) != 0;
}

void Ledgers::await(const Id& id, PeerRef peer) {
  // This node's own history answers at once.
  if (peer == context_.core.self) {
    if (const std::optional<Mark> own = source_.mark_of(id)) note(id, *own, false);
    return;
  }
  Ledger& ledger = ledger_of(id);
  if (Witness* known = find_by(ledger.witnesses, peer, &Witness::peer)) {
    if (known->state == Witness::State::heard) *known = {peer, context_.now()};
    if (known->state == Witness::State::awaited) known->since = context_.now();
    return context_.host.sources_changed(id);
  }
  if (ledger.witnesses.size() >= witnesses_max) {
    std::erase_if(ledger.witnesses,
                  [](const Witness& one) { return one.state != Witness::State::awaited; });
  }
  // A witness that cannot be remembered will never be asked.
  if (ledger.witnesses.size() >= witnesses_max) return set_gap(id, ledger, context_.now());
  ledger.witnesses.push_back({peer, context_.now()});
  context_.host.sources_changed(id);
}

// --- Handovers ---

void Ledgers::describe(wire::GroupState& state) const {
  const Group* group = context_.table.find(state.group);
  if (group == nullptr || group->root_since == never) return;
  // The value 0 stands for an unknown time.
  state.served_ms = std::max(age_of(group->root_since, context_.now()), 1U);
  state.has_ledger = ledgers_.contains(state.group);
}

void Ledgers::handed_over(Group& group, const Id& id, PeerRef successor) {
  group.root_since = never;
  Ledger* ledger = find_mapped(ledgers_, id);
  if (ledger == nullptr || context_.is_mute(successor)) return;
  send_copy(successor, id, true);
  ledger->covered_roots.clear();
  // If this node becomes the root again, the wait for each witness starts anew.
  for (Witness& witness : ledger->witnesses) witness.wanted_at = MonoTime::min();
}

void Ledgers::take_over(Group& group, PeerRef from, const wire::GroupState& state,
                        MonoTime root_since) {
  const MonoTime now = context_.now();
  // A sender that has already handed the group over once no longer knows how long it has served.
  const bool is_unknown = state.served_ms == 0;
  const MonoTime theirs = time_of(is_unknown ? UINT32_MAX : state.served_ms, now);
  // Two roots that have served side by side for long may have forgotten their early publishers.
  const MonoTime both_serve_since = std::max(root_since, theirs);
  if (is_unknown || both_serve_since < now - context_.core.config.retention)
    note_gap(group, state.group);
  group.root_since = std::min(root_since, theirs);
  if (state.has_ledger) note_witness(group, state.group, from);
  // The borrower of a loan that this root does not continue has numbered messages by itself.
  if (state.loan != group.loan()) note_witness(group, state.group, state.loan.holder);
}

// --- Witnesses ---

bool Ledgers::may_ask(PeerRef peer) {
  if (unanswered_.size() > unanswered_max) unanswered_.clear();
  std::size_t& count = unanswered_[peer];
  ++count;
  return count <= unanswered_max || count % unanswered_sample == 0;
}

void Ledgers::ask_witnesses(const Id& id) {
  Ledger* ledger = find_mapped(ledgers_, id);
  if (ledger == nullptr) return;
  const MonoTime now = context_.now();
  const Duration patience = context_.core.config.outage_max();
  const bool expects_copy = std::ranges::any_of(ledger->witnesses, [this](const Witness& one) {
    return one.state == Witness::State::awaited && !context_.is_mute(one.peer);
  });
  for (Witness& witness : ledger->witnesses) {
    if (witness.state != Witness::State::awaited) continue;
    // Silence counts only while the witness is being asked, so the wait starts anew after a pause.
    if (now > witness.wanted_at + patience / 2) witness.first_asked_at = now;
    witness.wanted_at = now;
    const bool is_mute = context_.is_mute(witness.peer);
    // The copy of a root that hands over may cover this witness.
    if (is_mute && expects_copy && now < witness.first_asked_at + context_.heartbeat()) continue;
    // A covered witness is given up before the members would lose patience and report a loss.
    const bool covered = is_covered(*ledger, witness.peer);
    if (is_mute || now >= witness.first_asked_at + (covered ? patience * 3 / 4 : patience)) {
      witness.state = is_mute ? Witness::State::ended : Witness::State::heard;
      // What only this witness knew is missing now. A silent one may still be numbering messages,
      // so its gap reaches to the present.
      if (!covered) set_gap(id, *ledger, is_mute ? std::min(now, witness.since + patience) : now);
    } else if (now >= witness.asked_at + context_.retry_time(0) / 2) {
      const bool is_allowed = may_ask(witness.peer);
      if (!is_allowed) continue;
      witness.asked_at = now;
      context_.send(witness.peer, {id, encode(LedgerRequest{})});
    }
  }
}

Publishers Ledgers::publishers(const Id& id) const {
  const Ledger* ledger = find_mapped(ledgers_, id);
  const Group* group = context_.table.find(id);
  const MonoTime now = context_.now();
  const MonoTime known_since = std::min(
      {group != nullptr ? group->root_since : now, ledger != nullptr ? ledger->known_since : now});
  Publishers list{.is_final = true, .known_ms = age_of(known_since, now)};
  if (ledger == nullptr) return list;
  for (const Entry& entry : ledger->entries)
    if (entry.at + lifetime() > now)
      list.marks.push_back(
          {entry.stream, entry.index, age_of(entry.at, now), entry.numbered == entry.index});
  if (ledger->gap_at != MonoTime::min()) list.gap_age_ms = age_of(ledger->gap_at, now);
  list.is_final = !find_by(ledger->witnesses, Witness::State::awaited, &Witness::state);
  return list;
}

void Ledgers::send_copy(PeerRef to, const Id& id, bool handover) {
  LedgerCopy copy{publishers(id)};
  const Group* group = context_.table.find(id);
  // A node that still serves as a root may number more messages, so the asker must ask again. The
  // witnesses that this node awaits do not matter here, because the asker takes them over.
  copy.publishers.is_final = handover || group == nullptr || !group->serves_as_root();
  // A borrower or a listed publisher is asked for the sake of its own stream.
  if (const std::optional<Mark> own = handover ? std::nullopt : source_.mark_of(id))
    copy.publishers.marks.push_back(*own);
  const Ledger* ledger = find_mapped(ledgers_, id);
  if (handover && ledger != nullptr) copy.covered_roots = ledger->covered_roots;
  if (handover && context_.core.departing)
    copy.covered_roots.push_back(context_.core.boot_mark_of(context_.core.self));
  // Only a successor continues the list.
  if (!handover) copy.publishers.known_ms.reset();
  wire::RecoveryData data{id, encode(copy), context_.core.self};
  // Only urgent messages are flushed before a departing node closes its links.
  data.urgent = handover && context_.core.departing;
  if (ledger != nullptr) {
    for (const Witness& witness : ledger->witnesses)
      if (witness.state == Witness::State::awaited) data.peers.push_back(witness.peer);
  }
  context_.send(to, std::move(data));
}

void Ledgers::on_copy(PeerRef from, const wire::RecoveryData& data, const LedgerCopy& copy) {
  unanswered_.erase(from);
  Ledger* ledger = find_mapped(ledgers_, data.group);
  Witness* witness = ledger != nullptr ? find_by(ledger->witnesses, from, &Witness::peer) : nullptr;
  // Only a witness may add to the ledger.
  if (witness == nullptr) return;
  const auto& [marks, gap_age_ms, is_final, known_ms] = copy.publishers;
  if (known_ms)
    ledger->known_since = std::min(ledger->known_since, time_of(*known_ms, context_.now()));
  if (is_final) witness->state = Witness::State::heard;
  auto& covered = ledger->covered_roots;
  // A covered root that answers was only out of reach, and may have numbered more since.
  std::erase(covered, context_.core.boot_mark_of(from));
  for (const std::uint64_t mark : copy.covered_roots)
    if (mark != context_.core.boot_mark_of(context_.core.self)) covered.push_back(mark);
  if (covered.size() > covered_roots_max)
    covered.erase(covered.begin(), covered.end() - covered_roots_max);
  if (gap_age_ms) set_gap(data.group, *ledger, time_of(*gap_age_ms, context_.now()));
  // The sender's witnesses become this ledger's. One that is known already is not awaited again,
  // because two witnesses may name each other.
  for (const PeerRef peer : data.peers)
    if (!find_by(ledger->witnesses, peer, &Witness::peer)) await(data.group, peer);
  for (const Mark& mark : marks) note(data.group, mark, false);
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
        std::max(ledger.gap_at, ledger.unlisted_at) <= oldest) {
      ledgers_.erase(id);
    } else {
      expiries_.schedule(id, context_.now() + lifetime() / 4);
    }
    context_.host.sources_changed(id);
  }
  if (ledgers_.empty()) unanswered_.clear();
}

}  // namespace canopy::scribe::recovery
