#include "overlay/files/receiver.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "overlay/files/cipher.hpp"

namespace canopy::files {
namespace {

using Phase = Download::Phase;

constexpr const char* replaced_text = "a newer transfer of the same names has replaced it";

}  // namespace

Receiver::Receiver(Env& env, std::shared_ptr<Destination> destination, ReceiveFilesOptions options)
    : env_(env),
      destination_(std::move(destination)),
      options_(std::move(options)),
      context_{env, *destination_, options_, std::bind_front(&Receiver::newer_names, this),
               [this] { env_.post(lifetime_.guard([this] { review(); })); }} {
  if (const Problem problem = check_locality(env_.here)) {
    outcome_ = problem;
    return;
  }
  std::vector<Receipt> receipts = destination_->receipts();
  std::ranges::sort(receipts, is_newer, &Receipt::offer);
  for (const Receipt& receipt : receipts) {
    const Offer& offer = receipt.offer();
    if (!is_valid(offer)) continue;
    catalog_.merge(offer);
    const auto [added, is_new] = downloads_.try_emplace(transfer_id(offer), context_, offer);
    if (!is_new || added->second.restore(receipt)) continue;
    downloads_.erase(added);
    if (offer.stage() == Offer::DELIVERED) destination_->forget(offer);
  }
  // The receipts of any transfers before these have been deleted.
  if (catalog_.offers().size() == offers_max)
    catalog_.note_omitted(catalog_.offers().back().order() - 1);
  const auto on_message = [this](std::string_view payload) {
    on_announcement(payload);
    return std::nullopt;
  };
  named_.emplace(env_, Interest{env_.here.group, on_message, 0, true},
                 [this](const Problem& problem) {
                   awaits_last_ = true;
                   if (problem.is_final() || problem.code == errc::no_such_group)
                     stop({problem.code, env_.here.group + ": " + problem.text});
                 });
  status_.emplace(
      env_, Interest{status_group(env_.here), [this](std::string_view) { return inventory(); }, 4},
      [this](const Problem& problem) {
        if (problem.is_final()) stop({problem.code, status_group(env_.here) + ": " + problem.text});
      });
}

// The last message is lost when all daemons restart, and any other message displaces it. Where the
// access list lets receivers publish, the first of them restores it after a random delay.
void Receiver::plan_restoration(const Announcement& heard) {
  const bool is_first = std::exchange(awaits_last_, false);
  const bool is_whole = std::ranges::all_of(catalog_.offers(), [&](const Offer& offer) {
    return offer.stage() != Offer::DELIVERED || mentions(heard, offer);
  });
  if (is_whole) {
    restore_at_ = never;
  } else if (is_first || heard.offers().empty() || !heard.from().empty()) {
    const std::chrono::milliseconds delay(4 * static_cast<std::uint8_t>(env_.random_bytes(1)[0]));
    restore_at_ = std::min(restore_at_, env_.now() + delay);
  }
}

// `known_order` is that of the newest transfer that this receiver knew before the announcement.
void Receiver::warn_of_gap(const Announcement& heard, std::uint64_t known_order) const {
  if (!options_.on_change || heard.offers().empty()) return;
  FileTransfer gap;
  if (heard.omitted_order() > known_order) {
    gap.problem = fmt::format("the group lists only its latest {}", heard.offers_size());
  } else if (heard.without_history() && awaits_last_ && heard.offers(0).order() > known_order) {
    gap.problem = "the latest sender may not join the group, and so could not list them";
  } else {
    return;
  }
  gap.problem = "earlier transfers arrive only if they are sent again: " + gap.problem;
  options_.on_change(gap);
}

void Receiver::on_announcement(std::string_view payload) {
  const std::uint64_t known_order = catalog_.offers().empty() ? 0 : catalog_.offers()[0].order();
  const Announcement heard = catalog_.read(payload);
  warn_of_gap(heard, known_order);
  plan_restoration(heard);
  for (const Offer& offer : heard.offers()) {
    if (!is_valid(offer)) continue;
    const std::string id = transfer_id(offer);
    const bool from_sender = id == heard.from() && offer.stage() != Offer::ABORTED;
    const auto known = downloads_.find(id);
    if (known == downloads_.end()) {
      // A sender whose clock is behind would otherwise wait for receivers without end.
      if (from_sender && offer.stage() == Offer::SENDING && !catalog_.find(id))
        downloads_.try_emplace(id, context_, offer).first->second.abandon(replaced_text);
    } else if (known->second.phase() == Phase::abandoned && catalog_.find(id) &&
               (from_sender || offer.stage() == Offer::DELIVERED)) {
      downloads_.erase(known);
    } else {
      known->second.on_offer(offer, from_sender);
    }
  }
  review();
}

bool Receiver::is_replaced(const Offer& offer) const {
  return std::ranges::any_of(downloads_, [&](const auto& each) {
    return each.second.phase() != Phase::abandoned && replaces(each.second.offer(), offer);
  });
}

// The versions of one set of names share their staging area, so only one of them may be active.
void Receiver::start_downloads() {
  for (const Offer& offer : catalog_.offers()) {
    if (offer.stage() == Offer::ABORTED || is_replaced(offer)) continue;
    downloads_.try_emplace(transfer_id(offer), context_, offer);
  }
  for (auto& [id, download] : downloads_) {
    if (is_replaced(download.offer())) download.abandon(replaced_text);
    if (!catalog_.find(id) && !download.owes_report())
      download.abandon("it is no longer among the group's latest transfers");
  }
}

void Receiver::review() {
  if (outcome_) return;
  const bool has_enough = options_.count != 0 && installed_count_ >= options_.count;
  if (!has_enough && !awaits_last_) start_downloads();
  bool installing = false;
  bool reporting = false;
  Download* ready = nullptr;
  for (auto& [id, download] : downloads_) {
    installing |= download.phase() == Phase::installing;
    reporting |= download.phase() == Phase::installed && download.owes_report();
    if (download.can_install()) ready = &download;
    if (download.phase() == Phase::refused && options_.count != 0 && !download.owes_report())
      return stop({errc::unavailable, download.offer().label() + ": " + download.status().problem});
  }
  if (has_enough && !reporting) return stop({});
  if (ready && !installing && !has_enough) ready->install([this, ready] { on_installed(*ready); });
  // An abandoned older version is forgotten, so that it starts again if the newer one fails.
  std::erase_if(downloads_, [this](const auto& each) {
    const Download& download = each.second;
    return download.phase() > Phase::installed && !download.owes_report() &&
           (!catalog_.find(each.first) || is_replaced(download.offer()));
  });
}

void Receiver::on_installed(const Download& installed) {
  ++installed_count_;
  catalog_.merge(installed.offer());
  // Unfinished downloads of some of these names start over, because their destination has changed.
  const Names names = installed.names();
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

Names Receiver::newer_names(const Offer& offer) const {
  Names names;
  for (const auto& [id, download] : downloads_) {
    if (download.phase() == Phase::installed && is_newer(download.offer(), offer))
      names.merge(download.names());
  }
  return names;
}

void Receiver::stop(const Problem& reason) {
  outcome_ = reason;
  named_.reset();
  status_.reset();
}

void Receiver::tick() {
  if (outcome_) return;
  named_->tick();
  status_->tick();
  if (env_.now() >= restore_at_) {
    restore_at_ = never;
    env_.publish(env_.here.group, catalog_.announcement({}, env_.here.payload_bytes_max), false,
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

std::optional<FileTransfer> Receiver::find_installed(const std::string& id) const {
  const auto found = downloads_.find(id);
  if (found == downloads_.end() || found->second.phase() != Phase::installed) return std::nullopt;
  FileTransfer transfer = found->second.status();
  for (const std::string& name : found->second.names()) transfer.names.push_back(name);
  return transfer;
}

std::string Receiver::inventory() {
  Inventory reply;
  reply.set_host(env_.here.host);
  for (const auto& [id, download] : downloads_) {
    const FileTransfer transfer = download.status();
    Inventory::Item& item = *reply.add_items();
    item.set_id(id);
    item.set_order(download.offer().order());
    const bool is_damaged = download.phase() == Phase::installed && !transfer.problem.empty();
    item.set_state(static_cast<std::uint32_t>(is_damaged ? TransferState::failed : transfer.state));
    item.set_bytes(transfer.done_bytes);
    item.set_total_bytes(transfer.bytes);
    if (!transfer.problem.empty())
      item.set_encrypted_problem(encrypt(env_, download.offer(), abridged(transfer.problem)));
    if (reply.ByteSizeLong() > env_.here.payload_bytes_max) reply.mutable_items()->RemoveLast();
  }
  return reply.SerializeAsString();
}

}  // namespace canopy::files
