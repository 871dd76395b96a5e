#include "base/crypto.hpp"

#include <algorithm>
#include <memory>

#include <boost/endian/conversion.hpp>
#include <openssl/evp.h>

#include "base/assert.hpp"
#include "base/process.hpp"

namespace canopy {

namespace {

constexpr std::size_t block_size = 64;
using Block = std::array<std::uint8_t, block_size>;

// One hash under way at a time.
class Hasher {
 public:
  Hasher() : algorithm_(EVP_MD_fetch(nullptr, "SHA256", nullptr)), context_(EVP_MD_CTX_new()) {
    CANOPY_ASSERT(algorithm_ && context_);
  }

  void begin() { CANOPY_ASSERT(EVP_DigestInit_ex(context_.get(), algorithm_.get(), nullptr) == 1); }
  void add(std::string_view bytes) {
    CANOPY_ASSERT(EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1);
  }
  Sha256 end() {
    Sha256 digest{};
    unsigned size = 0;
    CANOPY_ASSERT(EVP_DigestFinal_ex(context_.get(), digest.data(), &size) == 1);
    return digest;
  }

  static Hasher& of_this_thread() { return per_thread<Hasher>(); }

 private:
  struct Free {
    void operator()(EVP_MD* algorithm) const { EVP_MD_free(algorithm); }
    void operator()(EVP_MD_CTX* context) const { EVP_MD_CTX_free(context); }
  };
  std::unique_ptr<EVP_MD, Free> algorithm_;
  std::unique_ptr<EVP_MD_CTX, Free> context_;
};

auto new_sip_context() {
  EVP_MAC* algorithm = EVP_MAC_fetch(nullptr, "SIPHASH", nullptr);
  CANOPY_ASSERT(algorithm);
  std::unique_ptr<EVP_MAC_CTX, decltype(&EVP_MAC_CTX_free)> context(EVP_MAC_CTX_new(algorithm),
                                                                    &EVP_MAC_CTX_free);
  EVP_MAC_free(algorithm);
  std::size_t size = sizeof(std::uint64_t);
  const std::array parameters{OSSL_PARAM_construct_size_t("size", &size),
                              OSSL_PARAM_construct_end()};
  CANOPY_ASSERT(context && EVP_MAC_CTX_set_params(context.get(), parameters.data()) == 1);
  return context;
}

Sha256 padded_hash(const Block& key, std::uint8_t pad, std::string_view bytes) {
  Block padded = key;
  for (auto& byte : padded) byte ^= pad;
  Hasher& hasher = Hasher::of_this_thread();
  hasher.begin();
  hasher.add({reinterpret_cast<const char*>(padded.data()), padded.size()});
  hasher.add(bytes);
  return hasher.end();
}

}  // namespace

Sha256 sha256(std::string_view bytes) {
  Hasher& hasher = Hasher::of_this_thread();
  hasher.begin();
  hasher.add(bytes);
  return hasher.end();
}

// The states behind a key's pads are not kept: that would save 0.05 us each.
Sha256 hmac_sha256(std::string_view key, std::string_view bytes) {
  Block block{};
  if (key.size() > block_size) {
    const Sha256 short_key = sha256(key);
    std::copy(short_key.begin(), short_key.end(), block.begin());
  } else {
    std::copy(key.begin(), key.end(), block.begin());
  }
  return padded_hash(block, 0x5c, view_of(padded_hash(block, 0x36, bytes)));
}

std::uint64_t sip_hash(const std::array<char, 16>& key, std::string_view bytes) noexcept {
  struct SipContext {
    decltype(new_sip_context()) value = new_sip_context();
  };
  const auto& context = per_thread<SipContext>().value;
  const auto raw = [](const char* data) { return reinterpret_cast<const unsigned char*>(data); };
  std::array<unsigned char, sizeof(std::uint64_t)> mac{};
  std::size_t size = 0;
  const bool done = EVP_MAC_init(context.get(), raw(key.data()), key.size(), nullptr) == 1 &&
                    EVP_MAC_update(context.get(), raw(bytes.data()), bytes.size()) == 1 &&
                    EVP_MAC_final(context.get(), mac.data(), &size, mac.size()) == 1;
  CANOPY_ASSERT(done);
  return boost::endian::load_little_u64(mac.data());
}

}  // namespace canopy
