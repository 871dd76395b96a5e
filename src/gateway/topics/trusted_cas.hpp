// The certificates of --sns-http-ca. They are parsed here, because libcurl would either cache the
// file for a day or parse it for each connection. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

struct ssl_ctx_st;
struct x509_store_st;

namespace canopy::topics {

class TrustedCas {
 public:
  // Throws like reload().
  explicit TrustedCas(std::string path) : path_(std::move(path)) { reload(); }

  // Throws std::runtime_error, and keeps the previous certificates, if the file has none.
  void reload();
  bool apply_to(ssl_ctx_st* context) const;
  // Changes with each successful reload.
  std::uint64_t version() const noexcept { return version_; }
  const std::string& path() const noexcept { return path_; }

 private:
  const std::string path_;
  mutable std::mutex mutex_;
  std::shared_ptr<x509_store_st> store_;
  std::atomic<std::uint64_t> version_ = 0;
};

}  // namespace canopy::topics
