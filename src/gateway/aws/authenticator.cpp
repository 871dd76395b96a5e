#include "gateway/aws/authenticator.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <openssl/crypto.h>

#include "base/text.hpp"
#include "base/text/excerpt.hpp"
#include "gateway/aws/queue_url.hpp"
#include "io/http/http_text.hpp"
#include "storage/queue/api/arn.hpp"

namespace canopy::gateway {

namespace {

constexpr std::string_view mismatch_advice =
    "The request signature we calculated does not match the signature you provided. Check your "
    "AWS Secret Access Key and signing method. Consult the service documentation for details.";

Failure wrong_signature(const Signature& signature, std::string_view canonical) {
  constexpr std::size_t shown_bytes_max = 32'768;
  return signature_does_not_match(
      fmt::format("{}\n\nThe Canonical String for this request should have been\n'{}'\n\n"
                  "The String-to-Sign should have been\n'{}'\n",
                  mismatch_advice, printable_excerpt(canonical, shown_bytes_max, "\n"),
                  string_to_sign(signature, canonical)));
}

// Explains why a request has no canonical form.
Failure altered_request(const Request& request, const Signature& signature) {
  for (const std::string& name : signature.signed_headers)
    if (request.field(name).empty())
      return signature_does_not_match(fmt::format("{} The signed header '{}' did not arrive.",
                                                  mismatch_advice,
                                                  printable_excerpt(name, max_name_size)));
  return signature_does_not_match(
      fmt::format("{} X-Amz-Content-SHA256 is not the hash of the body.", mismatch_advice));
}

// Tries the canonical request with the prefix restored. The path is its second line.
template <class Verify>
bool verify_with_prefix(std::string canonical, std::string_view prefix, Verify verify) {
  const std::size_t path = canonical.find('\n') + 1;
  const bool is_root = canonical.compare(path, 2, "/\n") == 0;
  if (verify(canonical.insert(path, prefix))) return true;
  return is_root && verify(canonical.erase(path + prefix.size(), 1));
}

bool equal_in_constant_time(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

// The key id of a request of the older signature version, or the like. A JSON
// body is no form: what it says are the user's words.
std::string old_key_id(const Request& request) {
  constexpr std::string_view name = "AWSAccessKeyId";
  const bool form = request.json_target().empty();
  for (const std::string_view text : {request.query(), form ? request.body : ""}) {
    if (text.find(name) == std::string_view::npos) continue;
    if (auto value = form_parameter(text, name)) return *std::move(value);
  }
  return {};
}

}  // namespace

void Authenticator::set_credentials(std::shared_ptr<const Credentials> credentials) {
  if (credentials == credentials_) return;
  credentials_ = std::move(credentials);
  keys_.clear();
}

boost::system::result<Identity, Failure> Authenticator::identify(const Request& request,
                                                                 std::int64_t now,
                                                                 const SigningTarget& target) {
  auto parsed = signature_of(request);
  if (parsed.has_error()) {
    if (!rules_.allow_anonymous) return parsed.error();
    const Signature claimed = claimed_credential(request);
    return unverified(request, claimed.key_id, claimed.region);
  }
  if (!*parsed) {
    if (!rules_.allow_anonymous) return missing_authentication_token();
    return unverified(request, old_key_id(request), {});
  }
  const Signature& signature = **parsed;
  const Credential* credential = credentials_->find(signature.key_id);
  if (!credential) {
    if (!rules_.allow_anonymous) return invalid_client_token();
    return unverified(request, signature.key_id, signature.region);
  }
  if (auto refused = check(request, signature, *credential, now, target))
    return *std::move(refused);
  return Identity{{credential->account, credential->user}, signature.region};
}

Identity Authenticator::unverified(const Request& request, std::string_view key_id,
                                   std::string_view region) const {
  if (region.empty()) region = region_of_host(request.field("host"));
  const std::string account(queue::is_account_id(key_id) ? key_id : rules_.default_account);
  return {{account, account}, std::string(region.empty() ? rules_.default_region : region)};
}

std::optional<Failure> Authenticator::check(const Request& request, const Signature& signature,
                                            const Credential& credential, std::int64_t now,
                                            const SigningTarget& target) {
  if (signature.service != target.service)
    return signature_does_not_match(
        fmt::format("Credential should be scoped to correct service: '{}'.", target.service));
  if (!signature.timestamp.starts_with(signature.date))
    return signature_does_not_match(
        fmt::format("Date in Credential scope does not match YYYYMMDD from ISO-8601 version of "
                    "date from HTTP: '{}' != '{}', from '{}'.",
                    signature.date, signature.timestamp.substr(0, 8), signature.timestamp));
  if (auto uncovered = check_coverage(request, signature, target.body_may_be_unsigned))
    return uncovered;
  if (auto late = check_time(signature, now)) return late;
  const auto canonical = canonical_request(request, signature);
  if (!canonical) return altered_request(request, signature);
  const Sha256& key = signing_key(signature, credential);
  const auto verify = [&](std::string_view text) {
    const Sha256 expected = hmac_sha256(view_of(key), string_to_sign(signature, text));
    return equal_in_constant_time(to_hex(view_of(expected)), signature.signature);
  };
  const std::string_view prefix = target.stripped_prefix;
  if ((!prefix.empty() && verify_with_prefix(*canonical, prefix, verify)) || verify(*canonical))
    return std::nullopt;
  return wrong_signature(signature, *canonical);
}

std::optional<Failure> Authenticator::check_time(const Signature& signature,
                                                 std::int64_t now) const {
  const auto signed_at = parse_timestamp(signature.timestamp);
  if (!signed_at)
    return incomplete_signature(
        fmt::format("Date must be in ISO-8601 'basic format'. Got '{}'.", signature.timestamp));
  const std::int64_t skew = rules_.clock_skew_seconds_max;
  if (*signed_at - now > skew)
    return signature_does_not_match(fmt::format(
        "Signature not yet current: {} is still later than {} ({} + {} min.)", signature.timestamp,
        format_timestamp(now + skew), format_timestamp(now), skew / 60));
  if (signature.presigned) {
    if (now - *signed_at > signature.expires.value_or(skew)) return request_expired();
  } else if (now - *signed_at > skew) {
    return signature_does_not_match(fmt::format(
        "Signature expired: {} is now earlier than {} ({} - {} min.)", signature.timestamp,
        format_timestamp(now - skew), format_timestamp(now), skew / 60));
  }
  return std::nullopt;
}

const Sha256& Authenticator::signing_key(const Signature& signature, const Credential& credential) {
  const std::string name = signature.key_id + '/' + signature.scope();
  const auto found = keys_.find(name);
  if (found != keys_.end()) return found->second;
  if (keys_.size() >= keys_max) keys_.clear();
  Sha256 key = hmac_sha256("AWS4" + credential.secret, signature.date);
  for (const std::string_view part :
       {std::string_view(signature.region), std::string_view(signature.service),
        std::string_view("aws4_request")})
    key = hmac_sha256(view_of(key), part);
  return keys_.emplace(name, key).first->second;
}

}  // namespace canopy::gateway
