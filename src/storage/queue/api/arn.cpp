#include "storage/queue/api/arn.hpp"

#include <algorithm>
#include <utility>

#include "storage/queue/api/shard_name.hpp"

namespace canopy::queue {

namespace {

// The cloud that a region belongs to.
std::string_view partition_of(std::string_view region) {
  constexpr std::pair<std::string_view, std::string_view> others[] = {{"cn-", "aws-cn"},
                                                                      {"us-gov-", "aws-us-gov"},
                                                                      {"us-iso-", "aws-iso"},
                                                                      {"us-isob-", "aws-iso-b"}};
  for (const auto& [start, partition] : others)
    if (region.starts_with(start)) return partition;
  return "aws";
}

}  // namespace

std::string arn_of(const QueueName& queue) {
  std::string arn = "arn:";
  arn += partition_of(queue.region);
  return arn + ":sqs:" + queue.region + ":" + queue.account + ":" + unsharded(queue).name;
}

ArnFields split_arn(std::string_view arn) {
  const auto next = [&arn] {
    const std::string_view field = arn.substr(0, arn.find(':'));
    arn.remove_prefix(std::min(field.size() + 1, arn.size()));
    return field;
  };
  ArnFields fields{next(), next(), next(), next(), next(), {}};
  fields.resource = arn;
  return fields;
}

std::optional<QueueName> parse_arn(std::string_view arn) {
  const auto [scheme, partition, service, region, account, name] = split_arn(arn);
  // Partitions of other clouds ("aws-cn") name the same queues.
  if (scheme != "arn" || !partition.starts_with("aws") || service != "sqs") return std::nullopt;
  if (region.empty() || account.empty() || name.empty()) return std::nullopt;
  if (name.find(':') != std::string_view::npos || is_hidden_region(region)) return std::nullopt;
  return QueueName{std::string(region), std::string(account), std::string(name)};
}

bool is_account_id(std::string_view text) noexcept {
  return text.size() == 12 &&
         std::ranges::all_of(text, [](char c) { return c >= '0' && c <= '9'; });
}

}  // namespace canopy::queue
