#include "overlay/channel/pending_batch.hpp"

#include <algorithm>
#include <span>

#include <canopy/error.hpp>

#include "overlay/scribe/common/access.hpp"

namespace canopy::channel {

bool lets_token_join(const wire::AccessList& list, const std::string& token_key) {
  if (list.join.everybody) return true;
  PublicKey key{};
  if (token_key.size() != key.size()) return false;
  std::ranges::copy(token_key, key.begin());
  return scribe::grants(list.join, key);
}

bool PendingBatch::admits(std::uint32_t index, const std::string& token_key) const {
  const wire::AccessList* list = list_of(index);
  return !list || lets_token_join(*list, token_key);
}

void PendingBatch::finish(std::uint32_t index, errc error, bool wanted) {
  Item& item = items[index];
  item.accepted |= error == errc{};
  item.wanted |= wanted;
  if (item.error == errc{} && error != errc::no_such_group) item.error = error;
  --item.copies;
  if (item.copies == 0) --incomplete;
}

PendingBatch::Run& PendingBatch::add_run(std::uint32_t first, std::uint32_t end) {
  Run& run = runs.emplace_front(
      Run{.first = first, .count = end - first, .has_one_name = true, .copies = 1});
  const std::string_view first_name = items[first].entry.name;
  std::uint64_t sequence = items[first].sequence;
  for (Item& item : std::span(items).subspan(first, run.count)) {
    ++item.copies;
    run.size += item.entry.size();
    if (item.sequence != sequence || item.entry.name != first_name) run.has_one_name = false;
    ++sequence;
  }
  return run;
}

void PendingBatch::finish(Run& run, errc error, bool wanted) {
  // A slow route's copy may be dropped once another has arrived, so the items learn that at once.
  if (wanted && !run.wanted) {
    run.wanted = true;
    for (Item& item : std::span(items).subspan(run.first, run.count)) item.wanted = true;
  }
  if (run.error == errc{} && error != errc::no_such_group) run.error = error;
  --run.copies;
  if (run.copies != 0) return;
  run.body = {};
  for (std::uint32_t index = run.first; index < run.first + run.count; ++index)
    finish(index, run.error, run.wanted);
}

// The copies that are kept for an outage do not share an encoding, because it would double the
// memory that they take.
Buffer PendingBatch::encode(Run& run) {
  if (run.copies == 0) return encode_items(run);
  if (run.body.empty()) run.body = encode_items(run);
  return run.body;
}

Buffer PendingBatch::encode_items(const Run& run) const {
  if (run.count == 1) {
    const std::string_view content = items[run.first].entry.content;
    return body.slice(static_cast<std::size_t>(content.data() - body.data()), content.size());
  }
  const bool is_plain_already = !name.empty() && run.has_one_name;
  if (is_plain_already)
    return wire::slice_batch(body, static_cast<std::uint32_t>(items.size()), run.first, run.count);
  wire::BatchWriter writer;
  writer.reserve(run.size, run.count);
  for (const Item& item : std::span(items).subspan(run.first, run.count)) {
    if (run.has_one_name) {
      writer.append_encoded(item.entry.content);
    } else {
      wire::NamedEntry{item.sequence, item.entry.name, item.entry.content}.append_to(writer);
    }
  }
  return writer.finish().body;
}

errc PendingBatch::error_of(const Item& item) const noexcept {
  // Without an acknowledgement, only this peer's own refusals are reported.
  if (ack == wire::AckMode::none && item.error == errc::timed_out) return {};
  if (ack == wire::AckMode::none || item.error != errc{} || item.accepted) return item.error;
  return errc::no_such_group;
}

bool PendingBatch::has_failed() const noexcept {
  return std::ranges::any_of(
      items, [this](const Item& item) { return item.copies == 0 && error_of(item) != errc{}; });
}

std::uint64_t PendingBatch::unreported_misses() const noexcept {
  if (!has_unassigned) return 0;
  return static_cast<std::uint64_t>(std::ranges::count_if(
      items, [this](const Item& item) { return item.unassigned && error_of(item) == errc{}; }));
}

// The result is a lower bound, even if the table lists peers that have gone.
std::uint64_t PendingBatch::members_reached(std::uint32_t index) const {
  const Tally& tally = tallies[index];
  const std::uint64_t distinct = tally.sum - std::min(tally.sum, tally.overlap);
  const auto others = std::ranges::count_if(
      tally.direct, [&](PeerRef peer) { return !tally.expected.contains(peer); });
  return std::max(tally.largest, std::min<std::uint64_t>(distinct, tally.expected.size())) +
         static_cast<std::uint64_t>(others);
}

// Whether one outcome can report this item together with the previous one.
bool PendingBatch::continues(std::uint32_t index) const {
  const Item& item = items[index];
  const Item& previous = items[index - 1];
  return item.copies == 0 && !item.reported && item.sequence == previous.sequence + 1 &&
         item.outcome == previous.outcome && item.wanted == previous.wanted &&
         item.in_group == previous.in_group && item.bypassed_root == previous.bypassed_root &&
         (item.outcome == no_outcome || item.offset == previous.offset + 1) &&
         error_of(item) == error_of(previous) &&
         (tallies.empty() || (members_reached(index) == members_reached(index - 1) &&
                              tallies[index].complete == tallies[index - 1].complete));
}

void PendingBatch::report(PeerRef self, const wire::MessageId& publisher) {
  const auto size = static_cast<std::uint32_t>(items.size());
  for (std::uint32_t first = 0; first < size; ++first) {
    const Item& item = items[first];
    if (item.copies != 0 || item.reported) continue;
    scribe::PublishOutcome outcome;
    if (item.outcome != no_outcome) outcome = outcomes[item.outcome];
    if (item.outcome == no_outcome && item.accepted) outcome.root = self;
    if (!item.in_group && outcome.stored_in.empty()) {
      outcome.epoch = 0;
      outcome.sequence = 0;
    }
    if (outcome.epoch != 0) outcome.sequence += item.offset;
    const errc error = error_of(item);
    // An equal error is left as it is, because it may carry a cause.
    if (outcome.error != error) outcome.error = error;
    if (error == errc{}) outcome.error = {};
    outcome.id = {};
    if (item.sequence != 0)
      outcome.id = {publisher.publisher, publisher.incarnation, item.sequence};
    outcome.no_members =
        !item.wanted && (!outcome.error || (error == errc::no_such_group && outcome.no_members));
    outcome.without_group = !item.in_group && !item.bypassed_root;
    outcome.bypassed_root = static_cast<bool>(item.bypassed_root);
    if (item.bypassed_root) outcome.root = item.bypassed_root;
    if (!tallies.empty()) {
      outcome.reach = tallies[first].complete ? wire::Reach{} : missed;
      outcome.reach.members = members_reached(first);
      outcome.reach.complete = tallies[first].complete;
    }
    outcome.offset = first;
    items[first].reported = true;
    for (; first + 1 < size && continues(first + 1); ++first) items[first + 1].reported = true;
    outcome.count = first + 1 - outcome.offset;
    done(outcome);
  }
}

}  // namespace canopy::channel
