#include "overlay/delivery/parts.hpp"

#include <algorithm>

#include "base/error_cause.hpp"
#include "overlay/scribe/common/housekeeping.hpp"

namespace canopy::delivery {

Parts::Parts(const interest::Host& host, std::shared_ptr<interest::Index> index, OnMissed on_missed,
             interest::NameRecords::Hooks name_hooks)
    : host_(host),
      index_(std::move(index)),
      on_missed_(std::move(on_missed)),
      names_(host_, *index_, rounds_, std::move(name_hooks),
             [this](std::vector<interest::Filter> texts) {
               advertiser_.on_news({.owner = host_.self(), .texts = std::move(texts)});
             }) {}

void Parts::depart() {
  constexpr std::size_t control_queue_share = std::size_t{1} << 20;
  urgent_bytes_left_ = control_queue_share;
  carrier().close();
  missed_.depart();
  notices_.flush(true);
  for (const wire::GroupName& name : advertiser_.routed_names()) last_.leave_to_root(name);
  flush();
  replicator_.depart();
  rounds_.depart();
  advertiser_.depart();
  receiver_.remove_all();
  distributor_.dispatcher().shut_down();
  flush();
}

interest::SendFrame Parts::sender() {
  return [this](PeerRef to, const interest::pb::Frame& frame, Buffer body) {
    if (to == host_.self()) {
      to_self_.emplace_back(frame, std::move(body));
      return;
    }
    // A request needs its reply address, so the entry of the inbox goes ahead of it.
    if (frame.has_delivery()) changes_.send_ahead(to);
    // A departing peer's last messages and loss reports must arrive before its goodbye, which
    // overtakes bulk data. They are therefore sent as urgent, up to a limit.
    constexpr std::size_t frame_cost = 256;
    const bool precedes_goodbye =
        urgent_bytes_left_ != 0 && (frame.has_last_of_route() || frame.has_missed());
    const std::size_t cost = precedes_goodbye ? frame_cost + frame.ByteSizeLong() + body.size() : 0;
    const bool urgent = precedes_goodbye && cost <= urgent_bytes_left_;
    if (urgent) urgent_bytes_left_ -= cost;
    host_.send(to, frame, std::move(body), urgent);
  };
}

interest::Replicator::Hooks Parts::replicator_hooks() {
  return {[this](const interest::Table::News& news, bool heard) { on_table_news(news, heard); },
          [this] { on_digest(); },
          [this] {
            if (!allows_treeless_routes()) on_missed_.trees();
          }};
}

void Parts::on_table_news(const interest::Table::News& news, bool heard) {
  missed_.on_news(news, heard);
  for (const interest::pb::Overdue& notice : news.overdue) {
    notices_.on_notice(notice, false);
    if (notice.peer() == host_.own_mark()) notices_.open_link(news.owner);
  }
  if (heard) notices_.on_heard(news.owner);
}

void Parts::on_digest() {
  missed_.on_digest();
  // A peer that returns from a partition may have no reason to send anything, so its sign of life
  // in the digest counts as hearing from it.
  if (notices_.has_notices_to_repeat()) {
    for (const PeerRef owner : table_.owners())
      if (table_.is_fresh(owner)) notices_.on_heard(owner);
  }
  on_missed_.trees();
}

Handbacks::Hooks Parts::handback_hooks() {
  return {[this](const std::string& creator, Buffer body, scribe::PublishCompletion done,
                 const scribe::PublishTerms& terms) {
            publish({"", creator}, 0, wire::AckMode::root, std::move(body), std::move(done), terms);
          },
          [this] {
            for (auto& [key, jobs] : distributor_.dispatcher().waiting_jobs())
              handbacks_.add({jobs.name, key.first}, std::move(jobs.batches), 0, nullptr);
            distributor_.dispatcher().shut_down();
            flush();
          },
          [this] {
            return distributor_.dispatcher().has_waiting_jobs() || distributor_.expects_jobs();
          },
          [this] { distributor_.dispatcher().stop_keeping_jobs(); }};
}

// Handles this peer's frames to itself, and sends what is due. A completion may call it again while
// it runs, in which case the outer call does one more pass.
void Parts::flush() {
  flush_again_ = true;
  if (flushing_) return;
  flushing_ = true;
  while (flush_again_ || !to_self_.empty()) {
    flush_again_ = false;
    for (; !to_self_.empty(); to_self_.pop_front())
      handle(host_.self(), to_self_.front().first, to_self_.front().second);
    distributor_.flush();
  }
  notices_.flush();
  flushing_ = false;
}

void Parts::publish(const wire::GroupName& name, std::uint64_t key, wire::AckMode ack, Buffer body,
                    scribe::PublishCompletion done, const scribe::PublishTerms& terms) {
  if (!replicator_.is_loading()) {
    held_bytes_ = 0;
    distributor_.publish(name, key, ack, std::move(body), std::move(done), terms);
    flush();
    return;
  }
  if (held_bytes_ >= host_.config.pending_bytes_max) {
    host_.scribe.break_chain(terms.chain);
    done({.error = errc::queue_full, .count = terms.count});
    return;
  }
  constexpr std::size_t held_publish_overhead = 512;
  held_bytes_ += body.size() + held_publish_overhead;
  replicator_.when_loaded([=, this] { publish(name, key, ack, body, done, terms); });
}

void Parts::copy_request(const wire::GroupName& name, std::uint64_t sequence, const Buffer& body,
                         const scribe::TokenKey& key) {
  replicator_.when_loaded([=, this] {
    distributor_.copy_request(name, sequence, body, key);
    flush();
  });
}

// --- Subscriptions ---

boost::system::error_code Parts::admit_filter(std::string_view text) {
  if (table_.is_usable() &&
      interest::has_room_for_filter(index_->filters() - index_->literal_routes(),
                                    advertiser_.filters(), interest::is_inbox(text)))
    return {};
  ++filters_refused_;
  return explained(
      errc::limit, ErrorCause::table_full,
      table_.is_usable()
          ? "the cluster has 200,000 patterns and queue members: use fewer, wider patterns"
          : "the interest table is full");
}

// Every peer learns of each route, which a large ring cannot afford for every name.
bool Parts::admits_route() {
  constexpr double ring_peers_max = 512;
  const bool admits = std::max(index_->literal_routes(), advertiser_.literal_routes()) <
                          interest::literal_routes_max &&
                      host_.ring_size() <= ring_peers_max;
  if (!admits) ++routes_refused_;
  return admits && !host_.config.creators;
}

std::uint64_t Parts::add_filter(interest::Filter filter, channel::Receiver::Member* member,
                                interest::Advertiser::Done done) {
  const bool is_route = filter.is_route();
  if (member && !is_route) filter.kind = interest::FilterKind::direct;
  const std::uint64_t id = advertiser_.add_filter(std::move(filter), std::move(done));
  if (member) receiver_.add(id, *member, is_route);
  return id;
}

void Parts::remove_filter(std::uint64_t id) {
  if (const interest::Filter* own = advertiser_.find_filter(id); own && own->is_literal_route())
    last_.leave_to_root(own->name);
  advertiser_.remove_filter(id);
  receiver_.remove(id);
  set_origin(id, 0);
  flush();
}

bool Parts::has_tree_since(const wire::GroupName& pattern, MonoTime time,
                           Duration uncertainty) const {
  const interest::Targets* targets = index_->find(pattern, false);
  if (!targets || !replicator_.is_loaded()) return false;
  return std::ranges::any_of(targets->subscribers, [&](const interest::Entry* entry) {
    // The entries of other peers seem younger by their time in transit. This peer's own need only
    // allow for cursors, which count whole milliseconds.
    const Duration error =
        entry->owner == host_.self() ? std::chrono::milliseconds(2) : host_.heartbeat();
    return !entry->is_route() && entry->since <= time + (entry->is_away() ? uncertainty : error);
  });
}

bool Parts::was_bypassed_despite(const wire::GroupName& name, MonoTime joined_at) const {
  const interest::NameCounts* counts =
      index_->find_name(interest::hash_name(name.creator, name.name));
  return counts && counts->bypassed_until > joined_at + host_.heartbeat();
}

bool Parts::awaits_member(const interest::Filter& queue_group) const {
  const interest::Targets* targets = index_->find(queue_group.name, queue_group.literal);
  return targets && std::ranges::any_of(targets->queues(), [&](const auto& queue) {
           return queue.name == queue_group.queue &&
                  std::ranges::any_of(queue.members, &interest::Entry::is_away);
         });
}

void Parts::room_changed(std::uint64_t member) {
  receiver_.room_changed(member);
  flush();
}

bool Parts::add_member(const Id& group, const wire::GroupName& name, bool reads_streams,
                       interest::Advertiser::Done done) {
  const bool is_reached = advertiser_.add_member(group, name, reads_streams);
  if (is_reached && index_->state() != interest::Index::State::loading) return true;
  replicator_.when_loaded([this, done = std::move(done)] { changes_.when_confirmed(done); });
  return false;
}

void Parts::group_changed(const wire::GroupName& name, bool restricted,
                          interest::Advertiser::Done done) {
  replicator_.when_loaded([=, this, done = std::move(done)] {
    const bool is_unmatched = advertiser_.add_definition(name, restricted);
    if (is_unmatched) return done();
    changes_.when_confirmed(done);
  });
}

// A publisher that was cut off when the access list was made has not heard of it, and may send the
// group's messages without a stamp. They are dropped here once the list is a heartbeat old.
bool Parts::is_restricted(std::uint64_t name_hash) const {
  const interest::NameCounts* counts =
      index_->has_restricted_names() ? index_->find_name(name_hash) : nullptr;
  return counts && counts->restricted != 0 &&
         counts->restricted_since <= host_.env.now() - host_.heartbeat();
}

Parts::Received Parts::receive(const wire::MessageId& publisher, const wire::Batch& batch,
                               const Recipient& recipient, Arrival arrival) {
  const MonoTime now = host_.env.now();
  wire::MessageId id = publisher;
  bool whole = true;
  const auto note = [&](const wire::NamedEntry& entry) {
    const std::uint64_t hash = interest::hash_text(entry.name, recipient.creator_hash);
    id.sequence = entry.number;
    if (is_restricted(hash)) {
      whole = false;
    } else if (arrival != Arrival::replayed && !Stamp::is_on(entry.content)) {
      last_.names().record(hash, id, entry.content, now);
    }
  };
  // Only the last message of each run with one name is noted.
  wire::NamedEntry latest;
  for (wire::BatchReader reader(batch.body.view(), batch.count); !reader.done();) {
    const std::string_view bytes = reader.next();
    if (!wire::NamedEntry::is_valid(bytes)) return {{}, batch.count};
    const wire::NamedEntry entry = wire::NamedEntry::parse(bytes);
    if (Stamp::is_on(entry.content)) whole = false;
    if (!latest.name.empty() && latest.name != entry.name) note(latest);
    latest = entry;
  }
  note(latest);
  return whole ? Received{batch} : select(batch, recipient, arrival);
}

// Returns the messages to which the recipient has a right. Those whose stamp does not admit it are
// no loss. A message that has waited must not outlive its group or its access list.
Parts::Received Parts::select(const wire::Batch& batch, const Recipient& recipient,
                              Arrival arrival) {
  wire::BatchWriter allowed;
  allowed.reserve(batch.body.size(), batch.count);
  std::uint64_t dropped = 0;
  bool has_withheld = false;
  bool is_unpaced = false;
  wire::GroupName name{{}, recipient.creator};
  const interest::NameRecord* record = nullptr;
  const auto is_outdated = [&](const Stamp& stamp, std::string_view of) {
    if (name.name != of) {  // Finding a record takes a cryptographic hash.
      name.name = of;
      record = names_.find(name);
    }
    return stamp.is_outdated(record);
  };
  for (wire::BatchReader reader(batch.body.view(), batch.count); !reader.done();) {
    const wire::NamedEntry entry = wire::NamedEntry::parse(reader.next());
    if (!Stamp::is_on(entry.content)) {
      if (is_restricted(interest::hash_text(entry.name, recipient.creator_hash))) {
        ++dropped;
      } else {
        entry.append_to(allowed);
      }
      continue;
    }
    const std::optional<Stamp> stamp = Stamp::parse(entry.content);
    if (stamp && !stamp->admits(recipient)) continue;
    if (stamp && stamp->content.empty()) {
      has_withheld = true;
    } else if (!stamp || (arrival != Arrival::live && is_outdated(*stamp, entry.name))) {
      ++dropped;
    } else {
      wire::NamedEntry{entry.number, entry.name, stamp->content}.append_to(allowed);
      is_unpaced |= stamp->is_unpaced;
    }
  }
  Received received{allowed.count() == 0 ? wire::Batch{} : allowed.finish()};
  received.is_unpaced = is_unpaced;
  if (dropped == 0 && !has_withheld) return received;
  ++missed_reports_;
  received.lost = dropped;
  return received;
}

// The limits have a margin, because other peers' tables may differ by a few routes, and because
// losses are reported some seconds late.
bool Parts::is_route_in_use(std::uint64_t id, MonoTime diverted_at) const {
  constexpr int diversion_heartbeats = 30;
  const interest::Filter* own = advertiser_.find_filter(id);
  if (!own || !index_->uses_routes() ||
      diverted_at > host_.env.now() - diversion_heartbeats * host_.heartbeat())
    return false;
  const interest::Targets* targets = index_->find(own->name, own->literal);
  const interest::NameCounts* counts =
      own->literal ? index_->find_name(interest::hash_name(own->name.creator, own->name.name))
                   : nullptr;
  return targets && targets->routes.size() <= route_peers_max * 3 / 4 &&
         (!counts || counts->created == 0);
}

// --- Events ---

bool Parts::on_multicast(const wire::Multicast& message) {
  if (!replicator_.on_multicast(message)) return carried_.on_multicast(message);
  flush();  // The update may have caused reports to this peer's own subscribers.
  return true;
}

void Parts::on_lost(const Id& group) {
  replicator_.on_lost(group);
  if (group == replicator_.group()) missed_.on_table_lost();
}

void Parts::on_data(PeerRef from, const wire::InterestData& data) {
  interest::pb::Frame frame;
  if (!frame.ParseFromArray(data.header.data(), static_cast<int>(data.header.size()))) return;
  handle(from, frame, data.body);
  flush();
}

void Parts::handle(PeerRef from, const interest::pb::Frame& frame, const Buffer& body) {
  using Frame = interest::pb::Frame;
  switch (frame.kind_case()) {
    case Frame::kDelivery:
      notices_.on_delivery(from);
      carried_.on_delivery(from, frame.delivery(), body);
      break;
    case Frame::kReceipt: distributor_.dispatcher().on_receipt(from, frame.receipt()); break;
    case Frame::kSubmission: rounds_.on_submission(from, frame.submission()); break;
    case Frame::kOutcome: rounds_.on_outcome(from, frame.outcome()); break;
    case Frame::kQuestion: early_start().on_question(from, frame.question()); break;
    case Frame::kAnswer: early_start().on_answer(from, frame.answer()); break;
    case Frame::kCarry:
      carrier().on_invitation(from, frame.offered_rate());
      carried_.join(from, frame.carry());
      break;
    case Frame::kCarrying: carrier().on_report(from, frame); break;
    case Frame::kLeaveCarrier: carried_.leave(from, frame.leave_carrier()); break;
    case Frame::kMissed: on_missed(from, frame.missed()); break;
    case Frame::kMissedReceipt: missed_.on_receipt(from, frame.missed_receipt()); break;
    case Frame::kTransfer: handbacks_.on_transfer(from, frame.transfer(), body); break;
    case Frame::kTransferAnswer: handbacks_.on_answer(from, frame.transfer_answer()); break;
    default:
      if (!last_.on_frame(from, frame, body)) replicator_.on_frame(from, frame);
  }
}

void Parts::on_missed(PeerRef from, const interest::pb::Missed& missed) {
  interest::pb::Frame receipt;
  receipt.set_missed_receipt(missed.number());
  if (missed.number() != 0) sender()(from, receipt, {});
  std::set<std::uint64_t> filters(missed.filters().begin(), missed.filters().end());
  std::set<std::uint64_t> names(missed.names().begin(), missed.names().end());
  for (const interest::pb::Doubt& doubt : missed.doubts())
    if (changes_.is_loss(doubt.version(), doubt.age_ms()))
      (doubt.is_filter() ? filters : names).insert(doubt.id());
  for (const std::uint64_t filter : filters) {
    const interest::Filter* own = advertiser_.find_filter(filter);
    if (own && !scribe::is_housekeeping(own->name)) ++missed_reports_;
    on_missed_.filter(filter);
    receiver_.report_missed(filter);
  }
  for (const interest::pb::Dropped& dropped : missed.dropped()) {
    const LossCause cause = dropped.congestion() ? LossCause::congestion : LossCause::peer_failure;
    receiver_.report_missed(dropped.filter(), dropped.count(), cause);
  }
  for (const std::uint64_t route : missed.diverted()) receiver_.report_diverted(route);
  for (const interest::pb::Overdue& notice : missed.overdue()) {
    if (notice.publisher() == host_.own_mark()) {
      notices_.settle_again(from);
    } else {
      notices_.on_notice(notice, true);
    }
  }
  if (missed.settled() != 0) notices_.on_settled(from, missed.settled());
  for (const Id& group : advertiser_.groups_named(names, true)) report_missed(group);
  names = {missed.bypassed_roots().begin(), missed.bypassed_roots().end()};
  for (const Id& id : advertiser_.groups_named(names, false)) host_.scribe.note_bypass(id);
}

void Parts::report_missed(const Id& group) {
  ++missed_reports_;
  on_missed_.group(group);
}

// An ordered group was created, and its root has put it into the table in time. Only a publisher
// can therefore know of a loss in it.
void Parts::report_overtaken(const Id& group) {
  if (!host_.scribe.history(group)) report_missed(group);
}

void Parts::tick() {
  names_.tick();
  replicator_.tick();
  advertiser_.tick();
  rounds_.tick();
  receiver_.tick();
  carried_.tick();
  distributor_.tick();
  notices_.tick();
  last_.tick();
  flush();
  handbacks_.tick();
}

void Parts::add_counters(const CounterSink& add) const {
  add(filters_refused_,
      {"pattern.filters_refused", "Patterns and queue members refused at the cluster's limit.",
       warns("limit", "patterns or queue members were refused at the cluster's limit",
             "Replace many narrow patterns by fewer wide ones.")});
  add(missed_reports_,
      {"pattern.missed_reports", "Times that a publisher may have passed a subscriber by.",
       warns("loss", "publishers may have passed subscribers by", remedies::path)});
  add(names_.size(), {"pattern.created_names", "Created or deleted names that this peer remembers.",
                      as_gauge("pattern_created_names")});
  add(index_->filters() - names_.subjects(),
      {"pattern.table_filters", "Patterns and queue members in the interest table.",
       as_gauge("pattern_table_filters")});
  add(table_.names(), {"pattern.table_names", "Entries for groups in the interest table.",
                       as_gauge("pattern_table_names")});
  add(table_.is_usable() ? 0U : 1U,
      {"pattern.table_full", "1 while the interest table is full, and new patterns are refused.",
       as_gauge("pattern_table_full")});
  add(distributor_.dispatcher().reassigned(),
      {"pattern.messages_reassigned", "Messages that a queue member did not take at first."});
  add(handbacks_.handed_back(),
      {"work.handed_back", "Messages that a worker left undone, and another member took."});
  add(handbacks_.discarded(),
      {"work.discarded", "Messages that a worker left undone, and no other member could take.",
       warns("loss", "workers stopped, and no other member could take their jobs",
             "Keep another worker running during a restart, or use a queue.")});
  add(distributor_.unassigned(),
      {"work.unassigned",
       "Published messages that a queue group missed because its members failed.",
       warns("loss", "messages missed subscribers that had left or stopped answering",
             "Check the workers' daemons. Use a queue for work that must not be lost.")});
  add(distributor_.routed(),
      {"route.messages_direct", "Messages sent straight to their subscribers' peers."});
  add(distributor_.diverted(),
      {"route.messages_diverted", "Messages sent through a tree although it has routes."});
  add(routes_refused_,
      {"route.entries_refused",
       "Subscriptions without a route, because of the size of the ring or table."});
  add(distributor_.dispatcher().channels().carrier().carried(),
      {"route.messages_carried", "Messages on routes that their receivers relayed."});
  add(rounds_.started(),
      {"pattern.rounds", "Rounds of the interest table that this peer has started."});
  add(rounds_.incomplete(),
      {"pattern.rounds_incomplete", "Interest rounds that not all peers confirmed in time."});
}

}  // namespace canopy::delivery
