// The gateway's side of the protocol: it makes itself known, checks each call against the group's
// access list, and passes it to storage. Without storage it answers errc::no_storage.
#pragma once

#include <set>

#include "overlay/durable/bridge_progress.hpp"
#include "overlay/durable/definitions.hpp"

namespace canopy::durable {

class Server {
 public:
  Server(Host& host, FindLog find);

  // An empty `storage` withdraws the gateway. Gateways that share one have the same `store`.
  void set_storage(Storage storage, std::uint64_t store = 0, bool in_application = false);
  bool has_storage() const noexcept { return static_cast<bool>(storage_); }
  // Lists this peer among the gateways from now on, even without storage.
  void announce_bridge();
  void serve(const PeerDescriptor& from, Call&& call, const OnAnswer& done);
  // Applies retention to a log and reconciles its definition, retrying until that succeeds.
  void maintain(const Id& group);

  // Returns true if the message belongs to gateways_group().
  bool on_multicast(const wire::Multicast& message, const FindBridgeProgress& bridges);
  void on_detached(const Id& group);

 private:
  struct Request {
    PeerDescriptor from;
    Call call;
    OnAnswer done;
  };

  void join();
  void store(const Id& group, const Call& call, const OnAnswer& done);
  void create(const std::shared_ptr<Request>& request);
  void answer_rival(const Request& request);
  void note_forgotten_ids(const std::string& group, const Answer& answer);
  void check_afresh(const std::shared_ptr<Request>& request);
  bool is_allowed(const Request& request, const wire::GroupState& state);
  void execute(Request& request, const wire::GroupState& state);
  bool should_keep(const Request& request, const Id& group) const;
  void append_and_keep(Request& request, const Id& group);
  void keep_bodies(const Id& group, const Call& call, Answer& answer);
  void maintain_next();

  Host& host_;
  const Id gateways_ = scribe::group_id(gateways_group(), Id::bits);
  Storage storage_;
  std::uint64_t store_ = 0;      // It is 0 while the gateway waits for its database.
  bool in_application_ = false;  // The gateway runs in an application, and not in a daemon.
  bool has_bridged_ = false;     // announce_bridge() was called while there was no storage.
  Definitions definitions_;
  std::size_t request_bytes_ = 0;  // The size of the calls that have not been answered yet.
  std::set<Id> maintenance_due_;
  std::set<Id> maintaining_;
  Id last_maintained_;
  MonoTime next_ids_warning_ = {};
};

}  // namespace canopy::durable
