// Fetches the cluster's signing key from the partition that holds it, when it is first needed.
#pragma once

#include <optional>
#include <vector>

#include "storage/topic/message/signing_key.hpp"
#include "storage/topic/state/host.hpp"
#include "storage/topic/state/lifetime.hpp"

namespace canopy::topic {

class Signer {
 public:
  explicit Signer(Host& host) : host_(host) {}

  const SigningKey* key() const { return key_ ? &*key_ : nullptr; }

  // Calls `done` when the key has arrived, or a short time after the attempt has failed.
  void fetch(Task done);

 private:
  void accept(const queue::Outcome& outcome);

  Host& host_;
  std::optional<SigningKey> key_;
  std::vector<Task> waiting_;
  Lifetime lifetime_;
};

}  // namespace canopy::topic
