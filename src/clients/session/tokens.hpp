// Clients, their bearer tokens and their rights. Plain values; docs/security.md describes the
// file format. Only digests are kept, so the time of a lookup reveals nothing about a token.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <canopy/message.hpp>

#include "base/crypto.hpp"
#include "clients/session/result.hpp"
#include "clients/session/rights.hpp"

namespace canopy::clients {

// Clients of the NATS protocol get their replies under names that begin like this.
inline constexpr std::string_view inbox_prefix = "_INBOX.";

struct Client {
  Sha256 digest{};
  Rights rights = Rights::none;  // for all names, and for the daemon as a whole
  bool is_local = false;         // it has the daemon's own rights in every group
  std::shared_ptr<const std::vector<ScopedRights>> scoped = {};  // null if there are none
  std::shared_ptr<const std::vector<QueueRights>> queues = {};   // likewise; see ParsedRights
  bool has_token = false;                                        // that the token file lists

  // The first eight hex digits of the token's SHA-256; empty without a token.
  std::string fingerprint() const;
  bool is_known() const noexcept { return rights != Rights::none || scoped || queues; }
  bool may(Rights wanted) const noexcept { return includes(rights, wanted); }
  // If the name is a pattern, the client needs the rights for every name that it matches.
  bool may(Rights wanted, const GroupName& group, bool is_pattern = false) const;
  // Takes a queue's name, or a pattern that must lie within one of the client's.
  bool may_use_queue(Rights wanted, std::string_view name) const;
};

class Tokens {
 public:
  Tokens() = default;  // refuses everybody
  static Tokens anonymous();
  // Both throw std::runtime_error. The message names the line, but never quotes it.
  static Tokens parse(std::string_view text);
  static Tokens load(const std::string& path, std::string_view option);

  // Likely mistakes in the file, which load() logs.
  const std::vector<std::string>& warnings() const noexcept { return warnings_; }

  // Is equal for files that grant the same, and reveals no token.
  std::string digest() const;

  // An unknown token has no rights.
  Client identify(std::string_view token) const;
  // Explains why identify() gave this token no rights.
  Result refusal(std::string_view token) const;
  // Whether a client that was identified before a reload still has all its rights.
  bool still_grants(const Client& client) const;

 private:
  Client find(const Sha256& digest) const;

  std::map<Sha256, Client> clients_;
  std::vector<std::string> warnings_;
  bool anonymous_ = false;
};

}  // namespace canopy::clients
