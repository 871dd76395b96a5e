#include "overlay/files/status_query.hpp"

#include <algorithm>
#include <map>

#include "overlay/files/cipher.hpp"

namespace canopy::files {

StatusQuery::StatusQuery(Env& env) : env_(env), catalog_due_at_(env.now() + Env::members_time) {
  if (const Problem problem = check_locality(env_.here)) {
    outcome_ = problem;
    return;
  }
  const auto on_message = [this](std::string_view payload) {
    catalog_.read(payload);
    catalog_due_at_ = env_.now();
    return std::nullopt;
  };
  named_.emplace(env_, Interest{env_.here.group, on_message, 0, true},
                 [this](const Problem& problem) {
                   if (problem) catalog_due_at_ = env_.now();
                 });
  const auto done = [this](const Problem& problem, const std::vector<std::string>& replies) {
    asked_ = problem;
    for (const std::string& reply : replies)
      if (auto inventory = parse_as<Inventory>(reply))
        inventories_.push_back(std::move(*inventory));
    std::ranges::stable_sort(inventories_, {}, &Inventory::host);
  };
  env_.request(status_group(env_.here), {}, true, lifetime_.guard(done));
}

void StatusQuery::tick() {
  if (!asked_ || env_.now() < catalog_due_at_) return;
  const bool has_nobody = asked_->code == errc::no_member || asked_->code == errc::no_such_group;
  stop(has_nobody || !inventories_.empty() ? Problem() : *asked_);
}

std::vector<std::string> StatusQuery::hosts() const {
  std::vector<std::string> all(inventories_.size());
  std::ranges::transform(inventories_, all.begin(), &Inventory::host);
  return all;
}

std::vector<FileTransfer> StatusQuery::transfers() const {
  std::map<std::pair<std::uint64_t, std::string>, FileTransfer, std::greater<>> by_age;
  for (const Offer& offer : catalog_.offers()) {
    FileTransfer& transfer = by_age[{offer.order(), transfer_id(offer)}] = describe(offer);
    transfer.problem = offer.problem();
    if (offer.stage() == Offer::ABORTED) transfer.state = TransferState::failed;
    if (offer.stage() == Offer::DELIVERED) transfer.state = TransferState::complete;
  }
  for (const Inventory& inventory : inventories_) {
    for (const Inventory::Item& item : inventory.items()) {
      FileTransfer& transfer = by_age[{item.order(), item.id()}];
      transfer.id = item.id();
      transfer.bytes = item.total_bytes();
      const Offer* offer = catalog_.find(item.id());
      const auto problem = offer ? decrypt(*offer, item.encrypted_problem()) : std::nullopt;
      transfer.receivers.push_back(
          {inventory.host(), state_from(item.state()), item.bytes(), problem.value_or("")});
    }
  }
  std::vector<FileTransfer> all;
  for (auto& [age, transfer] : by_age) {
    // Older transfers may have been replaced, but every host should have the newest.
    if (all.empty() && transfer.state != TransferState::failed) {
      for (const Inventory& inventory : inventories_) {
        if (std::ranges::count(inventory.items(), transfer.id, &Inventory::Item::id) == 0)
          transfer.receivers.push_back(
              {inventory.host(), TransferState::waiting, 0, "it has not heard of this transfer"});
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

}  // namespace canopy::files
