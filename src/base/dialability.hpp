// Whether other peers can connect to a node, as its latest check has found. Thread-safe.
//
// Such a node still reaches the peers that it dials itself, so only some operations fail, and their
// plain errors would point to the wrong cause.
#pragma once

#include <atomic>
#include <string_view>

#include <boost/system/error_code.hpp>

namespace canopy {

class Dialability {
 public:
  void set(bool is_dialable) noexcept { is_dialable_ = is_dialable; }

  // The fault and its remedies, or nothing.
  std::string_view advice() const noexcept {
    return is_dialable_ ? ""
                        : "this peer cannot be dialled, as happens behind NAT or a firewall: "
                          "advertise an address that other peers can reach, or use the client mode "
                          "(the option `server`) instead of joining the ring";
  }

  // Returns an equal error. Its message ends with the advice if the fault can have caused it.
  boost::system::error_code explain(const boost::system::error_code& error) const;

 private:
  std::atomic<bool> is_dialable_ = true;
};

}  // namespace canopy
