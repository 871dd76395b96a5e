// Requests go to the nearest seeder that has room, even if it hangs. Empty fetches fill such a
// seeder's places, so that the real ones pass it by. A working seeder answers them at once.
// A late answer shows an overloaded ring instead, which more requests would make worse.
#pragma once

#include "files/catalog.hpp"

namespace canopy::files {

class HungSeeders {
 public:
  explicit HungSeeders(Env& env) : env_(env) {}

  // A request has had no answer.
  void suspect();
  // Call it before each request. It sends nothing without a recent suspicion.
  void occupy(const Offer& offer);

 private:
  Env& env_;
  MonoTime probe_from_{};
  MonoTime probe_until_{};
  std::size_t probes_ = 0;
  Lifetime lifetime_;
};

}  // namespace canopy::files
