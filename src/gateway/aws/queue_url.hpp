// Queues by their URLs: how callers name them, and how they are told.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "storage/queue/api/actions.hpp"

namespace canopy::gateway {

// Where a request came to, and on whose behalf: what a URL leaves open.
struct Place {
  std::string region;
  queue::AccountId account;
  std::string origin;  // "http://localhost:9324", by which the caller reached us
  // The region whose URLs do not name it. Empty means `region`.
  std::string default_region = {};
  // QueueUrls may have any valid path prefix, not just that of `origin`. For local callers, who
  // cannot know which prefixes proxies announce.
  bool accepts_any_prefix = false;
};

// Any of the forms that AWS or a local emulator has had:
//   http://HOST/ACCOUNT/NAME, with the region in HOST if it is one of
//     sqs.REGION.*, REGION.queue.*, queue.* and *.queue.amazonaws.com
//   http://HOST/queue/REGION/ACCOUNT/NAME, http://HOST/queue/NAME
// or Canopy's own http://HOST/ACCOUNT_REGION/NAME,
// such a path alone, or a NAME without any '/'. The path may begin with the prefix of
// place.origin and end with a slash. Nothing for any other text.
std::optional<queue::QueueName> parse_queue_url(std::string_view url, const Place& place);

// Uses ACCOUNT_REGION unless the account alone already leads to the right region. Either way the
// path has two segments, as on AWS, because clients take it apart.
std::string queue_url(const queue::QueueName& queue, const Place& place);

// Whether the text is SCHEME://HOST and nothing more.
bool is_url_without_path(std::string_view url);

// The region that a host says, as of sqs.REGION.amazonaws.com.
std::string_view region_of_host(std::string_view host);

}  // namespace canopy::gateway
