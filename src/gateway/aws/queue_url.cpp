#include "gateway/aws/queue_url.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "base/text.hpp"
#include "base/text/url.hpp"
#include "gateway/aws/base_url.hpp"
#include "io/http/percent.hpp"
#include "storage/queue/api/arn.hpp"

namespace canopy::gateway {

namespace {

template <std::size_t max>
struct Parts {
  std::array<std::string_view, max> at;
  std::size_t size = 0;
};

// The first `max` of them: what comes behind is not looked at.
template <std::size_t max>
Parts<max> split(std::string_view text, char separator) {
  Parts<max> parts;
  while (parts.size < max) {
    const std::size_t end = text.find(separator);
    parts.at[parts.size++] = text.substr(0, end);
    if (end == std::string_view::npos) break;
    text.remove_prefix(end + 1);
  }
  return parts;
}

// "us-east-1", "us-gov-west-1": letters, digits and at least one hyphen.
bool is_region(std::string_view text) {
  return text.find('-') != std::string_view::npos && text.size() <= 32 &&
         std::all_of(text.begin(), text.end(), [](char c) {
           return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-';
         });
}

// Clients of emulators also sign for regions such as "local".
std::optional<queue::QueueName> queue_in_region(std::string_view encoded_region,
                                                std::string_view account, std::string_view name) {
  constexpr std::size_t region_bytes_max = 64;
  std::string region;
  percent_decode(encoded_region, false, region);
  if (name.empty() || region.size() > region_bytes_max || !is_valid_name(region) ||
      queue::is_hidden_region(region))
    return std::nullopt;
  return queue::QueueName{std::move(region), std::string(account), std::string(name)};
}

}  // namespace

std::string_view region_of_host(std::string_view host) {
  const auto labels = split<3>(host.substr(0, host.find(':')), '.');
  for (std::size_t i = 0; i + 1 < labels.size; ++i) {
    const std::string_view label = labels.at[i];
    const std::string_view next = labels.at[i + 1];
    if ((label == "sqs" || label == "sts") && is_region(next)) return next;
    if (next == "queue" && is_region(label)) return label;
  }
  // The oldest endpoint of all.
  return host.starts_with("queue.amazonaws.com") ? "us-east-1" : std::string_view();
}

bool is_url_without_path(std::string_view url) {
  const UrlParts parts = split_url(url);
  return !parts.authority.empty() && parts.path.empty();
}

std::optional<queue::QueueName> parse_queue_url(std::string_view url, const Place& place) {
  const UrlParts parts = split_url(url);
  const auto named = [&](std::string_view region, std::string_view account,
                         std::string_view name) -> std::optional<queue::QueueName> {
    if (name.empty()) return std::nullopt;
    return queue::QueueName{std::string(region.empty() ? std::string_view(place.region) : region),
                            std::string(account), std::string(name)};
  };
  if (url.find('/') == std::string_view::npos) return named({}, place.account, url);
  const std::string_view prefix =
      place.accepts_any_prefix ? longest_prefix(parts.path) : split_url(place.origin).path;
  const std::string_view path = without_trailing_slashes(without_prefix(parts.path, prefix));
  if (!path.starts_with('/')) return std::nullopt;
  const auto [steps, count] = split<5>(path.substr(1), '/');
  if (count == 4 && steps[0] == "queue" && queue::is_account_id(steps[2]))
    return queue_in_region(steps[1], steps[2], steps[3]);
  if (count != 2) return std::nullopt;
  if (is_regional_account(steps[0])) {
    const std::size_t separator = steps[0].find('_');
    return queue_in_region(steps[0].substr(separator + 1), steps[0].substr(0, separator), steps[1]);
  }
  if (queue::is_account_id(steps[0]))
    return named(region_of_host(parts.authority), steps[0], steps[1]);
  if (steps[0] == "queue") return named(region_of_host(parts.authority), place.account, steps[1]);
  return std::nullopt;
}

std::string queue_url(const queue::QueueName& queue, const Place& place) {
  std::string_view implied = region_of_host(split_url(place.origin).authority);
  if (implied.empty()) implied = place.default_region;
  if (queue.region == place.region && (implied.empty() || queue.region == implied))
    return fmt::format("{}/{}/{}", place.origin, queue.account, queue.name);
  std::string region;
  percent_encode(queue.region, false, region);
  return fmt::format("{}/{}_{}/{}", place.origin, queue.account, region, queue.name);
}

}  // namespace canopy::gateway
