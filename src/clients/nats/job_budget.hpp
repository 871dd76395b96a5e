// Limits the part of the clients' shared window that jobs may take, because they can wait for a
// full queue group for any time. It applies only while that window is crowded. Not thread-safe.
#pragma once

#include <functional>
#include <map>
#include <utility>

#include "node/shared_index.hpp"

namespace canopy::clients::nats {

class JobBudget {
 public:
  // Subjects with the same queue subscriptions share one. It is 0 for a subject without any.
  using Account = std::uint64_t;

  static constexpr std::size_t crowded_bytes = std::size_t{8} << 20;

  static Account account_of(const node::SharedIndex& index, const std::string& creator,
                            std::string_view subject) {
    const auto share = [](const interest::Targets* targets) -> Account {
      const auto is_named = [](const auto& queue) { return !queue.name.empty(); };
      return targets && std::ranges::any_of(targets->queues(), is_named) ? targets->hash : 0;
    };
    return index.with_matches(creator, subject, [&](const interest::Matches& matches) {
      Account account = 0;
      for (const interest::Targets* targets : matches) {
        account += share(targets);
        for (const interest::Entry* filter : targets->logs())
          account += share(index.find({filter->log(), creator}, true));
      }
      return account;
    });
  }

  bool has_room(Account account) const {
    return account == 0 || (bytes_ < bytes_max && !is_full(account));
  }
  // Calls `wake` when there may be room. It replaces the client's earlier one for the same limit.
  void await_room(Account account, std::uint64_t client, std::function<void()> wake) {
    (is_full(account) ? accounts_[account].waiting : waiting_)[client] = std::move(wake);
  }

  void charge(Account account, std::size_t cost) {
    if (account == 0) return;
    accounts_[account].bytes += cost;
    bytes_ += cost;
  }
  void release(Account account, std::size_t cost) {
    if (account == 0) return;
    Balance& balance = accounts_.at(account);
    balance.bytes -= cost;
    bytes_ -= cost;
    Waiting woken = std::exchange(waiting_, {});
    woken.merge(std::exchange(balance.waiting, {}));
    if (balance.bytes == 0) accounts_.erase(account);
    for (const auto& [client, wake] : woken) wake();
  }

 private:
  static constexpr std::size_t account_bytes_max = std::size_t{2} << 20;
  static constexpr std::size_t bytes_max = std::size_t{16} << 20;

  using Waiting = std::map<std::uint64_t, std::function<void()>>;
  struct Balance {
    std::size_t bytes = 0;
    Waiting waiting;
  };

  bool is_full(Account account) const {
    const auto found = accounts_.find(account);
    return found != accounts_.end() && found->second.bytes >= account_bytes_max;
  }

  std::map<Account, Balance> accounts_;
  Waiting waiting_;  // for the limit of all accounts
  std::size_t bytes_ = 0;
};

}  // namespace canopy::clients::nats
