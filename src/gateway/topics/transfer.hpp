// One POST with libcurl. It verifies certificates, follows no redirects, uses no proxy, checks each
// resolved address before connecting, and reads at most 64 KiB of the response. Credentials in the
// URL are sent with basic authentication, and again with digest authentication if that is asked
// for.
#pragma once

#include <memory>
#include <string>

#include <curl/curl.h>

#include "gateway/topics/client.hpp"

namespace canopy::topics {

class Transfer {
 public:
  // The options must outlive the transfer.
  Transfer(const ClientOptions& options, const topic::HttpPost& request, topic::OnAttempt done);

  CURL* handle() const noexcept { return handle_.get(); }
  // Prepares the ended transfer to run once more, if the endpoint has sent a digest challenge.
  // That changes handle().
  bool accept_digest_challenge();
  void finish(CURLcode code) { done_(result(code)); }

 private:
  static curl_socket_t open_socket(void* self, curlsocktype purpose, curl_sockaddr* address);
  static std::size_t discard_response(char* data, std::size_t size, std::size_t count, void* self);
  topic::Attempt result(CURLcode code) const;

  const ClientOptions& options_;
  const Buffer body_;
  const topic::OnAttempt done_;
  std::unique_ptr<curl_slist, void (*)(curl_slist*)> headers_{nullptr, curl_slist_free_all};
  std::unique_ptr<CURL, void (*)(CURL*)> handle_{curl_easy_init(), curl_easy_cleanup};
  std::size_t response_bytes_ = 0;
  std::string denied_address_;
  bool had_permitted_address_ = false;
  bool may_use_digest_;
};

}  // namespace canopy::topics
