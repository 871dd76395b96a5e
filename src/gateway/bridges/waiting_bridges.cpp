#include "gateway/bridges/waiting_bridges.hpp"

#include <canopy/error.hpp>

namespace canopy::detail {

void WaitingBridges::put(Backlog backlog) {
  const std::lock_guard lock(mutex_);
  ++entries_made_;
  Ticket ticket{backlog.name, entries_made_};
  entries_.emplace(std::move(ticket), Entry{std::move(backlog), std::nullopt});
}

std::optional<Backlog> WaitingBridges::take(const queue::Bridge& known) {
  const std::lock_guard lock(mutex_);
  for (auto entry = entries_.lower_bound({known.name, 0});
       entry != entries_.end() && entry->first.first == known.name; ++entry) {
    const Backlog& backlog = entry->second.backlog;
    // The last part may have been stored without an answer. The queue then drops its repeats.
    const bool continues =
        (known.position == backlog.stored_position && known.cursor == backlog.stored_cursor) ||
        (known.position == backlog.position && known.cursor == backlog.sent_cursor);
    if (backlog.subscription && continues)
      return std::move(entries_.extract(entry).mapped().backlog);
  }
  return std::nullopt;
}

std::vector<WaitingBridges::Ticket> WaitingBridges::start_requests() {
  const std::lock_guard lock(mutex_);
  std::vector<Ticket> tickets;
  for (auto& [ticket, entry] : entries_) {
    if (entry.request) continue;
    entry.request = 0;
    tickets.push_back(ticket);
  }
  return tickets;
}

std::optional<queue::SendMulticasts> WaitingBridges::answered(const Ticket& ticket,
                                                              boost::system::error_code error) {
  const std::lock_guard lock(mutex_);
  const auto found = entries_.find(ticket);
  if (found == entries_.end()) return std::nullopt;
  auto& [backlog, request] = found->second;
  const std::size_t sent = request.value_or(0);
  request.reset();
  const bool is_needless = error == errc::no_such_queue || error == errc::conflict;
  if (error && !is_needless) return std::nullopt;

  backlog.erase_first(sent);
  backlog.end_subscription();
  if (is_needless || backlog.received.empty()) {
    entries_.erase(found);
    return std::nullopt;
  }
  queue::SendMulticasts part = backlog.first_part(cluster_);
  request = part.multicasts.size();
  return part;
}

void WaitingBridges::clear() {
  const std::lock_guard lock(mutex_);
  if (!entries_.empty() && mark_) mark_->keep_set();
  entries_.clear();
}

}  // namespace canopy::detail
