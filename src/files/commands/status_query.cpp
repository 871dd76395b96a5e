#include "files/commands/status_query.hpp"

#include <algorithm>
#include <map>

#include "files/cipher.hpp"

namespace canopy::files {
namespace {

constexpr Duration inquiry_interval = std::chrono::milliseconds(250);
// After a restart, a root waits 4 s for a last message before the stored catalog is looked up.
constexpr Duration status_catalog_time = std::chrono::seconds(10);
constexpr Duration sizes_time_max = std::chrono::seconds(30);
constexpr Duration contents_time_max = std::chrono::hours(4);

}  // namespace

StatusQuery::StatusQuery(Env& env, bool verify)
    : env_(env),
      named_(env, status_catalog_time),
      ends_at_(env.now() + (verify ? contents_time_max : sizes_time_max)) {
  if (const Problem problem = check_locality(env_.here)) {
    outcome_ = problem;
    return;
  }
  inquiry_.set_nonce(env_.random_bytes(8));
  inquiry_.set_verify(verify);
  ask();
}

void StatusQuery::ask() {
  ask_at_ = never;
  const auto done = [this](const Problem& problem, const std::vector<Buffer>& replies) {
    inventories_.clear();
    for (const Buffer& reply : replies)
      if (auto inventory = parse_as<Inventory>(reply.view()))
        inventories_.push_back(std::move(*inventory));
    std::ranges::stable_sort(inventories_, {}, [](const Inventory& each) {
      return std::tie(each.host(), each.machine());
    });
    inventories_max_ = std::max(inventories_max_, inventories_.size());
    if (progress() < 1 && env_.now() < ends_at_)
      ask_at_ = env_.now() + inquiry_interval;
    else
      asked_ = problem;
  };
  env_.request(status_group(env_.here), Buffer::copy_of(inquiry_.SerializeAsString()), true,
               lifetime_.guard(done));
}

double StatusQuery::progress() const {
  const auto checking = std::ranges::count_if(inventories_, &Inventory::checking);
  if (checking == 0) return 1;
  return 1 - static_cast<double>(checking) / static_cast<double>(inventories_.size());
}

void StatusQuery::tick() {
  if (env_.now() >= ask_at_) ask();
  if (!asked_ || !named_.result()) return;
  note_deliveries();
  const bool has_nobody = asked_->code == errc::no_member || asked_->code == errc::no_such_group;
  stop(has_nobody || !inventories_.empty() ? Problem() : *asked_);
}

// A sender that was interrupted could not announce them.
void StatusQuery::note_deliveries() {
  for (const Inventory& inventory : inventories_) {
    for (const Inventory::Item& item : inventory.items()) {
      const Offer* listed = catalog_.find(item.id());
      if (listed == nullptr || listed->stage() >= Offer::DELIVERED ||
          state_from(item.state()) != TransferState::complete)
        continue;
      Offer delivered = *listed;
      delivered.set_stage(Offer::DELIVERED);
      delivered.clear_problem();
      named_.catalog.merge(delivered);
    }
  }
}

// Whether some host has installed a partial transfer over the previous tree. Otherwise that tree
// may have gone with its hosts, and the transfer is all there is.
bool StatusQuery::has_earlier_files(const std::string& id) const {
  return std::ranges::any_of(inventories_, [&](const Inventory& inventory) {
    const auto item = std::ranges::find(inventory.items(), id, &Inventory::Item::id);
    return item != inventory.items().end() && !item->lacks_earlier() &&
           state_from(item->state()) == TransferState::complete;
  });
}

ReceiverStatus StatusQuery::describe_item(const Inventory& inventory,
                                          const Inventory::Item& item) const {
  const Offer* offer = catalog_.find(item.id());
  for (std::size_t i = 0; offer == nullptr && i < catalog_.earlier().size(); ++i)
    if (transfer_id(catalog_.earlier()[i]) == item.id()) offer = &catalog_.earlier()[i];
  const auto problem = offer ? decrypt(offer->secret(), item.encrypted_problem()) : std::nullopt;
  ReceiverStatus status{inventory.host(),    state_from(item.state()),
                        item.bytes(),        std::string(problem.value_or("")),
                        inventory.machine(), command_state_from(item.command())};
  if (status.state != TransferState::complete || !status.problem.empty()) return status;
  if (item.lacks_earlier() && has_earlier_files(item.id()))
    status.problem = "it lacks the earlier files that other hosts have: send the whole directory";
  else if (inventory.checking())
    status.problem = "it has not finished checking its files";
  return status;
}

std::vector<FileTransfer> StatusQuery::transfers() const {
  std::map<std::pair<std::uint64_t, std::string>, FileTransfer, std::greater<>> by_age;
  for (const Offer& offer : catalog_.offers()) {
    FileTransfer& transfer = by_age[{offer.order(), transfer_id(offer)}] = describe(offer);
    transfer.problem = offer.problem();
    transfer.withdrawn |= stands(offer) && !catalog_.is_needed(offer);
    if (is_ended(offer)) transfer.state = TransferState::failed;
    if (offer.stage() == Offer::DELIVERED) transfer.state = TransferState::complete;
  }
  for (const Inventory& inventory : inventories_) {
    for (const Inventory::Item& item : inventory.items()) {
      const auto [known, is_new] = by_age.try_emplace({item.order(), item.id()});
      FileTransfer& transfer = known->second;
      if (is_new) {
        const auto earlier = std::ranges::find(catalog_.earlier(), item.id(), transfer_id);
        if (earlier != catalog_.earlier().end()) transfer = describe(*earlier);
      }
      transfer.id = item.id();
      transfer.bytes = item.total_bytes();
      transfer.sent_at_ms = item.order();
      transfer.withdrawn |= item.withdrawn();
      transfer.receivers.push_back(describe_item(inventory, item));
    }
  }
  std::vector<FileTransfer> all;
  for (auto& [age, transfer] : by_age) {
    // Receivers remember a transfer that has failed a little longer than the catalog does.
    if (transfer.label.empty() && !all.empty() && !catalog_.offers().empty() &&
        std::ranges::count(transfer.receivers, TransferState::complete, &ReceiverStatus::state) ==
            0)
      continue;
    // Every host should have the newest transfer, and the latest of each name.
    const Offer* listed = catalog_.find(transfer.id);
    if ((all.empty() || (listed != nullptr && was_delivered(*listed))) &&
        transfer.state != TransferState::failed && !transfer.withdrawn) {
      for (const Inventory& inventory : inventories_) {
        if (std::ranges::count(inventory.items(), transfer.id, &Inventory::Item::id) == 0)
          transfer.receivers.push_back({inventory.host(), TransferState::waiting, 0,
                                        "it has not heard of this transfer", inventory.machine()});
      }
    }
    // The last of these states that some receiver has is the transfer's.
    for (const TransferState state : {TransferState::complete, TransferState::failed,
                                      TransferState::waiting, TransferState::running})
      if (std::ranges::count(transfer.receivers, state, &ReceiverStatus::state) != 0)
        transfer.state = state;
    transfer.done_bytes = slowest_progress(transfer.receivers);
    all.push_back(std::move(transfer));
  }
  return all;
}

std::vector<FileTransfer> StatusQuery::kept_versions() const {
  std::vector<FileTransfer> all;
  Names seen;
  for (const Offer& offer : catalog_.offers())
    if (offer.stage() == Offer::DELIVERED) seen.insert(offer.content_hash());
  for (const Offer& offer : catalog_.earlier()) {
    if (!seen.insert(offer.content_hash()).second) continue;
    FileTransfer version = describe(offer);
    version.state = TransferState::complete;
    for (const Inventory& inventory : inventories_)
      if (std::ranges::count(inventory.kept(), version_tag(offer)) != 0)
        version.receivers.push_back(
            {inventory.host(), TransferState::complete, offer.bytes(), "", inventory.machine()});
    if (!version.receivers.empty()) all.push_back(std::move(version));
  }
  return all;
}

// A failed transfer counts only while it is the newest. One that has left the catalog does not.
bool StatusQuery::is_current(const std::vector<FileTransfer>& transfers) const {
  const auto is_good = [](const ReceiverStatus& each) {
    return each.state == TransferState::complete && each.problem.empty() &&
           each.command != CommandState::running && each.command != CommandState::failed;
  };
  for (const Inventory& inventory : inventories_)
    if (std::ranges::any_of(inventory.items(), &Inventory::Item::outdated)) return false;
  bool has_any = false;
  for (const FileTransfer& transfer : transfers) {
    const Offer* offer = catalog_.find(transfer.id);
    const bool is_obsolete = offer ? offer->stage() == Offer::ABORTED : !catalog_.offers().empty();
    if (transfer.withdrawn || (has_any && is_obsolete)) continue;
    if (std::ranges::count_if(transfer.receivers, is_good) != std::ssize(inventories_))
      return false;
    has_any = true;
  }
  return has_any && !inventories_.empty();
}

FileStatus StatusQuery::status() const {
  FileStatus found{.transfers = transfers(), .versions = kept_versions()};
  for (const Inventory& inventory : inventories_) found.hosts.push_back(inventory.host());
  found.all_answered =
      asked_ && asked_->code != errc::timed_out && inventories_.size() == inventories_max_;
  if (catalog_.dropped_order() != 0)
    found.warnings.emplace_back(
        "the group's list has been full, so the names that it dropped are not checked, and new "
        "hosts get them only if they are sent again");
  for (const Offer& offer : catalog_.offers())
    if (offer.partial() && catalog_.is_needed(offer))
      found.warnings.push_back("only the files of the latest transfer of '" + offer.label() +
                               "' are checked, because it was sent without the previous tree");
  const bool lacks_list = named_.result().value_or(Problem()).code == errc::timed_out;
  if (lacks_list) found.warnings.emplace_back("the group's list of transfers is not available yet");
  if (!found.transfers.empty() && std::ranges::all_of(found.transfers, &FileTransfer::withdrawn))
    found.warnings.emplace_back("every transfer has been withdrawn, so no host counts as current");
  found.current = found.all_answered && !lacks_list && is_current(found.transfers);
  return found;
}

}  // namespace canopy::files
