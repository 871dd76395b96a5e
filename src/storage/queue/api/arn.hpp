// Names of queues as Amazon writes them: "arn:PARTITION:sqs:REGION:ACCOUNT:NAME".
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "storage/queue/api/actions.hpp"

namespace canopy::queue {

std::string arn_of(const QueueName& queue);

// Nothing for what is no queue's ARN.
std::optional<QueueName> parse_arn(std::string_view arn);

// The fields of any service's ARN. Missing fields are empty, and `resource` may contain colons.
struct ArnFields {
  std::string_view scheme, partition, service, region, account, resource;
};
ArnFields split_arn(std::string_view arn);

// Whether the text consists of twelve digits.
bool is_account_id(std::string_view text) noexcept;

}  // namespace canopy::queue
