// Holds back a join that needs a log until the group's root has confirmed a durable group.
//
// Joining a tree creates its group if there is none. A replay that did so would leave a best-effort
// group under the durable one's name, which acknowledges publishes and stores nothing.
// On the overlay's thread.
#pragma once

#include <functional>
#include <map>

#include "overlay/durable/host.hpp"
#include "overlay/peer/subscriptions/join_kind.hpp"

namespace canopy::node {

class ReplayGate {
 public:
  using Verdict = std::function<void(boost::system::error_code)>;

  explicit ReplayGate(durable::Host& host) : host_(host) {}

  // Calls `done` without an error if the join may proceed, and never within this call. A join that
  // resumes a log waits up to 20 s for a gateway to bring the group back.
  void check(const wire::GroupName& name, peer::GroupJoin kind, Verdict done);
  // Fails the checks that are under way.
  void end(boost::system::error_code reason);
  std::size_t size() const noexcept { return checks_.size(); }

 private:
  struct Check {
    wire::GroupName name;
    peer::GroupJoin kind;
    MonoTime deadline;
    Verdict done;
  };

  void ask(std::uint64_t number);
  void on_answer(std::uint64_t number, boost::system::error_code error,
                 const wire::GroupState& state);

  durable::Host& host_;
  std::map<std::uint64_t, Check> checks_;
  std::uint64_t checks_made_ = 0;
};

}  // namespace canopy::node
