#include "base/sha1.hpp"

#include <openssl/sha.h>

namespace canopy {

// OpenSSL's newer interface first loads its configuration and providers. That would take a third of
// the time in which a local client connects and reads a small table.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
std::array<std::uint8_t, 20> sha1(std::string_view bytes) {
  std::array<std::uint8_t, 20> digest{};
  SHA_CTX context;
  SHA1_Init(&context);
  SHA1_Update(&context, bytes.data(), bytes.size());
  SHA1_Final(digest.data(), &context);
  return digest;
}
#pragma GCC diagnostic pop

}  // namespace canopy
