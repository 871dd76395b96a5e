// Finds the last message of a name that its root may not have seen. It asks the peers that have
// routes or patterns for the name, and answers their questions. No I/O.
#pragma once

#include "overlay/delivery/last_names.hpp"
#include "overlay/delivery/overdue_notices.hpp"

namespace canopy::delivery {

class LastSearch {
 public:
  struct Found {
    wire::Multicast message;
    bool may_be_late = false;  // Its peer has been overdue since, and may lack a later message.
    std::uint32_t age_ms = 0;
  };
  using Done = std::function<void(const std::optional<Found>&)>;

  LastSearch(const interest::Host& host, const interest::Index& index,
             const OverdueNotices& notices, interest::SendFrame send)
      : host_(host), index_(index), notices_(notices), send_(std::move(send)) {}

  LastNames& names() noexcept { return names_; }
  // Asks the peers with routes to the name if `from_routes`, and otherwise those with matching
  // patterns. `done` may be called within the call.
  void find(const wire::GroupName& name, bool from_routes, Done done);
  // Whether the message that the tree has is newer than one of a route that may be late.
  bool is_tree_later(const wire::GroupName& name, const wire::Multicast& in_tree,
                     const wire::Multicast& routed) const;
  // This peer's route ends, so it sends the name's last message to the group's root.
  void leave_to_root(const wire::GroupName& name);
  // Returns whether the frame was for this class.
  bool on_frame(PeerRef from, const interest::pb::Frame& frame, const Buffer& body);
  void tick();

 private:
  struct Call {
    MonoTime deadline;
    Done done;
    std::size_t unanswered = 0;
    std::optional<wire::GroupName> routed = {};  // It is set if routes were asked.
    std::optional<Found> best = {};
  };

  void send_message(PeerRef to, interest::pb::Frame frame, std::uint64_t name_hash);
  void forget_if_stale(const wire::GroupName& name);
  PeerRef root_of(const wire::GroupName& name) const;
  void keep(std::string_view group, std::optional<Found> found);
  void give_up(const Call& call);

  const interest::Host& host_;
  const interest::Index& index_;
  const OverdueNotices& notices_;
  const interest::SendFrame send_;
  LastNames names_{host_.config.last_bytes_max / 2};
  std::map<std::uint64_t, Call> calls_;
  std::uint64_t last_call_ = 0;
};

}  // namespace canopy::delivery
