#include "files/auditor.hpp"

#include <algorithm>

namespace canopy::files {
namespace {

constexpr std::size_t audit_requests_max = 64;
constexpr std::uint64_t blocks_per_audit_job = 64;
// Well within Env::members_time.
constexpr Duration audit_answer_time = std::chrono::seconds(1);

}  // namespace

Auditor::Auditor(Env& env, std::shared_ptr<Destination> destination, bool reads_contents,
                 Handlers handlers)
    : env_(env),
      destination_(std::move(destination)),
      reads_contents_(reads_contents),
      handlers_(std::move(handlers)),
      jobs_(env) {}

void Auditor::ask(const std::string& nonce, const Answer& answer) {
  const auto known = std::ranges::find(requests_, nonce, &Request::nonce);
  if (!nonce.empty() && known != requests_.end()) return answer(known->stage == Stage::finished);
  if (requests_.size() == audit_requests_max) {
    if (requests_.front().answer) requests_.front().answer(false);
    requests_.pop_front();
  }
  requests_.push_back({nonce, Stage::waiting, answer, env_.now() + audit_answer_time});
  advance();
}

void Auditor::tick() {
  for (Request& request : requests_) {
    const bool is_finished = request.stage == Stage::finished;
    if (request.answer && (is_finished || env_.now() >= request.answer_at))
      std::exchange(request.answer, nullptr)(is_finished);
  }
}

void Auditor::advance() {
  const auto move_on = [this](Stage from, Stage to) {
    bool moved = false;
    for (Request& request : requests_) {
      moved |= request.stage == from;
      if (request.stage == from) request.stage = to;
    }
    return moved;
  };
  while (!jobs_.is_full()) {
    if (items_.empty()) {
      move_on(Stage::running, Stage::finished);
      if (!move_on(Stage::waiting, Stage::running)) break;
      items_ = handlers_.list();
    } else if (!next_block_ || (reads_contents_ && problem_.empty() &&
                                *next_block_ < items_.back().manifest->listing().blocks)) {
      start_job();
    } else if (jobs_.is_idle()) {
      handlers_.on_result(items_.back(), std::exchange(problem_, {}));
      items_.pop_back();
      next_block_.reset();
    } else {
      break;
    }
  }
  tick();
}

// An item's first job checks its entries, and the others read its blocks.
void Auditor::start_job() {
  const std::optional<std::uint64_t> first = next_block_;
  next_block_ = first ? *first + blocks_per_audit_job : 0;
  jobs_.run(
      [first, item = items_.back(), destination = destination_, is_thorough = reads_contents_] {
        const Listing& listing = item.manifest->listing();
        if (!first) {
          const std::string text =
              destination->compare(*item.manifest, item.skipped, is_thorough).text;
          if (text.empty()) return;
          throw FileError(text);
        }
        const BlockReader read = destination->reader(*item.manifest, true);
        const std::uint64_t end = std::min(listing.blocks, *first + blocks_per_audit_job);
        std::string data;
        for (std::uint64_t block = *first; block < end; ++block)
          if (const std::size_t entry = listing.extent(block).entry;
              !listing.entries[entry].unchecked &&
              !item.skipped.contains(listing.top_of(entry).name))
            read(block, data);
      },
      [this](const Problem& problem) {
        if (problem_.empty()) problem_ = problem.text;
        advance();
      });
}

}  // namespace canopy::files
