// Clients, their bearer tokens and their rights. Plain values; docs/http-api.md describes the
// file format. Only digests are kept, so the time of a lookup reveals nothing about a token.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/crypto.hpp"
#include "clients/session/result.hpp"

namespace canopy::clients {

// A bit set. `read` includes `subscribe`, and `admin` includes all others.
enum class Rights : std::uint8_t { none = 0, subscribe = 1, read = 3, publish = 4, admin = 15 };

inline constexpr std::pair<std::string_view, Rights> right_names[] = {
    {"subscribe", Rights::subscribe},
    {"read", Rights::read},
    {"publish", Rights::publish},
    {"admin", Rights::admin}};

struct Client {
  Sha256 digest{};
  Rights rights = Rights::none;
  bool is_local = false;  // it has the daemon's own rights in every group

  bool may(Rights wanted) const noexcept {
    return (static_cast<unsigned>(wanted) & ~static_cast<unsigned>(rights)) == 0;
  }
  // Throws InvalidRequest with status 403.
  void require(Rights wanted) const;
};

class Tokens {
 public:
  Tokens() = default;  // refuses everybody
  static Tokens anonymous();
  // Both throw std::runtime_error. The message names the line, but never quotes it.
  static Tokens parse(std::string_view text);
  static Tokens load(const std::string& path);

  // An unknown token has no rights.
  Client identify(std::string_view token) const;
  // Explains why identify() gave this token no rights.
  Result refusal(std::string_view token) const;
  // Whether a client that was identified before a reload still has all its rights.
  bool still_grants(const Client& client) const;

 private:
  Client find(const Sha256& digest) const;

  std::map<Sha256, Rights> rights_;
  bool anonymous_ = false;
};

}  // namespace canopy::clients
