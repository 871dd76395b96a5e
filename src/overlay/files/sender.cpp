#include "overlay/files/sender.hpp"

#include <fmt/format.h>

#include "overlay/files/cipher.hpp"

namespace canopy::files {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t usual_block_bytes = std::size_t{64} << 10;
constexpr std::uint64_t usual_blocks_max = std::uint64_t{1} << 20;
// Hashing stays close ahead of the stream, so that the second read finds the page cache.
constexpr std::uint64_t hash_lead_bytes = std::uint64_t{64} << 20;
constexpr int hashes_per_step = 8;
constexpr std::uint32_t reports_at_once = 1024;
constexpr Duration catalog_wait = 5s;
constexpr Duration announce_interval = 5s;
constexpr Duration retry_pause = 250ms;
constexpr Duration retry_time_max = 30s;
// How long the start waits for hosts whose receivers have not reported.
constexpr Duration gathering_time = 1s;
// One host may have several receivers.
constexpr Duration transfer_time_min = 250ms;
constexpr Duration closing_time = 3s;

void describe_listing(Offer& offer, std::string_view encoded, std::size_t payload_bytes_max) {
  const std::size_t largest =
      std::min(block_bytes_max, payload_bytes_max - parcel_overhead - piece_overhead);
  Listing listing = Listing::parse(encoded, std::min(usual_block_bytes, largest));
  while (listing.bytes / listing.block_bytes > usual_blocks_max && listing.block_bytes < largest)
    listing = Listing::parse(encoded, std::min(2 * listing.block_bytes, largest));
  const std::size_t others = listing.children(Entry::top).size() - 1;
  offer.set_label(abridged(listing.entries.front().name, 100) +
                  (others == 0 ? "" : fmt::format(" and {} more", others)));
  offer.set_names_hash(listing.names_hash());
  offer.set_bytes(listing.bytes);
  offer.set_files(listing.files);
  offer.set_blocks(listing.blocks);
  offer.set_block_bytes(static_cast<std::uint32_t>(listing.block_bytes));
  offer.set_listing_bytes(encoded.size());
  if (!is_valid(offer)) throw FileError("this is too much for one transfer: send it in parts");
}

}  // namespace

Sender::Sender(Env& env, std::shared_ptr<Source> source, SendFilesOptions options)
    : env_(env),
      source_(std::move(source)),
      options_(std::move(options)),
      key_(sha256(env.random_bytes(secret_bytes))) {
  offer_.set_public_key(key_.public_key().data(), sizeof(PublicKey));
  offer_.set_secret(env_.random_bytes(secret_bytes));
  offer_.set_sender(env_.here.host);
  if (const Problem problem = check_locality(env_.here)) {
    stop(problem);
    return;
  }
  const auto on_message = [this](std::string_view payload) {
    on_announcement(payload);
    return std::nullopt;
  };
  phase_ends_at_ = env_.now() + catalog_wait;
  // A sender without the right to join starts a new catalog.
  named_.emplace(env_, Interest{env_.here.group, on_message, 0, true},
                 [this](const Problem& problem) {
                   if (!problem.is_final() && problem.code != errc::no_such_group) return;
                   named_.reset();
                   if (problem.code == errc::denied) catalog_.note_unknown_history();
                   on_announcement({});
                 });
  scan();
}

void Sender::scan() {
  const auto scanned =
      std::make_shared<std::pair<Offer, std::shared_ptr<Manifest>>>(offer_, nullptr);
  env_.offload(
      [scanned, source = source_, here = env_.here, key = key_] {
        const std::string encoded = source->scan();
        describe_listing(scanned->first, encoded, here.payload_bytes_max);
        choose_suffixes(here, scanned->first);
        scanned->second = std::make_shared<Manifest>(scanned->first);
        scanned->second->append(encoded, key);
      },
      lifetime_.guard([this, scanned](const Problem& problem) {
        if (problem || phase_ == Phase::closing) return stop(problem);
        std::tie(offer_, manifest_) = *scanned;
        schedule_.emplace(*manifest_);
        open_companions();
        wake();
      }));
}

void Sender::open_companions() {
  const auto on_state = [this](const Problem& problem) {
    const bool refused = problem.code == errc::denied || problem.code == errc::no_such_group;
    refused && !creates_groups_ ? create_companions() : note_attempt(problem);
    wake();
  };
  reports_.emplace(env_,
                   Interest{reports_group(env_.here, offer_),
                            std::bind_front(&Sender::on_report, this), reports_at_once},
                   on_state);
  repairs_.emplace(env_, Interest{repair_group(env_.here, offer_),
                                  std::bind_front(&Sender::on_fetch, this), fetches_per_holder});
}

// Under --group-creators, joining does not create a group.
void Sender::create_companions() {
  creates_groups_ = true;
  reports_.reset();
  const Locality& here = env_.here;
  for (const std::string& group : {status_group(here), repair_group(here, offer_),
                                   stream_group(here, offer_), reports_group(here, offer_)}) {
    ++unanswered_;
    env_.create(group, lifetime_.guard([this](const Problem& problem) {
      --unanswered_;
      if (problem)
        stop(
            {problem.code,
             fmt::format("cannot use the groups '{}._files.>': a sender needs the work and publish "
                         "rights for them, and must be among any --group-creators ({})",
                         env_.here.group, problem.text)});
      if (unanswered_ == 0 && phase_ != Phase::closing) open_companions();
    }));
  }
}

void Sender::remove_group(const std::string& group) {
  if (!creates_groups_) return;
  ++unanswered_;
  env_.remove(group, lifetime_.guard([this](const Problem&) { --unanswered_; }));
}

void Sender::note_attempt(const Problem& problem) {
  failing_since_ = problem ? std::min(failing_since_, env_.now()) : never;
  if (problem.is_final() || (problem && env_.now() > failing_since_ + retry_time_max))
    stop({problem.code, env_.here.group + ": " + problem.text});
}

void Sender::on_announcement(std::string_view payload) {
  const Announcement heard = catalog_.read(payload);
  const std::string id = transfer_id(offer_);
  if (phase_ == Phase::preparing) {
    phase_ends_at_ = env_.now();
  } else if (std::ranges::any_of(catalog_.offers(),
                                 [this](const Offer& other) { return replaces(other, offer_); })) {
    stop({errc::conflict, "a newer transfer of the same names has replaced this one"});
  } else if (heard.from() != id && !mentions(heard, offer_)) {
    announce_at_ = std::min(announce_at_, env_.now() + retry_pause);
  }
  wake();
}

void Sender::announce() {
  for (const Offer& dropped : catalog_.merge(offer_))
    remove_group(repair_group(env_.here, dropped));
  announce_at_ = env_.now() + announce_interval;
  ++unanswered_;
  const auto done = [this](const Problem& problem, std::uint64_t) {
    --unanswered_;
    note_attempt(problem);
    if (problem.code == errc::no_such_group && !named_)
      stop({problem.code, env_.here.group + ": " + problem.text});
    if (problem) announce_at_ = env_.now() + retry_pause;
    wake();
  };
  env_.publish(env_.here.group,
               catalog_.announcement(transfer_id(offer_), env_.here.payload_bytes_max), false,
               lifetime_.guard(done));
}

// Only receivers join the status group. Matching patterns count too, so this is an upper bound.
void Sender::count_hosts() {
  const auto done = [this, sent = env_.now()](const Problem&, std::uint64_t members) {
    if (phase_ == Phase::gathering)
      phase_ends_at_ =
          env_.now() + gathering_time + std::min<Duration>(3 * (env_.now() - sent), 2s);
    members_ = members;
    wake();
  };
  env_.publish(status_group(env_.here), {}, true, lifetime_.guard(done));
}

void Sender::set_stage(Offer::Stage stage) {
  if (stage <= offer_.stage()) return;
  offer_.set_stage(stage);
  announce();
}

std::optional<std::string> Sender::on_report(std::string_view payload) {
  const auto report = decrypt_as<Report>(offer_, payload);
  if (!report) return std::nullopt;
  const TransferState state = state_from(report->state());
  if (phase_ == Phase::closing && state != TransferState::complete) return std::nullopt;
  auto guidance = schedule_->on_report(*report, env_.now());
  if (!guidance) return std::nullopt;
  if (state == TransferState::complete && offer_.stage() == Offer::SEALED)
    set_stage(Offer::DELIVERED);
  guidance->set_sealed(is_sealed(offer_));
  wake();
  return encrypt(env_, offer_, guidance->SerializeAsString());
}

std::optional<std::string> Sender::on_fetch(std::string_view payload) {
  const auto fetch = decrypt_as<Fetch>(offer_, payload);
  if (!fetch || phase_ != Phase::sending) return std::nullopt;
  try {
    Parcel parcel = answer_fetch(env_.here, *fetch, *manifest_, [this](std::uint64_t block) {
      return source_->read(manifest_->listing(), block);
    });
    for (const Piece& block : parcel.blocks()) moved_bytes_ += block.data().size();
    parcel.set_sealed(is_sealed(offer_));
    return encrypt(env_, offer_, parcel.SerializeAsString());
  } catch (const FileError& error) {
    stop({errc::unavailable, error.what()});
    return std::nullopt;
  }
}

void Sender::tick() {
  if (outcome_) return;
  for (auto* attachment : {&named_, &reports_, &repairs_})
    if (*attachment) (*attachment)->tick();
  if (reports_ && !reports_->joined()) schedule_->excuse_silence(env_.now());
  if (env_.now() >= announce_at_ && unanswered_ == 0) announce();
  if (phase_ == Phase::sending) {
    schedule_->review(env_.now());
    finish_if_settled();
  }
  wake();
  if (options_.on_progress) options_.on_progress(transfers().front());
}

void Sender::wake() {
  if (std::exchange(awake_, true)) return;
  env_.post(lifetime_.guard([this] {
    awake_ = false;
    try {
      advance();
    } catch (const FileError& error) {
      stop({errc::unavailable, error.what()});
    }
  }));
}

// Each call does a bounded amount of work, so that reports are answered in between.
void Sender::advance() {
  const MonoTime now = env_.now();
  if (phase_ == Phase::closing) {
    if (unanswered_ == 0 || now >= phase_ends_at_) outcome_ = result_;
    return;
  }
  if (!manifest_) return;
  if (phase_ == Phase::preparing && now >= phase_ends_at_ && reports_ && reports_->joined()) {
    phase_ = Phase::gathering;
    const auto time = static_cast<std::uint64_t>(env_.wall_time().time_since_epoch().count());
    const std::vector<Offer>& earlier = catalog_.offers();
    offer_.set_order(std::max(time, earlier.empty() ? 0 : earlier.front().order() + 1));
    announce();
    count_hosts();
  }
  if (phase_ == Phase::gathering && has_gathered()) {
    phase_ = Phase::sending;
    started_at_ = now;
  }
  hash_some();
  if (phase_ != Phase::sending) return;
  stream_one();
  if (!sealing_ && manifest_->complete() && schedule_->has_served_one()) seal();
}

bool Sender::has_gathered() const {
  const std::multiset<std::string> ready = schedule_->ready_hosts(env_.now());
  if (!members_ || ready.size() < std::max<std::uint64_t>(options_.require, 1)) return false;
  // Receivers may not yet have joined a status group that has just been created.
  return (Names(ready.begin(), ready.end()).size() >= *members_ && !creates_groups_) ||
         env_.now() >= phase_ends_at_;
}

void Sender::hash_some() {
  if (manifest_->complete() || schedule_->wanted_bytes() > hash_lead_bytes) return;
  for (int i = 0; i < hashes_per_step && !manifest_->complete(); ++i)
    manifest_->append(view_of(sha256(source_->read(manifest_->listing(), hashed_++))), key_);
  wake();
}

void Sender::stream_one() {
  if (in_flight_ >= window_.size() || env_.now() < publish_after_) return;
  const auto outline = schedule_->next_parcel(env_.here);
  if (!outline) return;
  Parcel parcel = *outline;
  for (Piece& block : *parcel.mutable_blocks()) {
    block.set_data(source_->read(manifest_->listing(), block.index()));
    moved_bytes_ += block.data().size();
  }
  std::string payload = encrypt(env_, offer_, parcel.SerializeAsString());
  const std::size_t size = payload.size();
  const TransferWindow::Mark mark{env_.now(), in_flight_ += size};
  env_.publish(stream_group(env_.here, offer_), std::move(payload), false,
               lifetime_.guard([this, outline, mark, size](const Problem& problem, std::uint64_t) {
                 in_flight_ -= size;
                 schedule_->on_published(*outline, !problem, env_.now());
                 if (problem.is_final()) stop(problem);
                 if (problem) publish_after_ = env_.now() + retry_pause;
                 if (!problem) window_.acknowledged(mark, size, env_.now());
                 wake();
               }));
  wake();
}

void Sender::seal() {
  sealing_ = true;
  env_.offload(
      [source = source_, manifest = manifest_] { source->confirm_unchanged(manifest->listing()); },
      lifetime_.guard(
          [this](const Problem& problem) { problem ? stop(problem) : set_stage(Offer::SEALED); }));
}

void Sender::finish_if_settled() {
  const std::vector<ReceiverStatus> all = schedule_->receivers(env_.now());
  const auto failed = std::ranges::count(all, TransferState::failed, &ReceiverStatus::state);
  const auto complete = std::ranges::count(all, TransferState::complete, &ReceiverStatus::state);
  if (failed + complete < std::ssize(all) || env_.now() < started_at_ + transfer_time_min) return;
  if (failed == 0) return stop({});
  stop({errc::unconfirmed,
        fmt::format("{} of {} receivers did not get the files", failed, all.size())});
}

void Sender::stop(const Problem& reason) {
  if (phase_ == Phase::closing) return;
  const bool announced = std::exchange(phase_, Phase::closing) != Phase::preparing;
  result_ = reason;
  phase_ends_at_ = env_.now() + closing_time;
  if (offer_.stage() != Offer::DELIVERED) {
    offer_.set_problem(abridged(reason.text));
    offer_.set_stage(Offer::ABORTED);
    remove_group(repair_group(env_.here, offer_));
  }
  if (announced) announce();
  remove_group(stream_group(env_.here, offer_));
  remove_group(reports_group(env_.here, offer_));
  wake();
}

std::vector<FileTransfer> Sender::transfers() const {
  FileTransfer transfer = describe(offer_);
  if (phase_ == Phase::sending) transfer.state = TransferState::running;
  if (phase_ == Phase::closing)
    transfer.state = result_ ? TransferState::failed : TransferState::complete;
  transfer.problem = result_.text;
  transfer.moved_bytes = moved_bytes_;
  if (schedule_) transfer.receivers = schedule_->receivers(env_.now());
  transfer.done_bytes = slowest_progress(transfer.receivers);
  return {transfer};
}

}  // namespace canopy::files
