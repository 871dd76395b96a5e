#include "overlay/files/command_queue.hpp"

#include <algorithm>

namespace canopy::files {
namespace {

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
  std::erase_if(waiting_, [&](const auto& each) { return each.second.id == id; });
}

void CommandQueue::advance() {
  if (running_) {
    if (!running_->has_ended) return;
    const std::shared_ptr<Run> run = std::exchange(running_, nullptr);
    if (!run->problem.empty()) problems_[run->id] = run->problem;
    if (state(run->id) == CommandState::succeeded) set_pending(run->id, false);
  }
  if (!waiting_.empty()) start_next();
}

void CommandQueue::start_next() {
  const FileTransfer next = std::move(waiting_.extract(waiting_.begin()).mapped());
  const std::vector<FileTransfer> installed = installed_();
  std::erase_if(problems_, [&](const auto& each) {
    return each.first == next.id ||
           std::ranges::count(installed, each.first, &FileTransfer::id) == 0;
  });
  const auto newest = std::ranges::max_element(installed, {}, place_of);
  if (newest != installed.end() && place_of(*newest) > place_of(next) &&
      !waiting_.contains(place_of(*newest))) {
    set_pending(newest->id, true);
    add(*newest);
  }
  running_ = std::make_shared<Run>();
  running_->id = next.id;
  options_.command(next, [run = running_](const std::string& problem) {
    if (run->is_reported.exchange(true)) return;
    run->problem = problem;
    run->has_ended = true;
  });
}

CommandState CommandQueue::state(const std::string& id) const {
  if (!options_.command) return CommandState::none;
  if ((running_ && running_->id == id) ||
      std::ranges::any_of(waiting_, [&](const auto& each) { return each.second.id == id; }))
    return CommandState::running;
  return problems_.contains(id) ? CommandState::failed : CommandState::succeeded;
}

std::string CommandQueue::problem(const std::string& id) const {
  return state(id) == CommandState::failed ? problems_.at(id) : std::string();
}

}  // namespace canopy::files
