#include "gateway/declared_queues.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include <canopy/options.hpp>

#include "base/list_text.hpp"
#include "gateway/gateway_options.hpp"
#include "io/json_attribute.hpp"
#include "storage/partition/blocking_call.hpp"
#include "storage/partition/queue_service.hpp"
#include "storage/queue/validation/redrive.hpp"

namespace canopy::node {

namespace {

void create_or_update(gateway::Service& service, const queue::QueueName& name,
                      queue::Attributes attributes) {
  if (name.name.ends_with(".fifo")) attributes.emplace("FifoQueue", "true");
  auto outcome = call_and_wait(service, name.account, queue::CreateQueue{name, attributes, {}});
  if (outcome.has_error() && outcome.error().code == queue::ErrorCode::queue_name_exists) {
    attributes.erase("FifoQueue");
    outcome = call_and_wait(service, name.account, queue::SetQueueAttributes{name, attributes});
  }
  if (outcome.has_error())
    throw StartError(fmt::format("the queue '{}' cannot be created: {}{}", name.name,
                                 outcome.error().message, explain_attributes(attributes)));
}

void create_dead_letter_targets(gateway::Service& service, const GatewayOptions& options) {
  for (const GatewayQueue& declared : options.queues) {
    const auto text = declared.attributes.find("RedrivePolicy");
    if (text == declared.attributes.end()) continue;
    if (const auto policy = queue::parse_redrive_policy(text->second, to_limits(options)))
      create_or_update(service, policy->target, {});
  }
}

}  // namespace

std::optional<GatewayQueue> parse_queue(std::string_view text) {
  GatewayQueue queue;
  while (!text.empty()) {
    const std::string_view word = text.substr(0, find_separator(text, " \t\n\v\f\r"));
    text.remove_prefix(std::min(word.size() + 1, text.size()));
    if (word.empty()) continue;
    const std::size_t equals = word.find('=');
    const bool is_name = equals == std::string_view::npos;
    if (equals == 0 || is_name != queue.name.empty()) return std::nullopt;
    if (is_name)
      queue.name = word;
    else
      queue.attributes[std::string(word.substr(0, equals))] = word.substr(equals + 1);
  }
  if (queue.name.empty()) return std::nullopt;
  return queue;
}

void declare_queues(gateway::Service& service, const GatewayOptions& options) {
  const auto declare = [&](const std::string& name, queue::Attributes attributes) {
    create_or_update(service, {options.default_region, options.default_account, name},
                     std::move(attributes));
  };
  for (GatewayQueue declared : options.queues) {
    declared.attributes.erase("RedrivePolicy");
    declare(declared.name, std::move(declared.attributes));
  }
  // Now every declared dead-letter queue exists and has its RedriveAllowPolicy.
  for (const GatewayQueue& declared : options.queues)
    if (const auto redrive = declared.attributes.find("RedrivePolicy");
        redrive != declared.attributes.end())
      declare(declared.name, {*redrive});
}

std::string problem_with_declared_queues(const GatewayOptions& options, bool has_stored_queues) {
  if (options.queues.empty()) return {};
  QueueServiceOptions in_memory;
  in_memory.host.machine.limits = to_limits(options);
  try {
    QueueService service(in_memory);
    if (has_stored_queues) create_dead_letter_targets(service, options);
    declare_queues(service, options);
    return {};
  } catch (const StartError& error) {
    return error.what();
  }
}

}  // namespace canopy::node
