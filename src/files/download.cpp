#include "files/download.hpp"

#include <fmt/format.h>

#include "files/catalog.hpp"
#include "files/cipher.hpp"
#include "files/losses.hpp"
#include "files/parcels.hpp"

namespace canopy::files {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t reports_in_flight_max = 3;
constexpr std::uint64_t report_blocks_max = 16'384;
constexpr std::size_t remark_bytes_max = 700;
// Without a reply for these times, a receiver fetches by itself, and then stops reporting. The
// sender's next announcement makes it report again. After a timeout, both take the longer time.
constexpr Duration sender_patience = 3s;
constexpr Duration reporting_time_max = 10s;
constexpr Duration write_back_interval = 2s;
constexpr Duration page_patience = 1s;
constexpr Duration stream_patience = 15s;
// After failing to fetch for these times, a receiver says so, and then gives up on a transfer that
// nobody has completed.
constexpr Duration stall_time = 5s;
constexpr Duration abandon_time = 20s;
// It then installs the files that were sent without the inherited ones. If it had to do so last
// time, it waits only briefly once another host has the transfer.
constexpr Duration inherited_patience = 15s;
constexpr Duration repeated_inherited_patience = 2s;
// Long enough for another download to find that its sender has gone.
constexpr Duration space_patience = 40s;
// A transfer that no running host has must not hold up the commands of all others for ever.
constexpr Duration command_patience = 60s;

}  // namespace

Download::Download(const Context& context, Offer offer, bool is_repair)
    : context_(context),
      env_(context.env),
      offer_(std::move(offer)),
      attempt_(env_.random_bytes(8)),
      is_repair_(is_repair),
      is_catching_up_(offer_.stage() == Offer::DELIVERED),
      assembly_(env_, offer_, std::bind_front(&Download::on_step, this)),
      fetcher_(env_, offer_, assembly_, std::bind_front(&Download::take, this)),
      sealed_(files::is_sealed(offer_)),
      streamed_at_(env_.now()) {
  guidance_.set_mode(sealed_ ? Guidance::WAIT : Guidance::STREAM);
  wake();
}

bool Download::restore(const Receipt& receipt, bool may_repair) {
  Manifest& manifest = *assembly_.manifest();
  const Problem unreadable = attempt([&] {
    for (const Piece& page : receipt.pages()) manifest.add(page);
  });
  if (unreadable || !manifest.complete()) return false;
  offer_.set_content_hash(manifest.content_hash());
  learn_names();
  receipt_.set_shortfall(receipt.shortfall());
  *receipt_.mutable_skipped() = receipt.skipped();
  *receipt_.mutable_whole_orders() = receipt.whole_orders();
  if (offer_.stage() == Offer::SEALED) {
    offer_.set_stage(Offer::DELIVERED);  // so that it goes on even if its sender has given up
    return true;
  }
  const Differences found = compare();
  is_repair_ = (found.is_repairable || !receipt.shortfall().empty()) && may_repair;
  if (is_repair_) return true;
  serve();
  damage_ = found.text;
  return true;
}

Differences Download::compare() {
  Differences found;
  const Problem problem = attempt([&] {
    found = context_.destination->compare(*manifest(), context_.skipped_names(*this), false);
  });
  if (problem) found.text = problem.text;
  note(found);
  return found;
}

void Download::review_differences() {
  if (difference_.empty() && damage_.empty() && problem_.empty()) return;
  problem_.clear();
  damage_ = compare().text;
  has_unread_files_ = true;  // an audit ends at its first finding
}

// With --no-repair, the user has accepted changed files.
void Download::note(const Differences& differences) {
  difference_ = differences.lacks_entries || context_.options.repair ? differences.text : "";
}

bool Download::delays_commands() const {
  return is_catching_up_ && phase_ < Phase::installed && fetcher_.failing_for() < command_patience;
}

void Download::tick() {
  if (stream_) stream_->tick();
  if (seeder_) seeder_->tick();
  if (phase_ == Phase::collecting || reporting_) wake();
}

void Download::on_offer(const Offer& offer, bool from_sender) {
  if (offer.stage() > offer_.stage() && fetcher_.has_sent_blocks()) fetcher_.forget_failures();
  const bool has_changed = update(offer_, offer);
  if (!has_changed && !from_sender) return;
  sealed_ |= files::is_sealed(offer_);
  if (offer_.stage() == Offer::ABORTED) abandon("the sender has stopped: " + offer.problem());
  if (offer_.stage() == Offer::WITHDRAWN) abandon("it has been withdrawn");
  reporting_ |= from_sender && sender_lost_;
  if (from_sender) sign_of_life_at_ = env_.now();
  wake();
}

void Download::wake() {
  if (std::exchange(awake_, true)) return;
  env_.post(lifetime_.guard([this] {
    awake_ = false;
    try {
      if (phase_ == Phase::collecting) advance();
    } catch (const FileError& error) {
      fail(Phase::refused, error.what());
    }
    report();
  }));
}

void Download::learn_names() {
  names_ = assembly_.manifest()->listing().names();
  set_name_tags(offer_, names_, env_.here.payload_bytes_max);
}

std::vector<std::string> Download::installed_names() const {
  std::vector<std::string> names;
  std::set_difference(names_.begin(), names_.end(), receipt_.skipped().begin(),
                      receipt_.skipped().end(), std::back_inserter(names));
  return names.empty() ? std::vector(names_.begin(), names_.end()) : names;
}

void Download::reconsider(bool always) {
  if (phase_ != Phase::collecting || !staging_) return;
  const Names planned(receipt_.skipped().begin(), receipt_.skipped().end());
  restages_ |= always || planned != context_.skipped_names(*this);
}

void Download::advance() {
  if (names_.empty() && assembly_.manifest()->has_listing()) learn_names();
  if (restages_ && staging_) {
    if (!assembly_.is_idle() || write_back_at_ == never) return;
    assembly_.detach();
    staging_.reset();
    write_back_at_ = never;
    fetcher_.forget_failures();
    problem_.clear();
  }
  restages_ = false;
  if (!staging_ && !names_.empty() && env_.now() >= prepare_at_ && !context_.awaits_names(*this))
    prepare();
  assembly_.check_some();
  if (!assembly_.has_all()) write_back();
  follow_stream();
  can_install() ? context_.changed() : fetch();
}

void Download::check_consent(std::uint64_t bytes) const {
  const ReceiveFilesOptions& allowed = context_.options;
  const TreeOptions& wanted = assembly_.manifest()->listing().options;
  if (allowed.bytes_max != 0 && bytes > allowed.bytes_max)
    throw FileError(fmt::format("its {} bytes exceed --max-size {}", bytes, allowed.bytes_max));
  if (wanted.replace && !allowed.allow_replace && !is_repair_)
    throw FileError("it was sent with --replace, and this receiver lacks --allow-replace");
  if (wanted.unsafe_links && !allowed.allow_unsafe_links)
    throw FileError(
        "it was sent with --unsafe-links, and this receiver lacks --allow-unsafe-links");
}

void Download::prepare() {
  Names absent = names_;
  std::erase_if(absent, [this](const auto& name) { return context_.destination->has(name); });
  InstallPlan plan =
      context_.trees.plan(assembly_.manifest(), {context_.skipped_names(*this), absent, is_repair_,
                                                 context_.options.allow_replace, only_sent_});
  check_consent(plan.bytes);
  has_unread_files_ = !plan.request.untouched.empty() || is_repair_;
  receipt_ = std::move(plan.receipt);
  follows_shortfall_ = plan.follows_shortfall;
  plan.request.installed = context_.installed();
  staging_ = context_.destination->stage(plan.request);
  streamed_at_ = env_.now();
  if (space_awaited_since_ == never && assembly_.checked() == 0) tell({});
  env_.offload([staging = staging_] { staging->prepare(); },
               lifetime_.guard(std::bind_front(&Download::on_prepared, this)));
}

void Download::on_prepared(const Problem& problem) {
  const MonoTime now = env_.now();
  if (phase_ != Phase::collecting) return;
  if (problem.code == errc::limit) {
    // Once the other download has ended, one more attempt can take its space.
    const bool waits = context_.may_free_space(*this) &&
                       now < std::min(space_awaited_since_, now) + space_patience;
    space_awaited_since_ = std::min(space_awaited_since_, now);
    if (waits || prepare_at_ != MonoTime{}) {
      prepare_at_ = waits ? now + 1s : MonoTime{};
      return staging_.reset();
    }
  }
  if (problem) return fail(Phase::refused, problem.text);
  prepare_at_ = {};
  assembly_.attach(staging_);
  write_back_at_ = now + write_back_interval;
  wake();
}

void Download::write_back() {
  if (env_.now() < write_back_at_ ||
      std::exchange(written_back_, assembly_.bytes()) == assembly_.bytes())
    return;
  write_back_at_ = never;
  env_.offload([staging = staging_] { staging->write_back(); },
               lifetime_.guard([this](const Problem& problem) {
                 write_back_at_ = env_.now() + write_back_interval;
                 if (problem) fail(Phase::refused, problem.text);
                 wake();
               }));
}

void Download::follow_stream() {
  if (guidance_.mode() != Guidance::STREAM || !reporting_) return stream_.reset();
  if (stream_) return;
  const auto on_parcel = [this](const Buffer& payload, const Respond&) {
    take(payload, [this](const Parcel* parcel) {
      if (parcel == nullptr) return;
      sequence_ = std::max(sequence_, parcel->sequence());
      streamed_at_ = sign_of_life_at_ = env_.now();
      const bool has_gap = assembly_.manifest()->pages() < parcel->pages_streamed();
      pages_overdue_at_ = has_gap ? env_.now() : never;
    });
    return false;
  };
  streamed_at_ = env_.now();
  stream_.emplace(env_, Interest{stream_group(env_.here, offer_), on_parcel},
                  [this](const Problem& problem) {
                    if (problem.is_final() && answered_ != 0) fail(Phase::refused, problem.text);
                    wake();
                  });
}

void Download::fetch() {
  const MonoTime now = env_.now();
  const Manifest& manifest = *assembly_.manifest();
  const bool alone = sender_lost_ || guidance_.mode() == Guidance::FETCH ||
                     (stream_ && staging_ && now > streamed_at_ + stream_patience);
  const bool lacks_seal = sender_lost_ && assembly_.has_all();
  if (manifest.complete() ? lacks_seal : alone || (stream_ && now >= pages_overdue_at_))
    fetcher_.request_pages();
  alone ? fetcher_.request_blocks() : fetcher_.forget_failures();

  if (fetcher_.has_sent_blocks() && !assembly_.has_all() && !only_sent_) {
    const bool is_hopeless = follows_shortfall_ && offer_.stage() == Offer::DELIVERED;
    restages_ = only_sent_ =
        offer_.inherited_bytes() != 0 &&
        fetcher_.failing_for() > (is_hopeless ? repeated_inherited_patience : inherited_patience);
  }
  if (fetcher_.failing_for() > abandon_time && sender_lost_ && offer_.stage() != Offer::DELIVERED)
    return abandon("the sender has gone before any host had the files; send them again to resume");
  if (fetcher_.failing_for() < stall_time) return problem_.clear();
  if (!problem_.empty()) return;
  std::uint64_t block = 0;
  while (block < assembly_.checked() && !assembly_.lacks(block)) ++block;
  const Listing& listing = manifest.listing();
  tell(fmt::format("no running host has an intact copy of {}; still trying",
                   block == assembly_.checked()
                       ? "the missing blocks"
                       : "'" + listing.path(listing.extent(block).entry) + "'"));
  context_.changed();
}

void Download::take(const Buffer& message, const Assembly::OnParcel& done) {
  // With all blocks here, further work on the pool would only put off the installation.
  if (phase_ != Phase::collecting || (sealed_ && assembly_.has_all())) return done(nullptr);
  assembly_.take(message, [this, done](const Parcel* parcel) {
    sealed_ |= parcel != nullptr && parcel->sealed();
    done(parcel);
  });
}

void Download::on_step(const Problem& problem) {
  if (phase_ != Phase::collecting) return;
  if (problem && problem.code != errc::protocol) return fail(Phase::refused, problem.text);
  if (problem && problem_.empty()) tell(problem.text + " was corrupt, and will be fetched again");
  wake();
}

void Download::report() {
  if (!reporting_ || reports_in_flight_ == reports_in_flight_max) return;
  const MonoTime now = env_.now();
  Report next;
  next.set_state(static_cast<std::uint32_t>(state()));
  next.set_bytes(phase_ == Phase::installed ? offer_.bytes() : assembly_.bytes());
  next.set_checked_all(assembly_.checked_all() || phase_ == Phase::installing);
  next.set_in_stream(stream_ && stream_->joined());
  const std::string id = transfer_id(offer_);
  const bool tells_command = phase_ == Phase::installed && offer_.awaits_commands();
  if (tells_command) next.set_command(static_cast<std::uint32_t>(context_.commands.state(id)));
  next.set_round(guidance_.round());
  next.set_first(std::min(guidance_.covered(), assembly_.checked()));
  next.set_end(std::min(assembly_.checked(), next.first() + (stream_ ? report_blocks_max : 0)));
  const auto milestones = [this](const Report& each) {
    return std::tuple(state_from(each.state()) > TransferState::running, each.in_stream(),
                      each.checked_all(), each.end() != 0, each.bytes() == offer_.bytes(),
                      each.command());
  };
  Duration interval = std::max<Duration>(200ms, guidance_.interval_ms() * 1ms);
  if (next.end() > reported_.end()) interval /= 4;
  // One place stays free for a milestone.
  const bool is_due =
      now >= reported_at_ + interval && reports_in_flight_ + 1 < reports_in_flight_max;
  if (!is_due && milestones(next) == milestones(reported_)) return;

  std::string& missing = *next.mutable_missing();
  missing.resize((next.end() - next.first() + 7) / 8);
  for (std::uint64_t bit = 0; next.first() + bit < next.end(); ++bit)
    if (assembly_.lacks(next.first() + bit)) missing[bit / 8] |= static_cast<char>(1 << bit % 8);
  next.set_receiver(env_.here.host + '/' + context_.destination->identity());
  next.set_host(env_.here.host);
  next.set_machine(env_.here.machine);
  next.set_attempt(attempt_);
  next.set_number(reported_.number() + 1);
  next.set_problem(abridged(tells_command ? context_.commands.problem(id) : problem_));
  next.set_sequence(sequence_);
  next.MergeFrom(outcome_);
  next.set_round_trip_us(static_cast<std::uint64_t>(round_trip_.count()));
  reported_ = next;
  reported_at_ = now;
  ++reports_in_flight_;
  const auto done = [this, next, now](const Problem& problem, const std::vector<Buffer>& replies) {
    --reports_in_flight_;
    const auto reply =
        replies.empty() ? std::nullopt : decrypt_as<Guidance>(offer_.secret(), replies[0]);
    if (reply) round_trip_ = env_.now() - now;
    reply ? on_guidance(next, *reply) : on_report_failed(problem);
    if (!reporting_) context_.changed();
    wake();
  };
  env_.request(reports_group(env_.here, offer_), encrypt(env_, offer_.secret(), next), false,
               lifetime_.guard(done));
}

void Download::on_guidance(const Report& report, const Guidance& guidance) {
  if (report.number() < answered_) return;
  answered_ = report.number();
  answered_at_ = env_.now();
  sender_lost_ = false;
  reporting_ = state_from(report.state()) <= TransferState::running ||
               command_state_from(report.command()) == CommandState::running;
  guidance_ = guidance;
  sealed_ |= guidance.sealed();
  const bool lacks_pages = assembly_.manifest()->pages() < guidance.pages_streamed();
  pages_overdue_at_ = lacks_pages ? std::min(pages_overdue_at_, env_.now() + page_patience) : never;
}

void Download::on_report_failed(const Problem& problem) {
  if (problem.is_final()) fail(Phase::refused, problem.text);
  // In an overloaded ring, reports time out although the sender is there.
  const MonoTime heard_at =
      problem.code == errc::timed_out ? std::max(answered_at_, sign_of_life_at_) : answered_at_;
  const Duration silence = heard_at == MonoTime{} ? Duration::max() : env_.now() - heard_at;
  sender_lost_ = silence > (problem.code == errc::timed_out ? reporting_time_max : sender_patience);
  if (silence > reporting_time_max) reporting_ = false;
}

void Download::install(bool leaves_gap, const Env::Task& installed) {
  if (leaves_gap && offer_.lacks_base())
    receipt_.set_shortfall(
        "it lacks the earlier files, which no running host had: send the whole directory, and "
        "withdraw the name first if it has become smaller");
  if (!leaves_gap && receipt_.shortfall().empty()) receipt_.clear_whole_orders();
  phase_ = Phase::installing;
  stream_.reset();
  assembly_.detach();
  // The user has given up the data of the hosts that take part, and not what later ones have.
  Offer terms = offer_;
  if (is_repair_ || answered_ == 0 || sender_lost_) terms.clear_discards_changes();
  const auto result = std::make_shared<std::pair<InstallOutcome, Differences>>();
  env_.offload(
      [result, staging = staging_, destination = context_.destination,
       manifest = assembly_.manifest(), offer = terms, planned = receipt_,
       may_differ = has_unread_files_] {
        Receipt receipt = planned;
        *receipt.mutable_offer() = offer;
        receipt.mutable_offer()->set_stage(Offer::DELIVERED);
        receipt.mutable_offer()->set_content_hash(manifest->content_hash());
        result->first = staging->install(receipt);
        if (!may_differ && !result->first.may_differ) return;
        const Names skipped(planned.skipped().begin(), planned.skipped().end());
        const Problem problem =
            attempt([&] { result->second = destination->compare(*manifest, skipped, false); });
        if (problem) result->second.text = problem.text;
      },
      lifetime_.guard([this, installed, result](const Problem& problem) {
        phase_ = Phase::collecting;
        if (problem) return fail(Phase::refused, problem.text);
        on_installed(result->first, result->second);
        installed();
        report();
      }));
}

void Download::on_installed(const InstallOutcome& outcome, const Differences& differences) {
  for (const std::string& warning : outcome.warnings) tell(warning);
  note(differences);
  std::string shortfall = receipt_.shortfall();
  if (!shortfall.empty() && !differences.text.empty()) shortfall += "; ";
  shortfall += differences.text;
  if (!shortfall.empty()) tell(shortfall);
  outcome_.set_shortfall(abridged(shortfall, remark_bytes_max));
  if (!outcome.added.empty()) {
    outcome_.set_added(abridged(name_some(outcome.added)));
    tell("entries that were not sent stay in place: " + outcome_.added());
  }
  *outcome_.mutable_losses() = outcome.losses;
  if (const auto& paths = outcome.losses.paths(); !paths.empty())
    tell(fmt::format("entries of this host are no longer in place ({} in all): {}",
                     outcome.losses.count(), fmt::join(paths, ", ")));
  offer_.set_content_hash(assembly_.manifest()->content_hash());
  serve();
  tell({});
}

void Download::serve() {
  phase_ = Phase::installed;
  problem_.clear();
  offer_.set_stage(std::max(offer_.stage(), Offer::DELIVERED));
  staging_.reset();
  seeder_.emplace(env_, context_.destination, assembly_.manifest(), [this](const Problem& problem) {
    if (problem_.empty() && context_.skipped_names(*this).empty()) tell(problem.text);
  });
}

void Download::set_damage(const std::string& problem, bool of_contents) {
  if (of_contents) damage_.clear();
  (of_contents ? problem_ : damage_) = problem;
}

void Download::set_read(const std::string& problem) {
  has_unread_files_ = false;
  if (difference_.empty()) difference_ = problem;
}

void Download::fail(Phase phase, const std::string& reason) {
  if (phase_ != Phase::collecting) return;
  phase_ = phase;
  stream_.reset();
  assembly_.detach();
  if (is_ended(offer_)) reporting_ = false;
  if (const auto staging = std::exchange(staging_, nullptr); staging && phase == Phase::refused)
    env_.offload([staging] { staging->discard(); }, [](const Problem&) {});
  context_.changed();
  wake();
  tell(reason);
}

void Download::tell(const std::string& problem) {
  problem_ = problem;
  FileTransfer transfer = status();
  if (phase_ == Phase::installed && problem.empty()) transfer.names = installed_names();
  if (context_.options.on_change) context_.options.on_change(transfer);
}

TransferState Download::state() const {
  if (phase_ == Phase::installed) return TransferState::complete;
  if (phase_ > Phase::installed) return TransferState::failed;
  return staging_ ? TransferState::running : TransferState::waiting;
}

FileTransfer Download::status() const {
  FileTransfer transfer = describe(offer_);
  transfer.state = state();
  const std::uint64_t lacking = phase_ == Phase::installed ? 0 : offer_.bytes() - assembly_.bytes();
  transfer.done_bytes = transfer.bytes - std::min(transfer.bytes, lacking);
  transfer.moved_bytes = assembly_.received_bytes();
  transfer.problem = damage_.empty() ? problem_ : damage_;
  return transfer;
}

}  // namespace canopy::files
