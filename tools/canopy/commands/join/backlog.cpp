#include "canopy/commands/join/backlog.hpp"

namespace canopy::tools {
namespace {

constexpr std::size_t local_hold_bytes = std::size_t{256} << 10;
constexpr std::size_t remote_hold_bytes = std::size_t{4} << 20;
constexpr std::size_t backlog_bytes_max = std::size_t{32} << 20;

std::size_t counted_bytes(const Backlog::Entry& entry) {
  return entry.returnable ? 0 : sizeof entry + entry.answer.body.size();
}

}  // namespace

void Backlog::push(Entry entry) {
  bytes_ += counted_bytes(entry);
  entries_.push_back(std::move(entry));
  regulate();
}

Backlog::Entry Backlog::pop() {
  bytes_ -= counted_bytes(entries_.front());
  Entry oldest = std::move(entries_.front());
  entries_.pop_front();
  regulate();
  return oldest;
}

void Backlog::erase_if(const std::function<bool(const Entry&)>& selects) {
  std::erase_if(entries_, selects);
  bytes_ = 0;
  for (const Entry& entry : entries_) bytes_ += counted_bytes(entry);
  regulate();
}

void Backlog::drop_returned(std::size_t member) {
  current_.returned |= current_.member == member && current_.returnable;
  erase_if([&](const Entry& entry) { return entry.member == member && entry.returnable; });
}

void Backlog::reconnected() {
  current_.earlier = current_.member.has_value();
  current_.returnable = false;
  held_ = paused_ = false;
  bytes_ = 0;
  for (Entry& entry : entries_) {
    entry.earlier = true;
    entry.returnable = false;
    bytes_ += counted_bytes(entry);
  }
  regulate();
}

void Backlog::regulate() {
  const std::size_t hold_bytes = client_.address().server ? remote_hold_bytes : local_hold_bytes;
  const bool holds = daemon_can_hold_ && bytes_ > hold_bytes;
  if (std::exchange(held_, holds) != holds) {
    control::Progress progress;
    progress.set_hold(holds);
    client_.uplink().report(std::move(progress));
  }
  const bool pauses =
      bytes_ > (daemon_can_hold_ || awaits_answer_ ? backlog_bytes_max : hold_bytes);
  if (std::exchange(paused_, pauses) || pauses) client_.set_reading(!pauses);
}

}  // namespace canopy::tools
