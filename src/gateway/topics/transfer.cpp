#include "gateway/topics/transfer.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include <fmt/format.h>
#include <netdb.h>

#include "base/assert.hpp"
#include "io/descriptors.hpp"

namespace canopy::topics {

namespace {

bool has_credentials(std::string_view url) {
  url.remove_prefix(std::min(url.find("//"), url.size()));
  return url.substr(0, url.find_first_of("/?#", 2)).find('@') != std::string_view::npos;
}

CURLcode apply_cas(CURL*, void* context, void* cas) {
  return static_cast<TrustedCas*>(cas)->apply_to(static_cast<ssl_ctx_st*>(context))
             ? CURLE_OK
             : CURLE_SSL_CACERT_BADFILE;
}

}  // namespace

Transfer::Transfer(const ClientOptions& options, const topic::HttpPost& request,
                   topic::OnAttempt done)
    : options_(options),
      body_(request.body),
      done_(std::move(done)),
      may_use_digest_(has_credentials(request.url)) {
  CANOPY_ASSERT(handle_ != nullptr);
  const auto add_header = [this](const char* line) {
    headers_.reset(curl_slist_append(headers_.release(), line));
  };
  for (const std::string& header : request.headers) add_header(header.c_str());
  for (const char* suppressed : {"Expect:", "Accept:"}) add_header(suppressed);

  const auto set = [this](CURLoption option, auto value) {
    curl_easy_setopt(handle(), option, value);
  };
  set(CURLOPT_URL, request.url.c_str());
  set(CURLOPT_PROTOCOLS_STR, "http,https");
  set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  set(CURLOPT_PROXY, "");
  set(CURLOPT_HTTPHEADER, headers_.get());
  set(CURLOPT_POSTFIELDS, body_.empty() ? "" : body_.data());
  set(CURLOPT_POSTFIELDSIZE, static_cast<long>(body_.size()));
  set(CURLOPT_TIMEOUT, static_cast<long>(options.timeout.count()));
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_QUICK_EXIT, 1L);  // a timeout does not wait for a name lookup that hangs
  set(CURLOPT_OPENSOCKETFUNCTION, open_socket);
  set(CURLOPT_WRITEFUNCTION, discard_response);
  set(CURLOPT_HEADERFUNCTION, discard_response);
  for (const CURLoption data : {CURLOPT_OPENSOCKETDATA, CURLOPT_WRITEDATA, CURLOPT_HEADERDATA})
    set(data, this);
  set(CURLOPT_SSLVERSION, long{CURL_SSLVERSION_TLSv1_2});
  if (options.cas) {
    // A libcurl without OpenSSL has to read the file itself.
    const bool has_hook =
        curl_easy_setopt(handle(), CURLOPT_SSL_CTX_FUNCTION, apply_cas) == CURLE_OK;
    set(CURLOPT_SSL_CTX_DATA, options.cas.get());
    set(CURLOPT_CAINFO, has_hook ? nullptr : options.cas->path().c_str());
  }
  // With a directory of certificates, libcurl would parse the bundle again for each connection.
  const char* bundle = nullptr;
  curl_easy_getinfo(handle(), CURLINFO_CAINFO, &bundle);
  if (options.cas || bundle != nullptr) set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
}

bool Transfer::accept_digest_challenge() {
  if (!std::exchange(may_use_digest_, false)) return false;
  long status = 0;
  long offered = 0;
  curl_off_t elapsed_us = 0;
  curl_easy_getinfo(handle(), CURLINFO_RESPONSE_CODE, &status);
  curl_easy_getinfo(handle(), CURLINFO_HTTPAUTH_AVAIL, &offered);
  curl_easy_getinfo(handle(), CURLINFO_TOTAL_TIME_T, &elapsed_us);
  if (status != 401 || (static_cast<unsigned long>(offered) & CURLAUTH_DIGEST) == 0) return false;
  // The old handle remembers the challenge, and would take the next one for a wrong password.
  handle_.reset(curl_easy_duphandle(handle()));
  CANOPY_ASSERT(handle_ != nullptr);
  // With a choice of methods, libcurl asks for a new challenge with the whole message. With digest
  // alone it would send an empty body, which endpoints may reject.
  curl_easy_setopt(handle(), CURLOPT_HTTPAUTH, CURLAUTH_DIGEST | CURLAUTH_BASIC);
  const long left_ms = std::chrono::milliseconds(options_.timeout).count() - elapsed_us / 1'000;
  curl_easy_setopt(handle(), CURLOPT_TIMEOUT_MS, std::max(left_ms, 1L));
  response_bytes_ = 0;
  return true;
}

curl_socket_t Transfer::open_socket(void* self, curlsocktype, curl_sockaddr* address) {
  auto& transfer = *static_cast<Transfer*>(self);
  std::array<char, NI_MAXHOST> buffer{};
  ::getnameinfo(&address->addr, address->addrlen, buffer.data(), buffer.size(), nullptr, 0,
                NI_NUMERICHOST);
  const std::string_view text = buffer.data();
  if (!transfer.options_.addresses.permits(text.substr(0, text.find('%')))) {
    transfer.denied_address_ = text;
    return CURL_SOCKET_BAD;
  }
  transfer.had_permitted_address_ = true;
  return net::keep_from_children(
      ::socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol));
}

std::size_t Transfer::discard_response(char*, std::size_t, std::size_t count, void* self) {
  constexpr std::size_t response_bytes_max = 65'536;
  std::size_t& total = static_cast<Transfer*>(self)->response_bytes_;
  total += count;
  return total <= response_bytes_max ? count : 0;
}

// A status decides even if the rest of the response was too long or too slow.
topic::Attempt Transfer::result(CURLcode code) const {
  using topic::Attempt;
  long status = 0;
  curl_easy_getinfo(handle(), CURLINFO_RESPONSE_CODE, &status);
  if (status >= 200 && status < 300) return {};
  if (status >= 300)
    return {status >= 500 || status == 429 ? Attempt::retry : Attempt::failed,
            fmt::format("the endpoint responded with status {}", status)};
  if (!denied_address_.empty() && !had_permitted_address_)
    return {Attempt::failed,
            fmt::format("the address {} is denied (see --sns-http-allow)", denied_address_)};
  return {code == CURLE_URL_MALFORMAT ? Attempt::failed : Attempt::retry, curl_easy_strerror(code)};
}

}  // namespace canopy::topics
