#include "storage/topic/handlers/endpoints.hpp"

#include <algorithm>

#include "base/text.hpp"
#include "base/text/daemon_groups.hpp"
#include "base/text/url.hpp"
#include "storage/queue/api/arn.hpp"
#include "storage/topic/api/rejection.hpp"

namespace canopy::topic {

namespace {

void check_url(const std::string& protocol, const std::string& url) {
  if (!url.starts_with(protocol + "://"))
    throw invalid("Endpoint must match the specified protocol");
  const std::string_view authority = split_url(url).authority;
  const std::string_view host = authority.substr(authority.rfind('@') + 1);
  if (host.empty() || host.front() == ':' || url.find_first_of(" \\") != std::string::npos)
    throw invalid("Endpoint Reason: the URL is malformed");
}

void check_queue_endpoint(const std::string& endpoint, bool fifo_topic) {
  if (!queue::parse_arn(endpoint)) throw invalid("SQS endpoint ARN");
  if (endpoint.ends_with(".fifo") && !fifo_topic)
    throw invalid(
        "Invalid parameter: Endpoint Reason: FIFO SQS Queues can not be subscribed to standard SNS "
        "topics");
}

void check_group(std::string_view group) {
  const std::size_t at = group.rfind('@');
  if (!is_valid_name(group.substr(0, at)) || !is_valid_name(group.substr(at + 1)) ||
      group.starts_with("canopy."))
    throw invalid(
        "Endpoint Reason: give a group as NAME or NAME@CREATOR; names that start with 'canopy.' "
        "are reserved");
  if (at == std::string_view::npos) return;
  const std::string id_text = std::string(group).erase(at, 1);
  if (id_text.starts_with(placement_group_name) || id_text.ends_with(daemon_creator))
    throw invalid("Endpoint Reason: this group is reserved for the daemons");
}

// Digits, with single separators between them.
bool is_phone_number(std::string_view text) {
  if (text.starts_with('+')) text.remove_prefix(1);
  bool after_digit = false;
  for (const char c : text) {
    const bool is_digit = c >= '0' && c <= '9';
    if (!is_digit && (!after_digit || (c != '-' && c != '.' && c != '/'))) return false;
    after_digit = is_digit;
  }
  return after_digit;
}

}  // namespace

void check_endpoint(const std::string& protocol, const std::string& endpoint, bool fifo_topic) {
  constexpr std::size_t endpoint_bytes_max = 2'048;
  if (endpoint.size() > endpoint_bytes_max || !is_printable(endpoint)) throw invalid("Endpoint");
  if (protocol == "sqs") return check_queue_endpoint(endpoint, fifo_topic);
  if (protocol == "canopy") return check_group(endpoint);
  if (protocol == "http" || protocol == "https") {
    check_url(protocol, endpoint);
  } else if (protocol == "sms") {
    if (!is_phone_number(endpoint))
      throw Rejection("InvalidParameter", "Invalid SMS endpoint: " + endpoint);
  } else if (protocol == "email" || protocol == "email-json") {
    if (endpoint.find('@', 1) == std::string::npos || endpoint.ends_with('@'))
      throw invalid("Email address");
  } else if (protocol == "lambda" || protocol == "firehose" || protocol == "application") {
    const queue::ArnFields arn = queue::split_arn(endpoint);
    if (arn.scheme != "arn" || arn.resource.empty() ||
        arn.service != (protocol == "application" ? "sns" : protocol))
      throw invalid(protocol + " endpoint ARN");
  } else {
    throw invalid("Amazon SNS does not support this protocol string: " + protocol);
  }
  if (fifo_topic) throw invalid("Invalid protocol type: " + protocol);
}

std::string without_password(std::string endpoint) {
  const std::string_view authority = split_url(endpoint).authority;
  const std::size_t colon = authority.find(':');
  const std::size_t at = authority.rfind('@');
  if (at != std::string_view::npos && colon < at)
    endpoint.replace(authority.data() - endpoint.data() + colon + 1, at - colon - 1, "****");
  return endpoint;
}

}  // namespace canopy::topic
