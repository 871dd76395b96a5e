// The facts about a request that a policy can refer to, and the condition keys that expose them.
// Nothing here is specific to queues. An AccessRequest only views its caller's strings.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace canopy::queue {

// An empty string means that the request does not have that fact.
struct AccessRequest {
  std::string_view action;     // "SendMessage"
  std::string_view account;    // the caller's; empty if a service calls
  std::string_view principal;  // a user name, or the account id for the root user
  // The resource on whose behalf a service calls, and the owner of that resource.
  std::string_view source_arn = {};
  std::string_view source_account = {};
  std::string_view service = "sqs";       // the prefix of `action` in policies
  std::string_view calling_service = {};  // "sns.amazonaws.com"
  std::string_view source_ip = {};
  bool secure_transport = false;
  std::int64_t epoch_seconds = 0;
  const std::map<std::string, std::string>* resource_tags = nullptr;
  // Values of the service's own condition keys, by lower-case name: "sns:protocol".
  const std::map<std::string, std::string>* service_keys = nullptr;

  bool is_root_user() const noexcept { return !account.empty() && principal == account; }
};

// Whether the key's value, or its absence, is known for every request. `key` is in lower case.
bool is_global_condition_key(std::string_view key);

// Returns nothing if the request lacks the key. `key` is in lower case.
std::optional<std::string> condition_value(const std::string& key, const AccessRequest& request,
                                           std::string_view resource_arn);

// The caller's IAM ARN, in the partition of the resource. Empty if a service calls.
std::string principal_arn(const AccessRequest& request, std::string_view resource_arn);

}  // namespace canopy::queue
