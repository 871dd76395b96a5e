#include "overlay/interest/name_records.hpp"

#include <algorithm>
#include <numeric>

#include "overlay/interest/table.hpp"
#include "overlay/scribe/common/access.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/wire/durable_messages.hpp"

namespace canopy::interest {
namespace {

// The file is rewritten when it holds twice as many records as there are names, plus this number.
constexpr std::size_t replaced_records_min = 4096;
// Even a clock that is far ahead must leave room for later generations.
constexpr std::int64_t clock_seconds_max = 0xf000'0000;

NameKey record_key(const Id& group, const wire::GroupName& name) {
  return {hash_name(name.creator, name.name), group.high64()};
}

NameKey record_key(const wire::GroupState& state) { return record_key(state.group, state.name); }

std::uint32_t seconds_of(WallTime time) {
  const auto seconds = std::chrono::floor<std::chrono::seconds>(time.time_since_epoch()).count();
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(seconds, 1, clock_seconds_max));
}

// A definition that a root has rebuilt from its tree has neither a store nor subjects.
bool is_rebuilt_log(const wire::GroupState& state) {
  return state.mode == wire::GroupMode::durable && state.first_store == 0;
}

std::size_t entries_in(const pb::Names& chunk) {
  return static_cast<std::size_t>(chunk.records_size() + chunk.sync_state().expected_peers_size()) +
         (chunk.has_sync_state() ? 1 : 0);
}

NameRecord read_record(const pb::NameRecord& entry) {
  return {{entry.hash(), entry.id()},
          entry.generation(),
          entry.deleted_generation(),
          entry.list_mark(),
          entry.revision(),
          entry.mode(),
          entry.restricted() ? 1U : 0U,
          entry.unconfirmed() ? 1U : 0U};
}

}  // namespace

bool has_later_record(const pb::Names& a, const pb::Names& b) {
  for (int i = 0; i < std::min(a.records_size(), b.records_size()); ++i) {
    const NameRecord known = read_record(b.records(i));
    NameRecord both = merged(known, read_record(a.records(i)));
    both.unconfirmed = known.unconfirmed;
    if (both != known) return true;
  }
  return false;
}

NameRecords::~NameRecords() {
  for (const auto& [key, log] : logs_)
    for (const Entry& entry : log.entries) index_.remove(entry);
}

// --- Judging and recording states ---

scribe::NameHistory NameRecords::history_of(const wire::GroupState& state) const {
  const NameKey key = record_key(state);
  scribe::NameHistory history;
  if (const NameRecord* record = names().find(key)) {
    history.generation = record->generation;
    history.deleted_generation = record->deleted_generation;
    if (record->exists()) history.mode = static_cast<wire::GroupMode>(record->mode);
    history.restricted = record->restricted != 0;
    history.list_mark = record->list_mark;
  } else {
    history.has_room =
        names().records(CreatedNames::bucket_of(key.hash)).size() < CreatedNames::records_max;
  }
  // Taking the generation from the clock puts a creation after even a deletion that this peer has
  // not heard of.
  history.next_generation = std::max(seconds_of(hooks_.wall_now()), history.generation + 1);
  return history;
}

scribe::Validity NameRecords::validity_of(const wire::GroupState& state) const {
  using enum scribe::Validity;
  const NameRecord* record = names().size() == 0 ? nullptr : names().find(record_key(state));
  if (!record) return valid;
  // A state from a tree has no generation, and a stored one may lack it too. It cannot be compared
  // with the record's, so it is trusted.
  const bool has_generation = state.generation != 0;
  if (state.deleted())
    return has_generation && record->exists() && state.generation < record->generation ? obsolete
                                                                                       : valid;
  if (has_generation && state.generation <= record->deleted_generation) return obsolete;
  if (!record->is_protected()) return valid;
  if (state.created && (!has_generation || state.generation > record->generation)) return valid;
  const bool has_mode = static_cast<std::uint32_t>(state.mode) >= record->mode;
  return has_mode && scribe::is_or_follows(state.access, record->list_mark) ? valid : incomplete;
}

std::string_view NameRecords::subjects_of(const NameKey& key) const {
  const auto found = logs_.find(key);
  return found == logs_.end() ? std::string_view() : found->second.subjects;
}

bool NameRecords::is_recorded(const wire::GroupState& state) const {
  if (state.generation == 0) return true;
  const NameRecord* record = names().find(record_key(state));
  if (record && state.generation <= record->deleted_generation) return true;
  if (!record || state.deleted() || state.generation > record->generation) return false;
  return record->mode == static_cast<std::uint32_t>(state.mode) &&
         record->list_mark == scribe::short_mark(scribe::mark_of(state.access)) &&
         (is_rebuilt_log(state) || state.subjects.view() == subjects_of(record->key));
}

void NameRecords::record(const wire::GroupState& state, const std::function<void()>& done) {
  const NameKey key = record_key(state);
  NameRecord record{key, state.generation, state.deleted_generation};
  if (state.deleted()) {
    record.deleted_generation = state.generation;
    record.revision = seconds_of(hooks_.wall_now()) / 60;
    record.restricted = state.access ? 0 : 1;  // Only the tombstone of an open group has a list.
  } else {
    record.unconfirmed = 1;
    const NameRecord* before = names().find(key);
    record.revision = before && before->exists() ? before->revision + 1 : 1;
    record.list_mark = scribe::short_mark(scribe::mark_of(state.access));
    record.mode = static_cast<std::uint32_t>(state.mode);
    record.restricted = scribe::is_restricted(state.access) ? 1 : 0;
  }
  pb::Names one;
  pb::NameRecord& entry = *one.add_records();
  write(record, entry);
  if (!state.deleted() && !is_rebuilt_log(state)) {
    entry.set_name(state.subjects.empty() ? "" : state.name.name);
    entry.set_creator(state.subjects.empty() ? "" : state.name.creator);
    entry.set_subjects(std::string(state.subjects.view()));
  }
  spread(one, done);
}

NameKey NameRecords::key_of(const wire::GroupName& name) {
  return record_key(scribe::group_id(name, Id::bits), name);
}

void NameRecords::add_record(const NameKey& key, pb::Names& to) const {
  const NameRecord* record = names().find(key);
  write(record ? *record : NameRecord{key}, *to.add_records());
}

void NameRecords::spread(const pb::Names& records, const std::function<void()>& done) {
  take(records);
  if (unsent_.empty() || unsent_.back().bytes >= update_bytes_max) unsent_.emplace_back();
  Unsent& unsent = unsent_.back();
  unsent.bytes += records.ByteSizeLong();
  unsent.names.MergeFrom(records);
  if (done) unsent.waiters.push_back(done);
  host_.env.wake_after({});
}

MonoTime NameRecords::sealed_at(const Id& group) const {
  const MonoTime time = sealed_.deadline_of(group.high64());
  return time == never ? MonoTime::min() : time;
}

// Notes the time before which none of the group's messages may be replayed. Old times are
// forgotten, because a publisher keeps its messages for at most twice the retention time.
void NameRecords::seal(std::uint64_t id, MonoTime time) {
  if (const MonoTime known = sealed_.deadline_of(id); known == never || known < time)
    sealed_.schedule(id, time);
  sealed_.take_due(host_.env.now() - 3 * host_.config.retention);
}

// A peer that starts later has not seen the change, so the record tells it the time.
void NameRecords::write_seal(pb::NameRecord& entry) const {
  const MonoTime time = sealed_.deadline_of(entry.id());
  if (time == never) return;
  const auto age = std::chrono::floor<WallClock::duration>(host_.env.now() - time);
  entry.set_sealed_ms(
      static_cast<std::uint64_t>((hooks_.wall_now() - age).time_since_epoch().count()) + 1);
}

void NameRecords::read_seal(const pb::NameRecord& entry) {
  const auto now_ms = static_cast<std::uint64_t>(hooks_.wall_now().time_since_epoch().count());
  const std::chrono::milliseconds age(now_ms - std::min(now_ms, entry.sealed_ms()));
  if (entry.sealed_ms() != 0 && age < 3 * host_.config.retention)
    seal(entry.id(), host_.env.now() - age);
}

bool NameRecords::is_durable(const Id& group, const wire::GroupName& name) const {
  const NameRecord* record =
      names().protects_any() ? names().find(record_key(group, name)) : nullptr;
  return record && record->exists() &&
         record->mode == static_cast<std::uint32_t>(wire::GroupMode::durable);
}

// --- Merging ---

bool NameRecords::merge(const pb::NameRecord& entry, Source source) {
  const NameRecord record = read_record(entry);
  if (record.generation == 0 || record.generation < record.deleted_generation) return false;
  const NameRecord* found = names().find(record.key);
  const NameRecord before = found ? *found : NameRecord{record.key};
  const bool has_changed = index_.merge_record(record);
  const NameRecord both = merged(before, record);
  const bool seals =
      before.exists() && (both.deleted_generation != before.deleted_generation ||
                          (before.restricted != 0 && both.list_mark != before.list_mark));
  // The disk also has a name's earlier records, so a change between two of those did not happen
  // now.
  if (seals && source != Source::disk) seal(entry.id(), host_.env.now());
  if (has_changed) read_seal(entry);
  // The subjects come from the record that gives the mode. Between two equal records, the
  // comparison of their subjects makes every peer choose the same.
  const bool is_current = record.generation > both.deleted_generation;
  const bool was_current = before.generation > both.deleted_generation;
  const bool wins = !was_current || is_later(record, before) ||
                    (!is_later(before, record) && entry.subjects() > subjects_of(record.key));
  if (is_current && wins) {
    set_subjects(record.key, {entry.name(), entry.creator()}, entry.subjects());
  } else if (!was_current) {
    set_subjects(record.key, {}, {});
  }
  return has_changed;
}

void NameRecords::set_subjects(const NameKey& key, const wire::GroupName& name,
                               const std::string& subjects) {
  if (subjects == subjects_of(key)) return;
  if (const auto old = logs_.extract(key)) {
    for (const Entry& entry : old.mapped().entries) index_.remove(entry);
    subjects_ -= old.mapped().entries.size();
  }
  durable::Subjects parsed;
  if (subjects.empty() || !scribe::valid_name(name) || !durable::parse(subjects, parsed)) return;
  Log& log = logs_.emplace(key, Log{name, subjects}).first->second;
  for (const std::string& pattern : parsed.patterns()) {
    // The filter stays inactive, because the table may lack the groups that it matches.
    const Filter filter{.name = {pattern, name.creator},
                        .kind = FilterKind::log_subject,
                        .token_key = parsed.token_key(),
                        .owner = host_.self(),
                        .since = host_.env.now(),
                        .log = name.name};
    const bool is_new_text = index_.add(filter, log.entries.emplace_back());
    if (is_new_text) new_texts_.push_back(filter);
  }
  subjects_ += log.entries.size();
  host_.env.wake_after({});
}

bool NameRecords::take(const pb::Names& given) {
  pb::Names news;
  for (const pb::NameRecord& entry : given.records()) {
    if (!merge(entry, Source::peer)) continue;
    pb::NameRecord& saved = *news.add_records();
    saved = entry;
    write_seal(saved);
  }
  if (news.records().empty()) return false;
  if (compare_at_ == never) compare_at_ = host_.env.wake_after(host_.config.child_expiry);
  append(news);
  return true;
}

// --- The disk ---

void NameRecords::append(const pb::Names& chunk) {
  if (!host_.config.keeps_states) return;
  saved_ += entries_in(chunk);
  if (saved_ > 2 * size() + replaced_records_min) {
    save_all();
  } else {
    hooks_.keep({chunk.SerializeAsString()}, false);
  }
}

void NameRecords::save_sync_state(pb::SyncState state) {
  *disk_only_.mutable_sync_state() = std::move(state);
  append(disk_only_);
}

void NameRecords::restore(std::string_view chunk) {
  pb::Names stored;
  if (!stored.ParseFromArray(chunk.data(), static_cast<int>(chunk.size()))) return;
  for (const pb::NameRecord& entry : stored.records()) merge(entry, Source::disk);
  if (stored.has_sync_state()) *disk_only_.mutable_sync_state() = stored.sync_state();
  saved_ += entries_in(stored);
  if (size() != 0) compare_at_ = host_.env.now() + host_.config.child_expiry;
}

void NameRecords::save_all() {
  std::vector<std::size_t> all(CreatedNames::bucket_count);
  std::iota(all.begin(), all.end(), 0);
  std::vector<std::string> chunks;
  for_each_chunk(all, [&](const pb::Names& chunk) { chunks.push_back(chunk.SerializeAsString()); });
  chunks.push_back(disk_only_.SerializeAsString());
  saved_ = size();
  hooks_.keep(chunks, true);
}

void NameRecords::write(const NameRecord& record, pb::NameRecord& to) const {
  to.set_hash(record.key.hash);
  to.set_id(record.key.id);
  to.set_generation(record.generation);
  to.set_deleted_generation(record.deleted_generation);
  to.set_list_mark(record.list_mark);
  to.set_revision(record.revision);
  to.set_unconfirmed(record.unconfirmed != 0);
  to.set_mode(record.mode);
  to.set_restricted(record.restricted != 0);
  write_seal(to);
  const auto log = logs_.find(record.key);
  if (log == logs_.end() || !record.exists()) return;
  to.set_name(log->second.name.name);
  to.set_creator(log->second.name.creator);
  to.set_subjects(log->second.subjects);
}

void NameRecords::for_each_chunk(const std::vector<std::size_t>& buckets,
                                 const std::function<void(pb::Names&)>& visit) const {
  pb::Names chunk;
  std::size_t bytes = 0;
  for (const std::size_t bucket : buckets) {
    for (const NameRecord& record : names().records(bucket)) {
      pb::NameRecord& entry = *chunk.add_records();
      write(record, entry);
      bytes += entry.ByteSizeLong();
      if (bytes < update_bytes_max) continue;
      visit(chunk);
      chunk.Clear();
      bytes = 0;
    }
  }
  if (bytes != 0) visit(chunk);
}

// --- Other peers ---

void NameRecords::send_round(Unsent unsent) {
  pb::Update update;
  *update.mutable_created() = unsent.names;
  const auto confirmed = [this, unsent = std::move(unsent)](Rounds::Result result) {
    // If the round has missed some peers, the leaves get the records directly, and pass them on to
    // their neighbours in the table's tree.
    if (result != pb::Outcome::COMPLETE) {
      pb::Frame frame;
      *frame.mutable_names() = unsent.names;
      for (const pastry::Leaf& leaf : host_.pastry.leaf_set().all()) host_.send(leaf.peer, frame);
    }
    for (const auto& done : unsent.waiters) done();
  };
  rounds_.submit(update.SerializeAsString(), confirmed, nullptr);
}

void NameRecords::describe(pb::NameBuckets& buckets) const {
  for (std::size_t bucket = 0; size() != 0 && bucket < CreatedNames::bucket_count; ++bucket)
    if (const std::uint64_t checksum = names().checksum(bucket)) buckets.add_checksums(checksum);
}

void NameRecords::send_buckets(PeerRef to, const std::vector<std::size_t>& buckets) const {
  // Such a backlog means that the answer to an earlier request is still on its way.
  if (host_.pastry.group_backlog(to, Id{}) > 2 * host_.config.window_usual) return;
  for_each_chunk(buckets, [&](const pb::Names& chunk) {
    pb::Frame frame;
    *frame.mutable_names() = chunk;
    host_.send(to, frame);
  });
}

void NameRecords::answer(PeerRef to, const pb::NameBuckets& theirs) {
  if (size() == 0 && theirs.checksums().empty()) return;
  std::vector<std::uint64_t> checksums(CreatedNames::bucket_count);
  for (const std::uint64_t checksum : theirs.checksums())
    checksums[CreatedNames::bucket_of(checksum)] = checksum;
  std::vector<std::size_t> differing;
  pb::Frame request;
  for (std::uint32_t bucket = 0; bucket < checksums.size(); ++bucket) {
    if (checksums[bucket] == names().checksum(bucket)) continue;
    differing.push_back(bucket);
    if (checksums[bucket] != 0) request.mutable_names()->add_wanted(bucket);
  }
  send_buckets(to, differing);
  if (request.has_names()) host_.send(to, request);
}

bool NameRecords::on_frame(PeerRef from, const pb::Frame& frame) {
  if (frame.has_names_digest()) {
    if (frame.names_digest() == names().digest()) return true;
    pb::Frame reply;
    describe(*reply.mutable_name_buckets());
    host_.send(from, reply);
  } else if (frame.has_name_buckets()) {
    answer(from, frame.name_buckets());
  } else if (frame.has_names()) {
    // Records that no round has brought may be new to the neighbours too. The comparison with them
    // waits a moment, because more records may be arriving.
    const bool has_news = take(frame.names());
    if (has_news) compare_at_ = host_.env.wake_after(host_.heartbeat() / 10);
    const auto& wanted = frame.names().wanted();
    if (!wanted.empty() && std::cmp_less_equal(wanted.size(), CreatedNames::bucket_count))
      send_buckets(from, std::vector<std::size_t>(wanted.begin(), wanted.end()));
  } else {
    return false;
  }
  return true;
}

void NameRecords::compare_with(PeerRef peer) const {
  pb::Frame frame;
  frame.set_names_digest(names().digest());
  host_.send(peer, frame);
}

void NameRecords::compare_with_neighbors() const {
  const std::optional<scribe::GroupView> tree = host_.scribe.view(table_group_id());
  if (!tree) return;
  if (tree->parent) compare_with(tree->parent);
  for (const PeerRef child : tree->children) compare_with(child);
}

void NameRecords::tick() {
  if (!new_texts_.empty()) on_texts_(std::exchange(new_texts_, {}));
  for (Unsent& unsent : std::exchange(unsent_, {})) send_round(std::move(unsent));
  if (host_.env.now() >= compare_at_) {
    compare_at_ = host_.env.now() + host_.config.child_expiry;
    compare_with_neighbors();
  }
  host_.env.wake_at(compare_at_);
}

}  // namespace canopy::interest
