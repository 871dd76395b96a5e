// Filter and delivery policies. The first line is the policy, and the rest is a message.
#include <cstdint>
#include <string_view>

#include "storage/topic/policy/delivery_policy.hpp"
#include "storage/topic/policy/filter_policy.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace canopy::topic;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const std::string_view policy = input.substr(0, input.find('\n'));
  const std::string message(input.substr(input.find('\n') + 1));
  try {
    DeliveryPolicy::of_topic(policy).for_subscription(policy).subscription_json();
    FilterPolicy(policy, FilterScope::body).matches(parse_json(message).value_or(nullptr));
    FilterPolicy(policy, FilterScope::attributes)
        .matches(filter_document(
            {{"a", {"String.Array", false, message}}, {"b", {"Number", false, message}}}));
  } catch (const Rejection&) {
    // Any other exception is a finding.
  }
  return 0;
}
