#include "storage/partition/partition.hpp"

#include <algorithm>

namespace canopy::node {

Extension* Partition::extension_for(const queue::Action& action) const {
  const auto* request = get_if<queue::ExtensionCall>(&action);
  if (request == nullptr) return nullptr;
  const auto found = extensions_.find(request->extension);
  return found == extensions_.end() ? nullptr : found->second.get();
}

void Partition::call(queue::Caller caller, queue::Action action,
                     std::shared_ptr<gateway::Call> call) {
  if (Extension* extension = extension_for(action))
    extension->call(std::move(caller), get<queue::ExtensionCall>(std::move(action)),
                    std::move(call));
  else
    queues_.call(std::move(caller), std::move(action), std::move(call));
}

void Partition::call_all(std::vector<gateway::Ask>& asks) {
  const bool queues_only = std::none_of(asks.begin(), asks.end(), [this](const gateway::Ask& ask) {
    return extension_for(ask.action) != nullptr;
  });
  if (queues_only)
    queues_.call_all(asks);
  else
    Service::call_all(asks);
}

}  // namespace canopy::node
