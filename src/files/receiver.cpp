#include "files/receiver.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/text.hpp"

namespace canopy::files {
namespace {

using Phase = Download::Phase;
using Marks = Destination::Marks;

constexpr const char* replaced_text = "a newer transfer of the same names has replaced it";
constexpr const char* restricted_mark = "restricted";
constexpr std::size_t waiting_commands_max = 1024;
constexpr Duration maintenance_interval = std::chrono::seconds(1);
constexpr Duration sweep_interval = std::chrono::seconds(30);
constexpr Duration restoration_time = std::chrono::milliseconds(2500);
// Each holds open files.
constexpr std::ptrdiff_t catch_ups_max = 32;

// For a name that was withdrawn without the others of its transfer.
std::string withdrawal_mark(const Offer& offer, const std::string& tag) {
  return transfer_id(offer) + '-' + to_hex(tag);
}

// A kept version without a receipt may still be the latest of a name that was withdrawn and
// deleted. Listing it as an earlier one would make the version before it count again.
std::vector<Offer> replaced_versions(const Catalog& catalog, std::vector<Offer> kept) {
  std::erase_if(kept, [&](const Offer& version) {
    const auto is_replaced = [&](const std::string& tag) {
      const Offer* latest = catalog.latest(tag);
      return latest != nullptr && is_newer(*latest, version);
    };
    return !is_replaced(joint_tag(version)) && !std::ranges::all_of(tags_of(version), is_replaced);
  });
  return kept;
}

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
               trees_,
               [this](const Download& each) { return downloads_.skipped_names(catalog_, each); },
               std::bind_front(&Downloads::awaits_names, &downloads_),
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
  for (const std::string& mark : withdrawn)
    if (!downloads_.contains(mark.substr(0, mark.find('-'))))
      destination_->set_mark(Marks::withdrawn, mark, false);
  catalog_.add_earlier(replaced_versions(catalog_, destination_->kept()));
  commands_.restore();
  mark_successes();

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
      destination_->marks(Marks::group).contains(restricted_mark),
      options_.require_majority || options_.until_current);
  status_.emplace(context_, catalog_, downloads_, [this](const Problem& problem) {
    if (problem.is_final()) stop({problem.code, status_group(env_.here) + ": " + problem.text});
  });
}

// Call it for the newest first.
void Receiver::restore(Receipt receipt, const Names& withdrawn) {
  Offer& offer = *receipt.mutable_offer();
  if (!is_valid(offer)) return;
  const std::string id = transfer_id(offer);
  if (withdrawn.contains(id)) offer.set_stage(Offer::WITHDRAWN);
  for (const std::string& tag : tags_of(offer))
    if (withdrawn.contains(withdrawal_mark(offer, tag)) && !is_withdrawn(offer, tag))
      *offer.mutable_withdrawn_tags() += tag;
  catalog_.merge(offer);
  if (offer.stage() != Offer::SEALED) receipts_[offer.names_hash()] = offer;
  const auto [added, is_new] = downloads_.try_emplace(id, context_, offer);
  if (!is_new) return;
  Download& download = added->second;
  const bool is_replaced = downloads_.replace(offer);
  if (!download.restore(receipt, options_.repair && !is_ended(offer) && !is_replaced)) {
    downloads_.erase(added);
    if (offer.stage() != Offer::SEALED) damaged_.insert(id);
    return;
  }
  if (offer.stage() != Offer::SEALED) {
    catalog_.merge(download.offer());
    trees_.add(download.manifest(), receipt);
    unproven_.insert(id);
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
  has_list_ = !heard.offers().empty();
  if (!has_list_ && !catalog_.offers().empty()) trusts_list_at_ = env_.now() + restoration_time;
  // Only a list that is plainly behind is answered, so receivers cannot keep answering each other.
  if (catalog_.offers().empty() || !catalog_.knows_more_than(heard)) {
    restore_at_ = never;
  } else if (is_first || !heard.from().empty() || !has_list_ ||
             is_newer(catalog_.offers().at(0), heard.offers(0))) {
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
  if (catalog_.dropped_order() > known_order)
    warn(fmt::format("{}the group lists only its latest {}", start, heard.offers_size()));
  else if (heard.without_history() && awaits_last_ && heard.offers(0).order() > known_order)
    warn(start + "the latest sender may not join the group, and so could not list them");
}

void Receiver::on_announcement(std::string_view payload) {
  const std::uint64_t known_order = catalog_.offers().empty() ? 0 : catalog_.offers()[0].order();
  const Announcement heard = catalog_.read(payload);
  catalog_.trim(env_.here.payload_bytes_max);
  has_refused_ = false;
  has_heard_ = true;
  sweep_at_ = std::min(sweep_at_, env_.now() + maintenance_interval);
  warn_of_gap(heard, known_order);
  // Another receiver may restore the offers that were dropped.
  if (catalog_.dropped_order() > known_order) trusts_list_at_ = env_.now() + restoration_time;
  plan_restoration(heard);
  forget_unused_receipts();
  for (const Offer& offer : heard.offers()) {
    if (!is_valid(offer)) continue;
    const std::string id = transfer_id(offer);
    const bool from_sender = id == heard.from() && !is_ended(offer);
    if (const auto first = downloads_.find(offer.reissues());
        first != downloads_.end() && first->second.names().empty())
      downloads_.erase(first);
    const auto known = downloads_.find(id);
    if (known == downloads_.end()) {
      // A sender whose clock is behind would otherwise wait for receivers without end.
      if (from_sender && offer.stage() == Offer::SENDING && !catalog_.find(id))
        downloads_.try_emplace(id, context_, offer).first->second.abandon(replaced_text);
    } else if (known->second.phase() == Phase::abandoned && catalog_.find(id) &&
               (from_sender || offer.stage() == Offer::DELIVERED)) {
      downloads_.erase(known);
    } else {
      remember_withdrawal(known->second.offer(), offer);
      known->second.on_offer(offer, from_sender);
    }
  }
  review();
}

void Receiver::remember_withdrawal(const Offer& known, const Offer& heard) {
  const auto mark = [this](const std::string& name) {
    attempt([&] { destination_->set_mark(Marks::withdrawn, name, true); });
  };
  if (heard.stage() == Offer::WITHDRAWN && !is_ended(known)) {
    commands_.drop(transfer_id(heard));
    return mark(transfer_id(heard));
  }
  for (const std::string& tag : tags_of(heard))
    if (is_withdrawn(heard, tag) && !is_withdrawn(known, tag)) mark(withdrawal_mark(heard, tag));
}

// A sender that is waiting learns why it is refused.
void Receiver::on_refused_announcement(std::string_view payload, const std::string& reason) {
  if (!std::exchange(has_refused_, true)) warn("transfers are refused: " + reason);
  const Announcement heard = Catalog().read(payload);
  for (const Offer& offer : heard.offers()) {
    if (!is_valid(offer) || offer.stage() != Offer::SENDING || transfer_id(offer) != heard.from() ||
        downloads_.size() >= offers_max + 4 * recent_offers_max)
      continue;
    const auto [added, is_new] = downloads_.try_emplace(heard.from(), context_, offer);
    if (is_new) added->second.abandon(reason);
  }
}

std::uint64_t Receiver::places() const {
  return options_.count == 0 ? UINT64_MAX
                             : options_.count - std::min(options_.count, installed_count_);
}

// Whether it has installed the latest transfer of each name. Its own receipts cannot tell.
bool Receiver::has_all() const {
  if (awaits_last_ || !has_list_ || trusts_list_at_ != MonoTime()) return false;
  bool has_any = false;
  for (const Offer& offer : catalog_.offers()) {
    if (!catalog_.is_needed(offer)) continue;
    const auto found = downloads_.find(transfer_id(offer));
    const Phase phase = found == downloads_.end() ? Phase::collecting : found->second.phase();
    has_any |= phase == Phase::installed;
    if (phase != Phase::installed && phase != Phase::abandoned && !downloads_.replace(offer))
      return false;
  }
  return has_any;
}

std::string Receiver::gap() const {
  for (const auto& [id, download] : downloads_)
    if (download.phase() == Phase::installed && !download.gap().empty() &&
        catalog_.is_needed(download.offer()))
      return download.offer().label() + ": " + download.gap();
  return {};
}

// A file of the right size may still have been changed. With --no-repair, the user accepts that.
bool Receiver::must_read_files() const {
  return options_.repair && std::ranges::any_of(downloads_, [this](const auto& each) {
           return each.second.is_unread() && catalog_.is_needed(each.second.offer()) &&
                  !is_ended(each.second.offer());
         });
}

bool Receiver::has_enough() const {
  if (!options_.until_current) return places() == 0;
  return has_all() && gap().empty() && !must_read_files();
}

// The versions of one set of names share their staging area, so only one of them may be active.
void Receiver::start_downloads() {
  std::uint64_t left = places();
  std::vector<const Offer*> delivered;
  const auto start = [this](const Offer& offer) {
    const std::string id = transfer_id(offer);
    if (downloads_.replace(offer) || (damaged_.contains(id) && !options_.repair)) return false;
    const auto added = downloads_.try_emplace(id, context_, offer, damaged_.contains(id)).first;
    return added->second.phase() < Phase::installed;
  };
  for (const Offer& offer : catalog_.offers()) {
    const auto known = downloads_.find(transfer_id(offer));
    const bool has_ended = known != downloads_.end() && known->second.phase() >= Phase::installed;
    if (left == 0 || has_ended || !catalog_.is_needed(offer)) continue;
    if (offer.stage() == Offer::DELIVERED && std::cmp_greater(left, catch_ups_max))
      delivered.push_back(&offer);
    else if (!start(offer))
      continue;
    --left;
  }
  for (std::ptrdiff_t active = 0; active < catch_ups_max && !delivered.empty();
       delivered.pop_back())
    if (start(*delivered.back()) && !downloads_.at(transfer_id(*delivered.back())).is_stalled())
      ++active;
  for (auto& [id, download] : downloads_) {
    if (download.phase() != Phase::collecting) continue;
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
    return catalog_.find(each.first) == nullptr;
  });
}

// A receipt stays while the catalog lists its transfer, or a name still has its tree here.
void Receiver::forget_unused_receipts() {
  if (awaits_last_ || downloads_.is_installing()) return;
  Names used;
  std::erase_if(trees_, [&](const auto& each) {
    const Offer& own = each.second.manifest->offer();
    const std::string tag = tag_of(each.first);
    const Offer* latest = catalog_.latest(tag);
    if (latest == nullptr || is_newer(own, *latest)) latest = catalog_.latest(joint_tag(own));
    if (latest == nullptr || (is_withdrawn(*latest, tag) && !destination_->has(each.first)))
      return true;
    used.insert(own.names_hash());
    return false;
  });
  std::erase_if(receipts_, [&](const auto& each) {
    const std::string id = transfer_id(each.second);
    const Offer* listed = catalog_.find(id);
    if (used.contains(each.first) || (listed != nullptr && catalog_.is_needed(*listed)) ||
        (downloads_.contains(id) && downloads_.at(id).owes_report()))
      return false;
    destination_->forget(each.second);
    downloads_.erase(id);
    return true;
  });
}

void Receiver::review() {
  if (has_stopped()) return;
  if (places() != 0 && !awaits_last_) start_downloads();
  const bool ends = options_.count != 0 || options_.until_current;
  bool reporting = false;
  for (auto& [id, download] : downloads_) {
    download.reconsider(false);
    reporting |= download.phase() == Phase::installed && download.owes_report();
    if (download.phase() == Phase::refused && ends && !download.owes_report())
      return stop({errc::unavailable, download.offer().label() + ": " + download.status().problem});
  }
  if (has_enough() && !reporting && commands_.size() == 0) {
    const std::string reason = gap();
    if (reason.empty()) return stop({});
    return stop({errc::unavailable, "the directory is not current: " + reason});
  }
  if (options_.until_current && !has_enough() && (has_all() || places() == 0)) {
    const std::string reason = has_all() ? gap() : "it needs more transfers than --count allows";
    if (reason.empty())
      status_->read_unread();
    else if (!reporting && commands_.size() == 0)
      return stop({errc::unavailable, "the directory is not current: " + reason});
  }
  if (Download* ready = downloads_.next_to_install(places(), !awaits_last_);
      ready != nullptr && !downloads_.is_installing())
    install(*ready);
  forget_ended_downloads();
}

bool Receiver::leaves_gap(const Download& download) const {
  const Offer& offer = download.offer();
  if (offer.whole() || download.manifest()->listing().options.replace) return false;
  const std::vector<Offer> versions = all_versions(catalog_);
  if (offer.tree_tags().empty() && !is_partial(versions, offer)) return false;
  return std::ranges::any_of(download.names(), [&](const std::string& name) {
    const Offer* before = version_at(versions, tag_of(name), offer.order() - 1);
    return before != nullptr &&
           (!trees_.contains(name) || trees_.at(name).whole_order < before->order());
  });
}

void Receiver::install(Download& download) {
  if (const Problem problem = attempt([&] { commands_.expect(transfer_id(download.offer())); }))
    return download.refuse(problem.text);
  download.install(leaves_gap(download), [this, &download] { on_installed(download); });
}

void Receiver::on_installed(const Download& installed) {
  ++installed_count_;
  sweep_at_ = {};
  // The sweep makes the last links in a replaced tree.
  if (maintain_at_ != never && options_.allow_replace) maintain_at_ = env_.now() + tick_interval;
  damaged_.erase(transfer_id(installed.offer()));
  catalog_.merge(installed.offer());
  trees_.add(installed.manifest(), installed.receipt());
  if (!installed.receipt().whole_orders().empty() && installed.gap().empty() &&
      is_partial(all_versions(catalog_), installed.offer()))
    warn("'" + installed.offer().label() +
         "' was sent without the earlier files, which this host lacks: send the whole directory");
  receipts_[installed.offer().names_hash()] = installed.offer();
  unproven_.insert(transfer_id(installed.offer()));
  FileTransfer transfer = installed.status();
  transfer.names = installed.installed_names();
  if (installed.offer().back_to() != 0) commands_.cancel_replaced_by(transfer);
  commands_.add(transfer);
  if (commands_.size() > waiting_commands_max)
    stop({errc::limit, fmt::format("--exec is {} transfers behind", waiting_commands_max)});
  // Unfinished downloads of some of these names start over, because their destination has changed.
  const Names changed(transfer.names.begin(), transfer.names.end());
  for (auto& [id, other] : downloads_)
    if (other.phase() == Phase::collecting) other.reconsider(overlap(changed, other.names()));
  std::erase_if(downloads_, [&](const auto& each) {
    const Download& other = each.second;
    return other.phase() == Phase::installed && &other != &installed &&
           other.offer().names_hash() == installed.offer().names_hash();
  });
  for (auto& [id, other] : downloads_)
    if (other.phase() == Phase::installed && &other != &installed &&
        overlap(changed, other.names()))
      other.review_differences();
  mark_successes();
  context_.changed();
  env_.post(lifetime_.guard([this] { forget_unused_receipts(); }));
}

void Receiver::mark_successes() {
  std::erase_if(unproven_, [this](const std::string& id) {
    const auto found = downloads_.find(id);
    if (found == downloads_.end() || found->second.phase() != Phase::installed) return true;
    const Offer& offer = found->second.offer();
    if (options_.keep != 0 && !is_ended(offer) && commands_.state(id) == CommandState::succeeded)
      attempt(
          [&] { destination_->set_mark(Marks::succeeded, to_hex(offer.content_hash()), true); });
    return commands_.state(id) != CommandState::running;
  });
}

SweepRequest Receiver::plan_sweep(bool is_last) {
  forget_unused_receipts();
  const bool is_full =
      catalog_.offers().size() >= recent_offers_max || catalog_.dropped_order() != 0;
  SweepRequest sweep{.lists_all = !awaits_last_ && is_full, .is_last = is_last};
  Names present;
  for (const auto& [name, tree] : trees_)
    present.insert({tag_of(name), joint_tag(tree.manifest->offer())});
  for (const Offer& offer : catalog_.offers()) {
    (offer.stage() == Offer::WITHDRAWN ? sweep.withdrawn : sweep.listed).insert(offer.names_hash());
    for (const std::string& tag : tags_of(offer)) {
      if (catalog_.decides(offer, tag) && !is_ended(offer)) present.insert(tag);
      if (was_delivered(offer) && is_withdrawn(offer, tag)) sweep.gone.insert(tag);
    }
  }
  const bool is_sure = has_list_ && !awaits_last_ && !downloads_.is_installing();
  std::erase_if(sweep.gone, [&](const auto& tag) { return !is_sure || present.contains(tag); });
  // Nothing will continue the partial files of a transfer whose names all have newer versions.
  for (const Offer& offer : catalog_.earlier()) sweep.withdrawn.insert(offer.names_hash());
  if (is_sure) sweep.present = std::move(present);
  return sweep;
}

void Receiver::maintain_disk(bool is_last) {
  std::optional<SweepRequest> sweep;
  if (is_last || env_.now() >= sweep_at_) {
    sweep_at_ = env_.now() + sweep_interval;
    sweep = plan_sweep(is_last);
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
  // A command may need any of the names, so none starts on a host that is catching up.
  const auto delays = [](const auto& each) { return each.second.delays_commands(); };
  commands_.collect_result();
  if (places() == 0 || has_enough() || (has_heard_ && std::ranges::none_of(downloads_, delays)))
    commands_.start_next();
  mark_successes();
  return has_stopped() ? commands_.is_running() : commands_.size() != 0;
}

void Receiver::tick() {
  if (has_stopped()) return;
  named_->tick();
  status_->tick();
  if (commands_.size() != 0 && !run_commands()) context_.changed();
  if (trusts_list_at_ != MonoTime() && env_.now() >= trusts_list_at_) {
    trusts_list_at_ = {};
    context_.changed();
  }
  if (env_.now() >= maintain_at_) maintain_disk(false);
  if (env_.now() >= restore_at_) {
    restore_at_ = never;
    catalog_.trim(env_.here.payload_bytes_max);
    env_.publish(env_.here.group, Buffer::copy_of(catalog_.announcement({})),
                 [](const Problem&) {});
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
