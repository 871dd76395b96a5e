#include "overlay/peer/publish_gate.hpp"

#include <utility>

#include "overlay/wire/named_batch.hpp"

namespace canopy::node {

void PublishGate::close(std::set<GroupName> groups, std::function<void()> settled) {
  closed_ = std::move(groups);
  on_settled_ = std::move(settled);
  report_if_settled();
}

void PublishGate::when_used(std::function<void()> then) {
  if (is_used_) return then();
  on_used_ = std::move(then);
}

bool PublishGate::enter(std::uint32_t count) {
  if (!is_used_) {
    is_used_ = true;
    if (on_used_) on_used_();
  }
  if (closed_.empty()) pending_ += count;
  return closed_.empty();
}

void PublishGate::leave(std::uint32_t count) {
  pending_ -= count;
  report_if_settled();
}

void PublishGate::report_if_settled() {
  if (pending_ != 0 || !on_settled_) return;
  const std::function<void()> settled = std::exchange(on_settled_, nullptr);
  settled();
}

bool PublishGate::has_closed_name(const std::string& name, const std::string& creator,
                                  const wire::Batch& batch) const {
  if (!name.empty()) return closed_.contains({name, creator});
  for (wire::BatchReader reader(batch.body.view(), batch.count); !reader.done();)
    if (closed_.contains({std::string(wire::NamedEntry::parse(reader.next()).name), creator}))
      return true;
  return false;
}

}  // namespace canopy::node
