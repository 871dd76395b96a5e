#include "overlay/peer/subscriptions/request_book.hpp"

#include <chrono>
#include <utility>

#include "overlay/peer/common/values.hpp"

namespace canopy::node {

WantedReply RequestBook::issue(const wire::MessageId& id, std::uint32_t within_ms,
                               const std::shared_ptr<State>& subscription) {
  auto request = std::make_shared<detail::OpenRequest>(id, subscription, mailbox_, decline_);
  open_[id].push_back({request, subscription});
  return {std::chrono::milliseconds(within_ms), std::move(request)};
}

void RequestBook::settled(const wire::MessageId& id) {
  const auto found = open_.find(id);
  if (found == open_.end()) return;
  for (const Issued& issued : found->second) issued.subscription->admit_requests();
  std::erase_if(found->second, [](const Issued& issued) {
    const auto request = issued.request.lock();
    return !request || request->settled();
  });
  if (found->second.empty()) open_.erase(found);
}

bool RequestBook::take_back(const wire::MessageId& id) {
  const auto found = open_.find(id);
  if (found == open_.end() ||
      !found->second.back().subscription->take_back_request(to_message_id(id)))
    return false;
  open_.erase(found);
  return true;
}

void RequestBook::over(const wire::MessageId& id, boost::system::error_code reason) {
  const auto ended = open_.extract(id);
  if (ended.empty()) return;
  for (const Issued& issued : ended.mapped()) {
    if (const auto request = issued.request.lock()) request->end(reason);
    issued.subscription->admit_requests();
  }
}

}  // namespace canopy::node
