#include "files/commands/sender.hpp"

#include <fmt/format.h>

#include "files/cipher.hpp"

namespace canopy::files {
namespace {

using namespace std::chrono_literals;

// Hashing stays close ahead of the stream, so that the second read finds the page cache.
constexpr std::uint64_t hash_lead_bytes = std::uint64_t{64} << 20;
// A parcel holds what the stream carries in a 16th of this time.
constexpr Duration rate_interval = 250ms;
constexpr std::uint32_t reports_at_once = 1024;
// After a restart, daemons may wait five minutes for those that have a newer catalog.
constexpr Duration catalog_wait = 6min;
constexpr Duration announce_interval = 5s;
constexpr Duration retry_pause = 250ms;
constexpr Duration retry_time_max = 30s;
// How long the start waits for receivers that have been counted, but have not reported.
constexpr Duration gathering_time = 1s;
constexpr Duration closing_time = 3s;
// How long a successful transfer waits for the daemons to store its last announcement.
constexpr Duration listing_time_max = 30s;
// Fetches may put the stream this far behind its rate limit.
constexpr Duration fetch_allowance = 2s;

bool has_met_own_entries(const Report& report) {
  return !report.added().empty() || !report.shortfall().empty() || report.losses().count() != 0;
}

}  // namespace

Sender::Sender(Env& env, Content content, SendFilesOptions options)
    : env_(env),
      content_(std::move(content)),
      options_(std::move(options)),
      pacer_(options_.bytes_per_second),
      packing_(env) {
  if (const Problem problem = check_locality(env_.here)) {
    stop(problem);
    return;
  }
  catalog_due_at_ = env_.now() + catalog_wait;
  // A sender without the right to join starts a new catalog.
  const auto on_state = [this](const Problem& problem) {
    if (!problem.is_final() && problem.code != errc::no_such_group) return;
    named_->leave();
    if (problem.code == errc::denied) {
      catalog_.note_unknown_history();
      warnings_.emplace_back(
          "this sender may not join the group, so new hosts get only this transfer");
    }
    on_announcement({});
    knows_history_ = problem.code != errc::denied;
  };
  named_.emplace(env_,
                 CatalogWatch::Handlers{std::bind_front(&Sender::on_announcement, this), on_state});
  preparation_.emplace(env_, content_, options_, std::bind_front(&Sender::on_prepared, this));
  offer_ = preparation_->offer();
}

void Sender::on_prepared(const Problem& problem) {
  if (problem || phase_ == Phase::closing) return stop(problem);
  if (!manifest_) {
    offer_ = preparation_->offer();
    manifest_ = preparation_->manifest();
    if (given_up_) offer_.set_reissues(transfer_id(*given_up_));
    schedule_.emplace(*manifest_, content_.source != nullptr);
    creates_groups_ ? create_companions() : open_companions();
  }
  wake();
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
                                  std::bind_front(&Sender::on_fetch, this), fetches_per_seeder});
}

// Under --group-creators, joining does not create a group.
void Sender::create_companions() {
  creates_groups_ = true;
  reports_.reset();
  const Locality& here = env_.here;
  const auto creating = std::make_shared<int>(0);
  for (const std::string& group : {status_group(here), repair_group(here, offer_),
                                   stream_group(here, offer_), reports_group(here, offer_)}) {
    ++unanswered_;
    ++*creating;
    env_.create(group, lifetime_.guard([this, creating](const Problem& problem) {
      --unanswered_;
      if (problem)
        stop(
            {problem.code,
             fmt::format("cannot use the groups '{}._files.>': a sender needs the work and publish "
                         "rights for them, and must be among any --group-creators ({})",
                         env_.here.group, problem.text)});
      if (--*creating == 0 && phase_ != Phase::closing) open_companions();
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
    catalog_due_at_ = never;
    knows_history_ = true;
  } else if (std::ranges::any_of(catalog_.offers(),
                                 [this](const Offer& other) { return replaces(other, offer_); })) {
    stop({errc::conflict, "a newer transfer of the same names has replaced this one"});
  } else if (const Offer* own = catalog_.find(id); own && own->stage() == Offer::WITHDRAWN) {
    stop({errc::conflict, "the transfer has been withdrawn"});
  } else if (heard.from() != id && !mentions(heard, offer_)) {
    announce_at_ = std::min(announce_at_, env_.now() + retry_pause);
  }
  wake();
}

void Sender::announce() {
  for (const Offer& dropped : catalog_.merge(offer_))
    remove_group(repair_group(env_.here, dropped));
  for (const Offer& dropped : catalog_.trim(env_.here.payload_bytes_max)) {
    remove_group(repair_group(env_.here, dropped));
    warnings_.push_back(
        fmt::format("the group's list is full, so new hosts no longer get '{}': withdraw "
                    "the names that you do not need, and send it again",
                    dropped.label()));
  }
  announce_at_ = env_.now() + announce_interval;
  ++unanswered_;
  ++announced_;
  const auto done = [this, number = announced_](const Problem& problem) {
    --unanswered_;
    if (!problem) stored_ = std::max(stored_, number);
    if (problem.is_final()) listing_ends_at_ = {};
    note_attempt(problem);
    if (problem.code == errc::no_such_group && !named_->is_member())
      stop({problem.code, env_.here.group + ": " + problem.text});
    if (problem) announce_at_ = env_.now() + retry_pause;
    wake();
  };
  env_.publish(env_.here.group, Buffer::copy_of(catalog_.announcement(transfer_id(offer_))),
               lifetime_.guard(done));
}

// Each running receiver answers an empty request to the status group at once.
void Sender::count_receivers() {
  const auto done = [this, sent = env_.now()](const Problem& problem,
                                              const std::vector<Buffer>& replies) {
    if (phase_ == Phase::gathering)
      phase_ends_at_ =
          env_.now() + gathering_time + std::min<Duration>(3 * (env_.now() - sent), 2s);
    // After an incomplete count, no number of reports shows that all receivers are there.
    const bool is_complete =
        !problem || problem.code == errc::no_member || problem.code == errc::no_such_group;
    receivers_ = is_complete ? replies.size() : SIZE_MAX;
    wake();
  };
  env_.request(status_group(env_.here), {}, true, lifetime_.guard(done));
}

void Sender::set_stage(Offer::Stage stage) {
  if (stage <= offer_.stage()) return;
  offer_.set_stage(stage);
  announce();
}

bool Sender::on_report(const Buffer& payload, const Respond& respond) {
  const auto report = decrypt_as<Report>(offer_.secret(), payload);
  if (!report || !respond) return false;
  const TransferState state = state_from(report->state());
  if (phase_ == Phase::closing && state != TransferState::complete) return false;
  auto guidance = schedule_->on_report(*report, env_.now());
  if (!guidance) return false;
  seal_if_due();
  if (has_met_own_entries(*report) && (options_.replace || offer_.back_to() != 0))
    offer_.set_displaced(true);
  if (state == TransferState::complete && offer_.stage() == Offer::SEALED)
    set_stage(Offer::DELIVERED);
  guidance->set_sealed(is_sealed(offer_));
  wake();
  respond(encrypt(env_, offer_.secret(), *guidance));
  return true;
}

bool Sender::on_fetch(const Buffer& payload, const Respond& respond) {
  const auto fetch = decrypt_as<Fetch>(offer_.secret(), payload);
  if (!fetch || !respond || phase_ != Phase::sending) return false;
  if (!fetch->blocks().empty() && (!content_.source || !pacer_.allows(env_.now(), fetch_allowance)))
    return false;
  Parcel outline = outline_for(env_.here, *fetch, *manifest_);
  for (const Piece& block : outline.blocks())
    if (manifest_->listing().is_inherited(block.index())) return false;
  outline.set_sealed(is_sealed(offer_));
  const std::size_t bytes = block_bytes_in(outline, manifest_->listing());
  moved_bytes_ += bytes;
  pacer_.spend(bytes, env_.now());
  const auto make = [outline, source = content_.source, manifest = manifest_,
                     nonce = env_.random_bytes(nonce_bytes)] {
    const BlockReader read = source ? source->reader(manifest->listing()) : nullptr;
    const auto read_verified = [&](std::uint64_t block, std::string& data) {
      read(block, data);
      if (!manifest->matches(block, data)) throw_corrupt(manifest->listing(), block);
    };
    return pack(outline, read_verified, manifest->offer().secret(), nonce);
  };
  respond_from_pool(env_, respond, make, lifetime_.guard([this](const Problem& problem) {
    if (problem) stop(problem);
  }));
  return true;
}

void Sender::tick() {
  if (outcome_) return;
  if (env_.now() >= catalog_due_at_)
    stop({errc::timed_out, env_.here.group + ": the group's list of transfers is not available"});
  if (named_) named_->tick();
  for (auto* attachment : {&reports_, &repairs_})
    if (*attachment) (*attachment)->tick();
  if (reports_ && !reports_->joined()) schedule_->excuse_silence(env_.now());
  if (env_.now() >= announce_at_ && unanswered_ == 0 && offer_.order() != 0) announce();
  if (env_.now() >= measured_at_ + rate_interval) {
    measured_at_ = env_.now();
    // The first burst only fills buffers, so the rate must have lasted.
    recent_bytes_ = std::min(acknowledged_bytes_, earlier_bytes_);
    earlier_bytes_ = std::exchange(acknowledged_bytes_, 0);
  }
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
    advance();
  }));
}

void Sender::advance() {
  const MonoTime now = env_.now();
  if (phase_ == Phase::closing) return close_if_due();
  if (!manifest_) return;
  if (phase_ == Phase::preparing && now >= phase_ends_at_ && reports_ && reports_->joined()) {
    phase_ = Phase::gathering;
    const auto time = static_cast<std::uint64_t>(env_.wall_time().time_since_epoch().count());
    const std::vector<Offer>& earlier = catalog_.offers();
    offer_.set_order(std::max(time, earlier.empty() ? 0 : earlier.front().order() + 1));
    announce();
    count_receivers();
  }
  if (phase_ == Phase::gathering && has_gathered()) {
    if (!inherit()) return;
    phase_ = Phase::sending;
  }
  if (phase_ == Phase::sending) stream_some();
  if (schedule_->wanted_bytes() <= hash_lead_bytes) preparation_->hash_some();
  if (phase_ != Phase::sending) return;
  if (!sealing_ && manifest_->complete() && schedule_->has_served_one()) confirm_source();
  if (schedule_->have_all_ended()) finish_if_settled();
}

void Sender::close_if_due() {
  const MonoTime now = env_.now();
  const bool is_stored = stored_ == announced_;
  if (outcome_ || (unanswered_ != 0 && now < phase_ends_at_)) return;
  if (!is_stored && now < listing_ends_at_) return;
  if (!is_stored && !result_)
    result_ = {errc::unconfirmed,
               "the receivers have the files, but no daemon has confirmed the group's list of "
               "transfers, so other hosts may miss them"};
  outcome_ = result_;
}

bool Sender::has_gathered() const {
  const std::size_t ready = schedule_->ready_receivers(env_.now());
  if (!receivers_ || ready < std::max<std::uint64_t>(options_.require, 1)) return false;
  // Receivers may not yet have joined a status group that has just been created.
  return (ready >= std::max(*receivers_, gathered_) && !creates_groups_) ||
         env_.now() >= phase_ends_at_;
}

// Returns whether the offer can go out as it is. The previous trees come from the receivers, which
// may have started only after the first announcement.
bool Sender::inherit() {
  if (offer_.whole() || given_up_ || !knows_history_) return true;
  if (!inheritance_) inheritance_.emplace(env_, catalog_, offer_, manifest_);
  if (!inheritance_->advance()) return false;
  Inheritance::Result found;
  const Problem problem =
      attempt([&] { found = inheritance_->result(content_.source, options_.exclude); });
  inheritance_.reset();
  if (problem) {
    stop(problem);
    return false;
  }
  if (!found.warning.empty()) warnings_.push_back(found.warning);
  if (found.content) {
    reissue(std::move(*found.content));
    return false;
  }
  offer_.set_whole(found.is_whole);
  if (found.is_whole || found.warning.empty()) return true;
  offer_.set_partial(true);
  announce();
  return true;
}

void Sender::reissue(Content content) {
  given_up_ = offer_;
  gathered_ = schedule_->ready_receivers(env_.now());
  remove_group(stream_group(env_.here, offer_));
  remove_group(reports_group(env_.here, offer_));
  phase_ = Phase::preparing;
  phase_ends_at_ = env_.now();
  receivers_.reset();
  reports_.reset();
  repairs_.reset();
  schedule_.reset();
  manifest_.reset();
  content_ = std::move(content);
  preparation_.emplace(env_, content_, options_, std::bind_front(&Sender::on_prepared, this));
}

void Sender::stream_some() {
  const MonoTime now = env_.now();
  if (packing_.is_full() || now < publish_after_) return;
  const auto parcels = std::make_shared<std::vector<std::pair<Parcel, Buffer>>>();
  for (std::size_t size = 0;
       size < job_bytes && in_flight_ + packing_bytes_ < window_.size() && pacer_.allows(now);) {
    auto outline = schedule_->next_parcel(ParcelRoom(env_.here, recent_bytes_ / 16));
    if (!outline) break;
    const std::size_t bytes = block_bytes_in(*outline, manifest_->listing());
    packing_bytes_ += bytes;
    size += bytes + outline->ByteSizeLong();
    pacer_.spend(bytes + outline->ByteSizeLong(), now);
    parcels->emplace_back(std::move(*outline), Buffer());
  }
  if (parcels->empty()) return;
  packing_.run(
      [parcels, source = content_.source, manifest = manifest_,
       nonces = env_.random_bytes(parcels->size() * nonce_bytes)] {
        const BlockReader read = source ? source->reader(manifest->listing()) : nullptr;
        for (std::size_t i = 0; i < parcels->size(); ++i)
          (*parcels)[i].second = pack((*parcels)[i].first, read, manifest->offer().secret(),
                                      nonces.substr(i * nonce_bytes, nonce_bytes));
      },
      [this, parcels](const Problem& problem) {
        if (problem || phase_ != Phase::sending) return stop(problem);
        for (const auto& [outline, message] : *parcels) publish(outline, message);
        wake();
      });
  wake();
}

void Sender::publish(const Parcel& outline, const Buffer& message) {
  const std::size_t bytes = block_bytes_in(outline, manifest_->listing());
  packing_bytes_ -= bytes;
  moved_bytes_ += bytes;
  const std::size_t size = message.size();
  const TransferWindow::Mark mark{env_.now(), in_flight_ += size};
  env_.publish(stream_group(env_.here, offer_), message,
               lifetime_.guard([this, outline, mark, size](const Problem& problem) {
                 in_flight_ -= size;
                 schedule_->on_published(outline, !problem, env_.now());
                 if (problem.is_final()) stop(problem);
                 if (problem) publish_after_ = env_.now() + retry_pause;
                 if (!problem) window_.acknowledged(mark, size, env_.now());
                 if (!problem) acknowledged_bytes_ += size;
                 wake();
               }));
}

// A sealed transfer stands, so the hosts must be able to finish it without this sender.
void Sender::seal_if_due() {
  if (!is_confirmed_ || offer_.stage() != Offer::SENDING || !schedule_->has_whole_copy()) return;
  offer_.set_content_hash(manifest_->content_hash());
  set_stage(Offer::SEALED);
}

void Sender::confirm_source() {
  sealing_ = true;
  const auto tree_tags = std::make_shared<std::string>();
  env_.offload(
      [source = content_.source, manifest = manifest_, tree_tags] {
        if (source) source->confirm_unchanged(manifest->listing());
        if (!manifest->offer().name_tags().empty()) *tree_tags = tree_tags_of(*manifest);
      },
      lifetime_.guard([this, tree_tags](const Problem& problem) {
        if (problem || phase_ == Phase::closing) return stop(problem);
        offer_.set_tree_tags(*tree_tags);
        is_confirmed_ = true;
        seal_if_due();
        // Receivers store the tags, and may learn of the seal from their guidance first.
        if (offer_.stage() == Offer::SENDING) announce();
      }));
}

void Sender::finish_if_settled() {
  const std::vector<ReceiverStatus> all = schedule_->receivers(env_.now());
  const auto failed = std::ranges::count(all, TransferState::failed, &ReceiverStatus::state);
  const auto complete = std::ranges::count(all, TransferState::complete, &ReceiverStatus::state);
  const auto commands = [&](CommandState state) {
    return std::ranges::count(all, state, &ReceiverStatus::command);
  };
  if (failed + complete < std::ssize(all) || commands(CommandState::running) != 0) return;
  if (failed != 0)
    return stop({errc::unconfirmed,
                 fmt::format("{} of {} receivers did not get the files", failed, all.size())});
  const auto doubtful = commands(CommandState::failed) + commands(CommandState::unknown);
  if (options_.wait_for_commands && doubtful != 0)
    return stop(
        {errc::unconfirmed, fmt::format("{} of {} receivers did not report a successful command",
                                        doubtful, all.size())});
  if (receivers_ == SIZE_MAX)
    warnings_.emplace_back(
        "not every host answered in time, so there may be further receivers: they fetch the files "
        "when they continue, and --require makes a send wait for them");
  stop({});
  // The transfer stands, so only its sender is told.
  const std::size_t behind = schedule_->hosts_not_current();
  if (behind == 0) return;
  result_ = {errc::unconfirmed,
             fmt::format("{} of {} receivers are not current", behind, all.size())};
  // A receiver that restarts now reports without its shortfall, but the result must still name it.
  warnings_.insert_range(warnings_.begin(), schedule_->shortfalls());
}

void Sender::stop(const Problem& reason) {
  if (phase_ == Phase::closing) return;
  const bool announced = std::exchange(phase_, Phase::closing) != Phase::preparing;
  result_ = reason;
  phase_ends_at_ = env_.now() + closing_time;
  if (!reason) listing_ends_at_ = env_.now() + listing_time_max;
  offer_.set_succeeded(!reason);
  const bool have_all_failed = offer_.stage() == Offer::SEALED && reason.code == errc::unconfirmed;
  if (is_sealed(offer_) && !have_all_failed) {
    if (reason && reason.code != errc::unconfirmed && reason.code != errc::conflict)
      result_.text +=
          ", but the transfer stands: hosts install it, and `canopy file status` shows which have";
  } else {
    offer_.set_problem(abridged(reason.text));
    offer_.set_stage(Offer::ABORTED);
    remove_group(repair_group(env_.here, offer_));
  }
  remove_group(stream_group(env_.here, offer_));
  remove_group(reports_group(env_.here, offer_));
  if (!announced && given_up_) {
    given_up_->set_stage(offer_.stage());
    given_up_->set_problem(offer_.problem());
    offer_ = *given_up_;
  }
  if (announced || given_up_) announce();
  wake();
}

std::vector<FileTransfer> Sender::transfers() const {
  FileTransfer transfer = describe(offer_);
  if (phase_ == Phase::sending) transfer.state = TransferState::running;
  if (phase_ == Phase::closing)
    transfer.state = result_ ? TransferState::failed : TransferState::complete;
  transfer.problem = result_.text;
  transfer.moved_bytes = moved_bytes_;
  if (content_.version) transfer.version = transfer_id(content_.version->offer());
  if (schedule_) transfer.receivers = schedule_->receivers(env_.now());
  if (schedule_) transfer.warnings = schedule_->shortfalls();
  std::erase_if(transfer.warnings,
                [this](const std::string& text) { return std::ranges::contains(warnings_, text); });
  transfer.warnings.insert(transfer.warnings.end(), warnings_.begin(), warnings_.end());
  for (ReceiverStatus& each : transfer.receivers)
    if (phase_ == Phase::closing && is_sealed(offer_) && result_.code != errc::conflict &&
        each.state <= TransferState::running && each.problem.empty())
      each.problem = still_installing;
  transfer.done_bytes = slowest_progress(transfer.receivers);
  return {transfer};
}

}  // namespace canopy::files
