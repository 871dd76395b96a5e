#include "storage/queue/policy/policy_context.hpp"

#include <algorithm>
#include <array>
#include <ctime>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "base/text/wildcard.hpp"
#include "storage/queue/api/arn.hpp"

namespace canopy::queue {

namespace {

constexpr std::string_view resource_tag_prefix = "aws:resourcetag/";

struct KeyContext {
  const AccessRequest& request;
  std::string_view resource_arn;
};

struct GlobalKey {
  std::string_view name;
  std::string (*read)(KeyContext);  // returns an empty string for a missing key
};

template <auto member>
std::string request_field(KeyContext context) {
  return fmt::format("{}", context.request.*member);
}

template <auto member>
std::string resource_field(KeyContext context) {
  return std::string(split_arn(context.resource_arn).*member);
}

std::string current_time(KeyContext context) {
  return fmt::format("{:%Y-%m-%dT%H:%M:%S}Z",
                     fmt::gmtime(std::time_t{context.request.epoch_seconds}));
}

std::string principal_type(KeyContext context) {
  if (context.request.account.empty()) return {};
  return context.request.is_root_user() ? "Account" : "User";
}

std::string user_name(KeyContext context) {
  return std::string(context.request.is_root_user() ? "" : context.request.principal);
}

constexpr auto global_keys = std::to_array<GlobalKey>({
    {"aws:currenttime", current_time},
    {"aws:epochtime", request_field<&AccessRequest::epoch_seconds>},
    {"aws:principalaccount", request_field<&AccessRequest::account>},
    {"aws:principalarn", [](KeyContext c) { return principal_arn(c.request, c.resource_arn); }},
    {"aws:principalisawsservice",
     [](KeyContext c) { return fmt::format("{}", !c.request.calling_service.empty()); }},
    {"aws:principalservicename", request_field<&AccessRequest::calling_service>},
    {"aws:principalservicenameslist", request_field<&AccessRequest::calling_service>},
    {"aws:principaltype", principal_type},
    {"aws:requestedregion", resource_field<&ArnFields::region>},
    {"aws:resourceaccount", resource_field<&ArnFields::account>},
    {"aws:securetransport", request_field<&AccessRequest::secure_transport>},
    {"aws:sourceaccount", request_field<&AccessRequest::source_account>},
    {"aws:sourcearn", request_field<&AccessRequest::source_arn>},
    {"aws:sourceip", request_field<&AccessRequest::source_ip>},
    {"aws:sourceowner", request_field<&AccessRequest::source_account>},
    {"aws:userid", request_field<&AccessRequest::principal>},
    {"aws:username", user_name},
    {"aws:viaawsservice", [](KeyContext) { return std::string("false"); }},
});

// AWS, too, omits these for an untagged user with a long-term key outside any VPC or organization.
constexpr auto always_missing_keys = std::to_array<std::string_view>(
    {"aws:calledvia", "aws:calledviafirst", "aws:calledvialast", "aws:federatedprovider",
     "aws:multifactorauthage", "aws:multifactorauthpresent", "aws:principalorgid",
     "aws:principalorgpaths", "aws:principaltag/*", "aws:resourceorgid", "aws:resourceorgpaths",
     "aws:sourceidentity", "aws:sourceorgid", "aws:sourceorgpaths", "aws:sourcevpc",
     "aws:sourcevpce", "aws:tokenissuetime", "aws:vpcsourceip"});

}  // namespace

bool is_global_condition_key(std::string_view key) {
  return key.starts_with(resource_tag_prefix) ||
         std::ranges::find(global_keys, key, &GlobalKey::name) != global_keys.end() ||
         std::ranges::any_of(always_missing_keys, [key](std::string_view pattern) {
           return matches_pattern(pattern, key);
         });
}

std::optional<std::string> condition_value(const std::string& key, const AccessRequest& request,
                                           std::string_view resource_arn) {
  for (const GlobalKey& global : global_keys) {
    if (global.name != key) continue;
    std::string value = global.read({request, resource_arn});
    if (value.empty()) return std::nullopt;
    return value;
  }
  if (request.resource_tags != nullptr && key.starts_with(resource_tag_prefix)) {
    const std::string wanted = key.substr(resource_tag_prefix.size());
    for (const auto& [tag, value] : *request.resource_tags)
      if (lowered(tag) == wanted) return value;
  }
  if (request.service_keys != nullptr && request.service_keys->contains(key))
    return request.service_keys->at(key);
  return std::nullopt;
}

std::string principal_arn(const AccessRequest& request, std::string_view resource_arn) {
  if (request.account.empty()) return {};
  const std::string_view partition = split_arn(resource_arn).partition;
  if (request.is_root_user()) return fmt::format("arn:{}:iam::{}:root", partition, request.account);
  return fmt::format("arn:{}:iam::{}:user/{}", partition, request.account, request.principal);
}

}  // namespace canopy::queue
