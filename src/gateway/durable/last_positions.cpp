#include "gateway/durable/last_positions.hpp"

#include "overlay/durable/epochs.hpp"

namespace canopy::durable {

void LastPositions::follow(std::uint64_t log, const durable::Head& head) {
  constexpr std::size_t sweep_share = 8;  // bounds the cost of sweeping for each removed message
  if (head.first() > swept_to_ + positions_.size() / sweep_share) {
    swept_to_ = head.first();
    budget_->names -= boost::unordered::erase_if(
        positions_, [&](const auto& entry) { return entry.second < swept_to_; });
  }
  const bool may_fit_now =
      last_omitted_ >= head.first() && budget_->names <= budget_->names_max / 2;
  if (may_fit_now || log != log_ || head.epoch() != epoch_ || end_.sequence > head.last() ||
      end_ != durable::position_in(head, end_.sequence)) {
    budget_->names -= std::exchange(positions_, {}).size();
    log_ = log;
    epoch_ = head.epoch();
    end_ = {};
    swept_to_ = last_omitted_ = 0;
  }
  if (next() < head.first()) end_ = durable::position_in(head, head.first() - 1);
}

void LastPositions::add(const durable::Chunk& chunk, const durable::Head& head) {
  std::string_view names = chunk.names();
  const std::uint64_t end = chunk.position() + chunk.count();
  for (std::uint64_t position = names.empty() ? end - 1 : chunk.position(); position < end;
       ++position) {
    const wire::IdHash name = wire::hash_publish_id(names.empty() ? names : wire::take_name(names));
    if (budget_->names >= budget_->names_max && !positions_.contains(name))
      last_omitted_ = position;
    else if (positions_.insert_or_assign(name, position).second)
      ++budget_->names;
  }
  end_ = durable::position_in(head, end - 1);
}

std::optional<std::uint64_t> LastPositions::find(std::string_view name,
                                                 const durable::Head& head) const {
  const auto found = positions_.find(wire::hash_publish_id(name));
  if (found != positions_.end()) return found->second < head.first() ? 0 : found->second;
  if (last_omitted_ >= head.first()) return std::nullopt;
  return 0;
}

}  // namespace canopy::durable
