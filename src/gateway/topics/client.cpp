#include "gateway/topics/client.hpp"

#include <atomic>
#include <deque>
#include <map>
#include <mutex>
#include <thread>

#include "base/assert.hpp"
#include "gateway/topics/transfer.hpp"

namespace canopy::topics {

class Client::Loop {
 public:
  explicit Loop(ClientOptions options) : options_(std::move(options)) {
    CANOPY_ASSERT(curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK);
    replace_multi();
    thread_ = std::thread([this] { run(); });
  }

  ~Loop() {
    stopping_ = true;
    std::unique_lock lock(mutex_);
    curl_multi_wakeup(multi_);
    lock.unlock();
    thread_.join();
    for (const auto& [handle, transfer] : running_) curl_multi_remove_handle(multi_, handle);
    running_.clear();
    curl_multi_cleanup(multi_);
    curl_global_cleanup();
  }

  void post(topic::HttpPost request, topic::OnAttempt done) {
    const std::lock_guard lock(mutex_);
    waiting_.emplace_back(std::move(request), std::move(done));
    if (waiting_.size() == 1) curl_multi_wakeup(multi_);
  }

 private:
  void run() {
    constexpr int wait_ms_max = 1'000;
    ::pthread_setname_np(::pthread_self(), "canopy-webhook");
    while (!stopping_) {
      start_waiting();
      curl_multi_poll(multi_, nullptr, 0, wait_ms_max, nullptr);
      int active = 0;
      curl_multi_perform(multi_, &active);
      finish_completed();
    }
  }

  // Open connections and TLS sessions belong to the multi handle, and end with it.
  void replace_multi() {
    if (multi_ != nullptr) curl_multi_cleanup(multi_);
    multi_ = curl_multi_init();
    CANOPY_ASSERT(multi_ != nullptr);
    for (const CURLMoption limit : {CURLMOPT_MAXCONNECTS, CURLMOPT_MAX_TOTAL_CONNECTIONS})
      curl_multi_setopt(multi_, limit, static_cast<long>(options_.requests_max));
    cas_version_ = options_.cas ? options_.cas->version() : 0;
  }

  // After a reload of the certificates, new requests wait until the running ones have ended.
  void start_waiting() {
    const std::lock_guard lock(mutex_);
    if (options_.cas && options_.cas->version() != cas_version_) {
      if (!running_.empty()) return;
      replace_multi();
    }
    for (; !waiting_.empty() && running_.size() < options_.requests_max; waiting_.pop_front()) {
      auto& [request, done] = waiting_.front();
      start(std::make_unique<Transfer>(options_, request, std::move(done)));
    }
  }

  void start(std::unique_ptr<Transfer> transfer) {
    CURL* handle = transfer->handle();
    if (curl_multi_add_handle(multi_, handle) == CURLM_OK)
      running_.emplace(handle, std::move(transfer));
    else
      transfer->finish(CURLE_FAILED_INIT);
  }

  void finish_completed() {
    int remaining = 0;
    while (const CURLMsg* message = curl_multi_info_read(multi_, &remaining)) {
      const CURLcode code = message->data.result;
      auto transfer = std::move(running_.extract(message->easy_handle).mapped());
      curl_multi_remove_handle(multi_, transfer->handle());
      if (transfer->accept_digest_challenge())
        start(std::move(transfer));
      else
        transfer->finish(code);
    }
  }

  const ClientOptions options_;
  CURLM* multi_ = nullptr;  // replaced only with the mutex
  std::uint64_t cas_version_ = 0;
  std::map<CURL*, std::unique_ptr<Transfer>> running_;
  std::mutex mutex_;
  std::deque<std::pair<topic::HttpPost, topic::OnAttempt>> waiting_;
  std::atomic<bool> stopping_ = false;
  std::thread thread_;
};

Client::Client(ClientOptions options) : loop_(std::make_unique<Loop>(std::move(options))) {}

Client::~Client() = default;

void Client::post(topic::HttpPost request, topic::OnAttempt done) {
  loop_->post(std::move(request), std::move(done));
}

}  // namespace canopy::topics
