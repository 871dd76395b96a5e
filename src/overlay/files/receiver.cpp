#include "overlay/files/receiver.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace canopy::files {
namespace {

using Phase = Download::Phase;
using Marks = Destination::Marks;

constexpr const char* replaced_text = "a newer transfer of the same names has replaced it";
constexpr const char* restricted_mark = "restricted";
constexpr std::size_t waiting_commands_max = 1024;
constexpr Duration maintenance_interval = std::chrono::seconds(1);
constexpr Duration sweep_interval = std::chrono::seconds(30);

}  // namespace

Receiver::Receiver(Env& env, std::shared_ptr<Destination> destination, ReceiveFilesOptions options)
    : env_(env),
      destination_(std::move(destination)),
      options_(std::move(options)),
      commands_(*destination_, options_, [this] { return downloads_.installed_transfers(); }),
      context_{env,
               destination_,
               options_,
               commands_,
               std::bind_front(&Downloads::newer_names, &downloads_),
               std::bind_front(&Downloads::installed_manifests, &downloads_),
               std::bind_front(&Downloads::may_free_space, &downloads_),
               [this] { env_.post(lifetime_.guard([this] { review(); })); }} {
  if (const Problem problem = check_locality(env_.here)) {
    outcome_ = problem;
    return;
  }
  if (options_.keep > kept_versions_max) throw FileError("a receiver keeps at most 32 versions");
  std::vector<Receipt> receipts = destination_->receipts();
  std::ranges::sort(receipts, is_newer, &Receipt::offer);
  const Names withdrawn = destination_->marks(Marks::withdrawn);
  for (Receipt& receipt : receipts) restore(std::move(receipt), withdrawn);
  for (const std::string& id : withdrawn)
    if (!downloads_.contains(id)) destination_->set_mark(Marks::withdrawn, id, false);
  // The receipts of any transfers before these have been deleted.
  if (catalog_.offers().size() == offers_max)
    catalog_.note_omitted(catalog_.offers().back().order() - 1);
  for (const Offer& version : destination_->kept()) catalog_.add_earlier(version);
  commands_.restore();

  const auto on_state = [this](const Problem& problem) {
    awaits_last_ = true;
    if (problem.is_final() || problem.code == errc::no_such_group)
      stop({problem.code, env_.here.group + ": " + problem.text});
  };
  const auto remember = [this](bool restricted) {
    const Problem problem =
        attempt([&] { destination_->set_mark(Marks::group, restricted_mark, restricted); });
    if (problem) warn("cannot record whether the group is restricted: " + problem.text);
  };
  named_.emplace(
      env_,
      CatalogWatch::Handlers{std::bind_front(&Receiver::on_announcement, this), on_state,
                             std::bind_front(&Receiver::on_refused_announcement, this), remember},
      destination_->marks(Marks::group).contains(restricted_mark));
  status_.emplace(context_, downloads_, [this](const Problem& problem) {
    if (problem.is_final()) stop({problem.code, status_group(env_.here) + ": " + problem.text});
  });
}

// Call it for the newest first.
void Receiver::restore(Receipt receipt, const Names& withdrawn) {
  Offer& offer = *receipt.mutable_offer();
  if (!is_valid(offer)) return;
  const std::string id = transfer_id(offer);
  if (withdrawn.contains(id)) offer.set_stage(Offer::WITHDRAWN);
  catalog_.merge(offer);
  const auto [added, is_new] = downloads_.try_emplace(id, context_, offer);
  if (!is_new) return;
  Download& download = added->second;
  const bool is_replaced = downloads_.replace(offer);
  if (!download.restore(receipt, options_.repair && !is_ended(offer) && !is_replaced)) {
    downloads_.erase(added);
    if (offer.stage() != Offer::SEALED) damaged_.insert(id);
    return;
  }
  if (download.is_repair()) damaged_.insert(id);
  if (download.phase() != Phase::installed || is_ended(offer) || is_replaced) return;
  if (const FileTransfer status = download.status(); !status.problem.empty()) {
    if (options_.on_change) options_.on_change(status);
  } else if (options_.keep != 0) {
    env_.offload([destination = destination_, offer = download.offer(),
                  manifest = download.manifest()] { destination->keep(offer, *manifest); },
                 lifetime_.guard([this, label = offer.label()](const Problem& problem) {
                   if (problem) warn("cannot keep a copy of " + label + ": " + problem.text);
                 }));
  }
}

// The last message is lost when all daemons restart, and any other message displaces it. Where the
// access list lets receivers publish, the first of them restores it after a random delay.
void Receiver::plan_restoration(const Announcement& heard) {
  const bool is_first = std::exchange(awaits_last_, false);
  // A sender of release 97d2126f leaves out the earlier versions.
  const bool lacks_earlier = options_.keep != 0 && !catalog_.earlier().empty() &&
                             !mentions(heard, catalog_.earlier().front());
  const bool is_whole =
      !lacks_earlier && std::ranges::all_of(catalog_.offers(), [&](const Offer& offer) {
        return offer.stage() < Offer::DELIVERED || mentions(heard, offer);
      });
  if (is_whole) {
    restore_at_ = never;
  } else if (is_first || heard.offers().empty() || !heard.from().empty()) {
    const std::chrono::milliseconds delay(4 * static_cast<std::uint8_t>(env_.random_bytes(1)[0]));
    restore_at_ = std::min(restore_at_, env_.now() + delay);
  }
}

void Receiver::warn(const std::string& text) const {
  if (options_.on_change) options_.on_change({.problem = text});
}

// `known_order` is that of the newest transfer that this receiver knew before the announcement.
void Receiver::warn_of_gap(const Announcement& heard, std::uint64_t known_order) const {
  if (heard.offers().empty()) return;
  const std::string start = "earlier transfers arrive only if they are sent again: ";
  if (heard.omitted_order() > known_order)
    warn(fmt::format("{}the group lists only its latest {}", start, heard.offers_size()));
  else if (heard.without_history() && awaits_last_ && heard.offers(0).order() > known_order)
    warn(start + "the latest sender may not join the group, and so could not list them");
}

void Receiver::on_announcement(std::string_view payload) {
  const std::uint64_t known_order = catalog_.offers().empty() ? 0 : catalog_.offers()[0].order();
  const Announcement heard = catalog_.read(payload);
  has_refused_ = false;
  sweep_at_ = std::min(sweep_at_, env_.now() + maintenance_interval);
  warn_of_gap(heard, known_order);
  plan_restoration(heard);
  for (const Offer& offer : heard.offers()) {
    if (!is_valid(offer)) continue;
    const std::string id = transfer_id(offer);
    const bool from_sender = id == heard.from() && !is_ended(offer);
    const auto known = downloads_.find(id);
    if (known == downloads_.end()) {
      // A sender whose clock is behind would otherwise wait for receivers without end.
      if (from_sender && offer.stage() == Offer::SENDING && !catalog_.find(id))
        downloads_.try_emplace(id, context_, offer).first->second.abandon(replaced_text);
    } else if (known->second.phase() == Phase::abandoned && catalog_.find(id) &&
               (from_sender || offer.stage() == Offer::DELIVERED)) {
      downloads_.erase(known);
    } else {
      if (offer.stage() == Offer::WITHDRAWN && !is_ended(known->second.offer())) {
        commands_.drop(id);
        attempt([&] { destination_->set_mark(Marks::withdrawn, id, true); });
      }
      known->second.on_offer(offer, from_sender);
    }
  }
  review();
}

// A sender that is waiting learns why it is refused.
void Receiver::on_refused_announcement(std::string_view payload, const std::string& reason) {
  if (!std::exchange(has_refused_, true)) warn("transfers are refused: " + reason);
  const Announcement heard = Catalog().read(payload);
  for (const Offer& offer : heard.offers()) {
    if (!is_valid(offer) || offer.stage() != Offer::SENDING || transfer_id(offer) != heard.from() ||
        downloads_.size() >= 4 * offers_max)
      continue;
    const auto [added, is_new] = downloads_.try_emplace(heard.from(), context_, offer);
    if (is_new) added->second.abandon(reason);
  }
}

std::uint64_t Receiver::places() const {
  return options_.count == 0 ? UINT64_MAX
                             : options_.count - std::min(options_.count, installed_count_);
}

bool Receiver::is_current() const {
  bool has_any = false;
  for (const Offer& offer : catalog_.offers()) {
    if (is_ended(offer) || downloads_.replace(offer)) continue;
    const auto found = downloads_.find(transfer_id(offer));
    if (found == downloads_.end()) return false;
    if (found->second.phase() == Phase::abandoned) continue;
    if (found->second.phase() != Phase::installed) return false;
    has_any = true;
  }
  return has_any && !awaits_last_;
}

bool Receiver::has_enough() const {
  return places() == 0 || (options_.until_current && is_current());
}

// The versions of one set of names share their staging area, so only one of them may be active.
void Receiver::start_downloads() {
  std::uint64_t left = places();
  for (const Offer& offer : catalog_.offers()) {
    if (is_ended(offer) || downloads_.replace(offer) || left == 0) continue;
    const std::string id = transfer_id(offer);
    if (damaged_.contains(id) && !options_.repair) continue;
    const auto added = downloads_.try_emplace(id, context_, offer, damaged_.contains(id)).first;
    if (added->second.phase() < Phase::installed) --left;
  }
  for (auto& [id, download] : downloads_) {
    if (downloads_.replace(download.offer())) download.abandon(replaced_text);
    if (!catalog_.find(id) && !download.owes_report())
      download.abandon("it is no longer among the group's latest transfers");
  }
}

// An abandoned older version is forgotten, so that it starts again if the newer one fails.
void Receiver::forget_ended_downloads() {
  std::erase_if(downloads_, [this](const auto& each) {
    const Download& download = each.second;
    if (download.phase() <= Phase::installed || download.owes_report()) return false;
    if (downloads_.replace(download.offer())) return true;
    if (catalog_.find(each.first)) return false;
    if (download.is_repair()) destination_->forget(download.offer());
    return true;
  });
}

void Receiver::review() {
  if (has_stopped()) return;
  if (places() != 0 && !awaits_last_) start_downloads();
  const bool ends = options_.count != 0 || options_.until_current;
  bool reporting = false;
  for (auto& [id, download] : downloads_) {
    reporting |= download.phase() == Phase::installed && download.owes_report();
    if (download.phase() == Phase::refused && ends && !download.owes_report())
      return stop({errc::unavailable, download.offer().label() + ": " + download.status().problem});
  }
  if (has_enough() && !reporting && commands_.size() == 0) return stop({});
  if (Download* ready = downloads_.next_to_install(places(), !awaits_last_);
      ready != nullptr && !downloads_.is_installing())
    install(*ready);
  forget_ended_downloads();
}

void Receiver::install(Download& download) {
  if (const Problem problem = attempt([&] { commands_.expect(transfer_id(download.offer())); }))
    return download.refuse(problem.text);
  download.install([this, &download] { on_installed(download); });
}

void Receiver::on_installed(const Download& installed) {
  ++installed_count_;
  sweep_at_ = {};
  damaged_.erase(transfer_id(installed.offer()));
  catalog_.merge(installed.offer());
  const Names names = installed.names();
  FileTransfer transfer = installed.status();
  transfer.names.assign(names.begin(), names.end());
  if (installed.offer().back_to() != 0) commands_.cancel_replaced_by(transfer);
  commands_.add(transfer);
  if (commands_.size() > waiting_commands_max)
    stop({errc::limit, fmt::format("--exec is {} transfers behind", waiting_commands_max)});
  // Unfinished downloads of some of these names start over, because their destination has changed.
  std::erase_if(downloads_, [&](const auto& each) {
    const Download& other = each.second;
    if (other.phase() == Phase::collecting) return overlap(names, other.names());
    if (other.phase() != Phase::installed || &other == &installed) return false;
    if (other.offer().names_hash() == installed.offer().names_hash()) return true;
    if (catalog_.find(each.first) || other.owes_report()) return false;
    destination_->forget(other.offer());
    return true;
  });
  context_.changed();
}

void Receiver::maintain_disk(bool is_last) {
  std::optional<SweepRequest> sweep;
  if (is_last || env_.now() >= sweep_at_) {
    sweep_at_ = env_.now() + sweep_interval;
    sweep = {.lists_all = !awaits_last_ && catalog_.is_full(), .is_last = is_last};
    for (const Offer& offer : catalog_.offers())
      (offer.stage() == Offer::WITHDRAWN ? sweep->withdrawn : sweep->listed)
          .insert(offer.names_hash());
  }
  maintain_at_ = never;
  const auto warnings = std::make_shared<std::vector<std::string>>();
  env_.offload(
      [destination = destination_, sweep, warnings] {
        destination->confirm_sole_use();
        if (sweep) attempt([&] { *warnings = destination->sweep(*sweep); });
      },
      lifetime_.guard([this, warnings, is_last](const Problem& problem) {
        for (const std::string& warning : *warnings) warn(warning);
        maintain_at_ = env_.now() + maintenance_interval;
        if (problem) stop(problem);
        if (is_last) outcome_ = stop_reason_;
      }));
}

void Receiver::stop(const Problem& reason) {
  if (has_stopped()) return;
  stop_reason_ = reason;
  // The job ends only after the last sweep, whose warnings would otherwise be lost.
  if (has_enough())
    maintain_disk(true);
  else
    outcome_ = reason;
  if (named_) named_->leave();
  status_.reset();
}

bool Receiver::run_commands() {
  commands_.advance();
  return commands_.size() != 0;
}

void Receiver::tick() {
  if (has_stopped()) return;
  named_->tick();
  status_->tick();
  if (commands_.size() != 0 && !run_commands()) context_.changed();
  if (env_.now() >= maintain_at_) maintain_disk(false);
  if (env_.now() >= restore_at_) {
    restore_at_ = never;
    env_.publish(env_.here.group,
                 Buffer::copy_of(catalog_.announcement({}, env_.here.payload_bytes_max)), false,
                 [](const Problem&, std::uint64_t) {});
  }
  for (auto& [id, download] : downloads_) {
    download.tick();
    if (options_.on_progress && download.state() == TransferState::running)
      options_.on_progress(download.status());
  }
}

std::vector<FileTransfer> Receiver::transfers() const {
  std::vector<FileTransfer> all;
  for (const auto& [id, download] : downloads_) all.push_back(download.status());
  return all;
}

}  // namespace canopy::files
