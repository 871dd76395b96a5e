#include "files/command_queue.hpp"

#include <algorithm>

namespace canopy::files {
namespace {

// Above this number, the problems of transfers that are no longer installed are forgotten.
constexpr std::size_t problems_max = 2048;

std::pair<std::uint64_t, std::string> place_of(const FileTransfer& transfer) {
  return {transfer.sent_at_ms, transfer.id};
}

}  // namespace

void CommandQueue::restore() {
  if (!options_.command) return;
  const std::vector<FileTransfer> installed = installed_();
  for (const std::string& id : destination_.marks(Destination::Marks::pending)) {
    const auto found = std::ranges::find(installed, id, &FileTransfer::id);
    found == installed.end() ? set_pending(id, false) : add(*found);
  }
}

void CommandQueue::expect(const std::string& id) {
  if (options_.command) destination_.set_mark(Destination::Marks::pending, id, true);
}

// The command still runs if its mark cannot be changed. Only a restart is affected.
void CommandQueue::set_pending(const std::string& id, bool is_pending) {
  attempt([&] { destination_.set_mark(Destination::Marks::pending, id, is_pending); });
}

void CommandQueue::add(const FileTransfer& transfer) {
  if (options_.command && !transfer.withdrawn) waiting_.emplace(place_of(transfer), transfer);
}

void CommandQueue::drop(const std::string& id) {
  if (std::erase_if(waiting_, [&](const auto& each) { return each.second.id == id; }) != 0)
    problems_[id] = "its command was cancelled, because the transfer was withdrawn";
}

void CommandQueue::cancel_replaced_by(const FileTransfer& activation) {
  const Names names(activation.names.begin(), activation.names.end());
  const auto is_replaced = [&](const FileTransfer& transfer) {
    return place_of(transfer) < place_of(activation) &&
           overlap(names, {transfer.names.begin(), transfer.names.end()});
  };
  for (const auto& [place, transfer] : std::exchange(waiting_, {}))
    is_replaced(transfer) ? requeue_without(transfer, names) : add(transfer);
  if (!options_.cancel_command || !running_ || running_->has_ended || running_->is_cancelled ||
      !is_replaced(running_->transfer))
    return;
  running_->is_cancelled = true;
  requeue_without(running_->transfer, names);
  options_.cancel_command(running_->transfer);
}

void CommandQueue::requeue_without(FileTransfer transfer, const Names& replaced) {
  std::erase_if(transfer.names, [&](const std::string& name) { return replaced.contains(name); });
  if (!transfer.names.empty()) return add(transfer);
  problems_[transfer.id] = "its command was cancelled, because another version was activated";
  set_pending(transfer.id, false);
}

void CommandQueue::collect_result() {
  if (!running_ || !running_->has_ended) return;
  const std::shared_ptr<Run> run = std::exchange(running_, nullptr);
  const std::string& id = run->transfer.id;
  if (!run->is_cancelled && !run->problem.empty()) problems_[id] = run->problem;
  if (state(id) == CommandState::succeeded) set_pending(id, false);
}

void CommandQueue::start_next() {
  if (running_ || waiting_.empty()) return;
  const FileTransfer next = std::move(waiting_.extract(waiting_.begin()).mapped());
  const std::vector<FileTransfer> installed = installed_();
  problems_.erase(next.id);
  if (problems_.size() > problems_max)
    std::erase_if(problems_, [&](const auto& each) {
      return std::ranges::count(installed, each.first, &FileTransfer::id) == 0;
    });
  const auto newest = std::ranges::max_element(installed, {}, place_of);
  if (newest != installed.end() && place_of(*newest) > place_of(next) &&
      !waiting_.contains(place_of(*newest))) {
    set_pending(newest->id, true);
    add(*newest);
  }
  running_ = std::make_shared<Run>();
  running_->transfer = next;
  options_.command(next, [run = running_](const std::string& problem) {
    if (run->is_reported.exchange(true)) return;
    run->problem = problem;
    run->has_ended = true;
  });
}

CommandState CommandQueue::state(const std::string& id) const {
  if (!options_.command) return CommandState::none;
  if ((running_ && running_->transfer.id == id) ||
      std::ranges::any_of(waiting_, [&](const auto& each) { return each.second.id == id; }))
    return CommandState::running;
  return problems_.contains(id) ? CommandState::failed : CommandState::succeeded;
}

std::string CommandQueue::problem(const std::string& id) const {
  return state(id) == CommandState::failed ? problems_.at(id) : std::string();
}

}  // namespace canopy::files
