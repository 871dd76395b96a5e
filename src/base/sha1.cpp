#include "base/sha1.hpp"

#include <openssl/evp.h>

#include "base/assert.hpp"

namespace canopy {

std::array<std::uint8_t, 20> sha1(std::string_view bytes) {
  std::array<std::uint8_t, 20> digest{};
  unsigned size = 0;
  // Looking the algorithm up takes longer than hashing a name.
  static const EVP_MD* const algorithm = EVP_MD_fetch(nullptr, "SHA1", nullptr);
  const int ok = EVP_Digest(bytes.data(), bytes.size(), digest.data(), &size, algorithm, nullptr);
  CANOPY_ASSERT(ok == 1 && size == digest.size());
  return digest;
}

}  // namespace canopy
