// Learns the NATS addresses of the daemons in this peer's leaf set, which clients reconnect to.
// Used on the node's executor only.
//
// Each daemon subscribes to its own id under a creator that remote clients cannot use. It sends its
// address to each leaf whose address it lacks, and the leaf answers with its own. A daemon with TLS
// then sends the hosts in its certificate, and a daemon without TLS answers with an empty list.
#pragma once

#include <functional>
#include <map>

#include <boost/asio/steady_timer.hpp>

#include "base/time.hpp"
#include "clients/nats/certified_hosts.hpp"
#include "clients/nats/long_outage.hpp"
#include "clients/session/hub.hpp"

namespace canopy::clients::nats {

class Discovery {
 public:
  // `changed` is called when is_ready() or addresses() has changed. Each review of the leaves also
  // updates `outage`. The executor must not run after the destruction.
  Discovery(Node& node, std::string own_address, CertifiedHosts own_hosts, LongOutage& outage,
            std::function<void()> changed);

  // Whether the node is in the ring and has its interest table.
  bool is_ready() const noexcept { return static_cast<bool>(subscription_); }
  // Without this daemon's once it has withdrawn.
  std::vector<std::string> addresses() const;
  // The hosts of the leaves that have sent both an address and a list, by that address.
  std::map<std::string, CertifiedHosts> certified_leaves() const;
  void set_hosts(CertifiedHosts hosts);

  void tick(MonoTime now);
  // Asks the leaves to stop listing this daemon.
  void withdraw();

 private:
  struct Leaf {
    std::uint64_t incarnation = 0;
    std::optional<std::string> address;  // empty if it has withdrawn
    MonoTime next_greeting{};
    std::optional<CertifiedHosts> hosts = {};
  };

  void join(Duration pause);
  void receive();
  void heard(const Message& message);
  void review(const std::vector<PeerInfo>& leaves, MonoTime now);
  void tell(const Key& peer, bool wants_answer);
  void tell_hosts(const Key& peer);

  Node& node_;
  LongOutage& outage_;
  std::string own_address_;
  CertifiedHosts own_hosts_;
  const std::function<void()> changed_;
  boost::asio::steady_timer retry_;
  Subscription subscription_;
  std::map<Key, Leaf> leaves_;
  MonoTime next_review_{};
};

}  // namespace canopy::clients::nats
