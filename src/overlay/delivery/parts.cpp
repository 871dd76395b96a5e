#include "overlay/delivery/parts.hpp"

#include <algorithm>

#include "base/error_cause.hpp"
#include "overlay/interest/member_rank.hpp"
#include "overlay/scribe/common/housekeeping.hpp"

namespace canopy::delivery {

Parts::Parts(const interest::Host& host, std::shared_ptr<interest::Index> index, OnMissed on_missed)
    : host_(host), index_(std::move(index)), on_missed_(std::move(on_missed)) {}

void Parts::depart() {
  missed_.depart();
  replicator_.depart();
  rounds_.depart();
  advertiser_.depart();
  receiver_.remove_all();
  distributor_.dispatcher().shut_down();
  flush();
}

interest::SendFrame Parts::sender() {
  return [this](PeerRef to, const interest::pb::Frame& frame, Buffer body) {
    if (to == host_.self()) return static_cast<void>(to_self_.emplace_back(frame, std::move(body)));
    // A request carries its return address: the entry of the inbox goes ahead of it.
    if (frame.has_delivery()) changes_.send_ahead(to);
    host_.send(to, frame, std::move(body));
  };
}

interest::Replicator::Hooks Parts::replicator_hooks() {
  return {[this](const interest::Table::News& news, bool heard) {
            missed_.on_news(news, heard);
            if (news.skipped_routes) receiver_.report_missed_to_routes();
          },
          [this] {
            missed_.on_digest();
            on_missed_.trees();
          },
          [this] {
            if (!allows_treeless_routes()) on_missed_.trees();
          }};
}

Handbacks::Hooks Parts::handback_hooks() {
  return {[this](const std::string& creator, Buffer body, scribe::PublishCompletion done,
                 const scribe::PublishTerms& terms) {
            publish({"", creator}, 0, wire::AckMode::root, std::move(body), std::move(done), terms);
          },
          [this] {
            distributor_.dispatcher().shut_down();
            flush();
          }};
}

void Parts::flush() {
  flush_again_ = true;
  if (std::exchange(flushing_, true)) return;
  while (std::exchange(flush_again_, false) || !to_self_.empty()) {
    for (; !to_self_.empty(); to_self_.pop_front())
      handle(host_.self(), to_self_.front().first, to_self_.front().second);
    distributor_.flush();
  }
  changes_.report_skipped(distributor_.dispatcher().take_skipped());
  flushing_ = false;
}

void Parts::publish(const wire::GroupName& name, std::uint64_t key, wire::AckMode ack, Buffer body,
                    scribe::PublishCompletion done, const scribe::PublishTerms& terms) {
  if (!replicator_.is_loading()) {
    held_bytes_ = 0;
    distributor_.publish(name, key, ack, std::move(body), std::move(done), terms);
    return flush();
  }
  if (held_bytes_ >= host_.config.pending_bytes_max) {
    host_.scribe.break_chain(terms.chain);
    return done({.error = errc::queue_full, .count = terms.count});
  }
  held_bytes_ += body.size() + 512;
  replicator_.when_loaded([=, this] { publish(name, key, ack, body, done, terms); });
}

// --- Subscriptions ---

boost::system::error_code Parts::admit_filter(std::string_view text) {
  if (interest::has_room_for_filter(index_->filters() - index_->literal_routes(),
                                    advertiser_.filters(), interest::is_inbox(text)))
    return {};
  ++filters_refused_;
  return explained(errc::limit, ErrorCause::table_full,
                   "the cluster has 200,000 patterns and queue members: use fewer, wider patterns");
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
  filter.direct = member != nullptr && !filter.route;
  const bool is_route = filter.route;
  filter.id = 0;
  if (filter.identity != 0) {
    filter.id = interest::id_with_rank(host_.env.peers()[host_.self()], filter.identity);
    // Another member of this peer may have the same identity.
    if (receiver_.contains(filter.id)) filter.id += ++namesakes_;
  }
  const MonoTime not_before = receiver_.reusable_at(filter.id);
  const std::uint64_t id = advertiser_.add_filter(std::move(filter), std::move(done), not_before);
  if (member) receiver_.add(id, *member, is_route);
  return id;
}

void Parts::remove_filter(std::uint64_t id) {
  if (const interest::Filter* own = advertiser_.find_filter(id); own && own->route && own->literal)
    leave_last_to_root(own->name);
  advertiser_.remove_filter(id);
  receiver_.remove(id);
  set_origin(id, 0);
  flush();
}

void Parts::room_changed(std::uint64_t member) {
  receiver_.room_changed(member);
  flush();
}

bool Parts::add_member(const Id& group, const wire::GroupName& name, bool counted,
                       interest::Advertiser::Done done) {
  if (advertiser_.add_member(group, name, counted) &&
      index_->state() != interest::Index::State::loading)
    return true;
  replicator_.when_loaded([this, done = std::move(done)] { changes_.when_confirmed(done); });
  return false;
}

void Parts::group_changed(const wire::GroupName& name, bool restricted,
                          interest::Advertiser::Done done) {
  replicator_.when_loaded([=, this, done = std::move(done)] {
    const auto rematch = [=, this] { matcher().group_changed(name, done); };
    if (advertiser_.add_definition(name, restricted)) {
      // No filter matches the name. A later one makes publishers announce it again.
      return index_->state() == interest::Index::State::current ? done() : rematch();
    }
    changes_.when_confirmed(rematch);
  });
}

wire::Batch Parts::receive(const wire::MessageId& publisher, const wire::Batch& batch,
                           std::uint64_t creator_hash) {
  // A publisher that was cut off when the access list was made has not heard of it.
  const auto is_restricted = [&](std::uint64_t hash) {
    const interest::NameCounts* counts =
        index_->has_restricted_names() ? index_->find_name(hash) : nullptr;
    return counts && counts->restricted != 0 &&
           counts->restricted_since <= host_.env.now() - host_.heartbeat();
  };
  wire::MessageId id = publisher;
  bool whole = true;
  const auto note = [&](const wire::NamedEntry& entry) {
    const std::uint64_t hash = interest::hash_text(entry.name, creator_hash);
    id.sequence = entry.number;
    if (is_restricted(hash)) {
      whole = false;
    } else {
      last_names_.record(hash, id, entry.content);
    }
  };
  wire::NamedEntry latest;
  for (wire::BatchReader reader(batch.body.view(), batch.count); !reader.done();) {
    const std::string_view bytes = reader.next();
    if (!wire::NamedEntry::is_valid(bytes)) return {};
    const wire::NamedEntry entry = wire::NamedEntry::parse(bytes);
    if (!latest.name.empty() && latest.name != entry.name) note(latest);
    latest = entry;
  }
  note(latest);
  if (whole) return batch;
  ++missed_reports_;
  wire::BatchWriter allowed;
  for (wire::BatchReader reader(batch.body.view(), batch.count); !reader.done();) {
    const wire::NamedEntry entry = wire::NamedEntry::parse(reader.next());
    if (!is_restricted(interest::hash_text(entry.name, creator_hash))) entry.append_to(allowed);
  }
  return allowed.count() == 0 ? wire::Batch{} : allowed.finish();
}

void Parts::leave_last_to_root(const wire::GroupName& name) {
  const std::uint64_t hash = interest::hash_name(name.creator, name.name);
  const interest::NameCounts* counts = index_->find_name(hash);
  const std::string_view record = last_names_.find(hash);
  if (!record.empty() && counts && counts->root) {
    interest::pb::Frame frame;
    frame.set_last_of_route(scribe::group_id(name, Id::bits).to_bytes().data(), Id::byte_count);
    sender()(counts->root, frame, Buffer::copy_of(record));
  }
  last_names_.forget(hash);
}

// A root that counts the messages again may have a later one.
void Parts::keep_last(std::string_view group, const Buffer& record) {
  std::optional<wire::Multicast> message = LastNames::decode(record);
  Id::Bytes bytes{};
  if (!message || group.size() != bytes.size()) return;
  std::ranges::copy(group, bytes.begin());
  message->group = Id::from_bytes(bytes);
  const wire::GroupState* state = host_.scribe.root_state(message->group);
  if (!state || state->created) return;
  const interest::NameCounts* counts =
      index_->find_name(interest::hash_name(state->name.creator, state->name.name));
  if ((counts && counts->waived != 0) ||
      !host_.scribe.view(message->group).value_or(scribe::GroupView{}).last)
    host_.scribe.keep_last(std::move(*message));
}

void Parts::last(const wire::GroupName& name, bool from_routes,
                 std::function<void(const std::optional<wire::Multicast>&)> done) {
  const interest::NameCounts* counts =
      index_->find_name(interest::hash_name(name.creator, name.name));
  index_->match(name.creator, name.name, matches_);
  const interest::Entry* oldest = nullptr;
  for (const interest::Targets* targets : matches_) {
    if (from_routes && !targets->literal) continue;
    for (const interest::Entry* filter : from_routes ? targets->routes : targets->subscribers)
      if (!oldest || filter->since < oldest->since) oldest = filter;
  }
  if (!oldest || (counts && counts->created != 0)) return done(std::nullopt);
  interest::pb::Frame frame;
  interest::pb::LastRequest& request = *frame.mutable_last_request();
  request.set_number(++last_call_);
  request.set_creator(name.creator);
  request.set_name(name.name);
  last_calls_[last_call_] = {
      host_.env.wake_after(host_.heartbeat() + host_.pastry.round_trips().for_answer()),
      std::move(done)};
  sender()(oldest->owner, frame, {});
  flush();
}

// --- Events ---

bool Parts::ready_to_publish(const Id& group, const wire::GroupName& name) {
  const bool bypassed = index_->state() != interest::Index::State::current;
  if ((!bypassed && index_->filters() == 0) || scribe::is_internal(name)) return true;
  if (index_->hides(name.creator, name.name)) return true;
  index_->match(name.creator, name.name, matches_);
  const auto is_wanted = [&](interest::Scope scope) {
    return std::ranges::any_of(matches_, [&](const interest::Targets* targets) {
      return !targets->subscribers.empty() &&
             targets->starts_with_wildcard == (scope == interest::Scope::all_names);
    });
  };
  const bool narrow = bypassed || is_wanted(interest::Scope::first_segment);
  const bool wide = is_wanted(interest::Scope::all_names);
  const bool ready =
      !narrow || directories_.ready_to_publish(group, name, interest::Scope::first_segment);
  return (!wide || directories_.ready_to_publish(group, name, interest::Scope::all_names)) && ready;
}

bool Parts::on_multicast(const wire::Multicast& message) {
  if (!replicator_.on_multicast(message))
    return carried_.on_multicast(message) || directories_.on_multicast(message);
  flush();  // reports to this peer's own subscribers
  return true;
}

void Parts::on_lost(const Id& group, LossCause cause) {
  replicator_.on_lost(group);
  if (group == replicator_.group()) {
    missed_.on_table_lost();
    receiver_.report_missed_to_routes();  // see Changes::report_skipped()
  }
  directories_.on_lost(group, cause);
}

void Parts::on_detached(const Id& group, boost::system::error_code reason) {
  replicator_.on_detached(group);
  directories_.on_detached(group, reason);
}

void Parts::on_data(PeerRef from, const wire::InterestData& data) {
  interest::pb::Frame frame;
  if (!frame.ParseFromArray(data.header.data(), static_cast<int>(data.header.size()))) return;
  handle(from, frame, data.body);
  flush();
}

void Parts::handle(PeerRef from, const interest::pb::Frame& frame, const Buffer& body) {
  if (frame.has_delivery()) return carried_.on_delivery(from, frame.delivery(), body);
  if (frame.has_receipt()) return distributor_.dispatcher().on_receipt(from, frame.receipt());
  if (frame.has_submission()) return rounds_.on_submission(from, frame.submission());
  if (frame.has_outcome()) return rounds_.on_outcome(from, frame.outcome());
  if (frame.has_question()) return early_start().on_question(from, frame.question());
  if (frame.has_answer()) return early_start().on_answer(from, frame.answer());
  if (frame.has_carry()) return carried_.join(from, frame.carry());
  if (frame.has_carrying())
    return distributor_.dispatcher().channels().carriers().on_joined(from, frame.carrying());
  if (frame.has_missed()) return on_missed(from, frame.missed());
  if (frame.has_missed_receipt()) return missed_.on_receipt(from, frame.missed_receipt());
  if (frame.has_transfer()) return handbacks_.on_transfer(from, frame.transfer(), body);
  if (frame.has_transfer_answer()) return handbacks_.on_answer(from, frame.transfer_answer());
  if (frame.has_last_of_route()) return keep_last(frame.last_of_route(), body);
  if (frame.has_last_request()) {
    const interest::pb::LastRequest& request = frame.last_request();
    interest::pb::Frame reply;
    reply.set_last_reply(request.number());
    sender()(
        from, reply,
        Buffer::copy_of(last_names_.find(interest::hash_name(request.creator(), request.name()))));
  } else if (frame.has_last_reply()) {
    if (const auto call = last_calls_.extract(frame.last_reply()))
      call.mapped().done(LastNames::decode(body));
  } else {
    replicator_.on_frame(from, frame);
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
  for (const Id& group : advertiser_.groups_named(names, true)) report_missed(group);
  names = {missed.bypassed_roots().begin(), missed.bypassed_roots().end()};
  for (const Id& id : advertiser_.groups_named(names, false)) host_.scribe.expire_positions(id);
}

void Parts::report_missed(const Id& group) {
  ++missed_reports_;
  on_missed_.group(group);
}

// A created group's root has put it in the table in time, so only a publisher can know of a loss.
void Parts::report_overtaken(const Id& group) {
  if (!host_.scribe.history(group)) report_missed(group);
}

void Parts::tick() {
  replicator_.tick();
  advertiser_.tick();
  rounds_.tick();
  known_logs_.tick();
  directories_.tick();
  receiver_.tick();
  carried_.tick();
  distributor_.tick();
  while (!last_calls_.empty() && last_calls_.begin()->second.deadline <= host_.env.now())
    last_calls_.extract(last_calls_.begin()).mapped().done(std::nullopt);
  if (!last_calls_.empty()) host_.env.wake_at(last_calls_.begin()->second.deadline);
  flush();
  handbacks_.tick();
}

Counters Parts::counters() const {
  return {directories_.requests(),
          directories_.timeouts(),
          filters_refused_,
          missed_reports_ + directories_.missed_reports(),
          index_->filters(),
          table_.names(),
          index_->state() == interest::Index::State::current ? 0U : 1U,
          distributor_.dispatcher().reassigned(),
          handbacks_.handed_back(),
          handbacks_.discarded(),
          distributor_.unassigned(),
          distributor_.routed(),
          distributor_.diverted(),
          routes_refused_,
          distributor_.dispatcher().channels().carriers().carried(),
          rounds_.started(),
          rounds_.incomplete()};
}

void Parts::collect_peers(std::vector<PeerRef>& in_use) const {
  table_.collect_peers(in_use);
  rounds_.collect_peers(in_use);
  changes_.collect_peers(in_use);
  missed_.collect_peers(in_use);
  replicator_.collect_peers(in_use);
  distributor_.collect_peers(in_use);
  receiver_.collect_peers(in_use);
  carried_.collect_peers(in_use);
  handbacks_.collect_peers(in_use);
}

}  // namespace canopy::delivery
