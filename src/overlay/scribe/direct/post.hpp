// Sends the messages of paths. One node can be publisher, root and member at once, so what it sends
// to itself waits here until the current step has ended. Not thread-safe.
#pragma once

#include <map>

#include "overlay/scribe/common/receiver_health.hpp"
#include "overlay/scribe/direct/records.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe::direct {

namespace step = wire::direct_step;

// The keys of one publisher's paths are adjacent.
inline std::uint64_t key_of(const wire::PathRef& path) noexcept {
  return std::uint64_t{path.publisher.index()} << 32 | path.serial;
}

inline wire::DirectCall call_of(const Id& group, const wire::PathRef& path, std::uint32_t step) {
  return {group, path.publisher, path.serial, step};
}

// Whether this node's link is not to limit the group: its subscribers all have the flow policy
// `drop`, or it has none and does not relay.
inline bool spares_link(const Config& config, const Group& group) {
  return group.is_member() ? group.local.drops : config.relay == RelayPolicy::receive_only;
}

// Whether nothing needs the root to see each message.
inline bool allows_paths(const Group& group) {
  return !group.order && !group.orders.durable &&
         (!group.access || (grant_of(group.list(), wire::Right::publish).everybody &&
                            !restricts_joining(group.list())));
}

// The message that a call carries.
inline wire::LastReply last_message_of(const wire::DirectCall& call) {
  return {
      .group = call.group, .found = true, .id = call.id, .body = call.body, .age_ms = call.age_ms};
}

class Post {
 public:
  explicit Post(Environment& core) : core_(core) {}

  // Every part reviews its paths this often. Silence is counted in reviews, so that a node does not
  // blame others for its own pause.
  Duration review_interval() const {
    return core_.config.heartbeat_interval / ReceiverHealth::ticks_per_heartbeat;
  }
  // The number of reviews in this time, plus the allowance for an answer in a wide ring.
  unsigned reviews_in(Duration span) const {
    return static_cast<unsigned>(core_.answer_time(span) / review_interval());
  }

  void send(PeerRef to, wire::Message message) {
    if (!records_.empty()) flush();  // The message must not overtake earlier records.
    pass_on(to, std::move(message));
  }

  // The message waits for send_routed(), because Pastry may deliver it to this node within the
  // call.
  void route(const Id& group, wire::RoutedBody body) {
    routed_.emplace_back(group, std::move(body));
  }
  void send_routed() {
    for (auto& [group, body] : std::exchange(routed_, {}))
      core_.pastry.route(group, std::move(body));
  }

  // Sends a control record with the next flush().
  void add(PeerRef to, const Record& record) {
    RecordWriter& writer = records_[to];
    writer.add(record);
    if (writer.size() >= wire::batch_bytes_max / 4) flush();
  }

  void flush() {
    for (auto& [peer, writer] : records_) {
      wire::DirectData data = writer.finish();
      data.urgent = true;
      pass_on(peer, std::move(data));
    }
    records_.clear();
  }

  bool is_idle() const noexcept { return records_.empty() && to_self_.empty() && routed_.empty(); }
  Fifo<wire::Message>& to_self() noexcept { return to_self_; }

 private:
  void pass_on(PeerRef to, wire::Message&& message) {
    if (to == core_.self) {
      to_self_.push(std::move(message));
    } else {
      core_.send(to, std::move(message));
    }
  }

  Environment& core_;
  std::map<PeerRef, RecordWriter> records_;
  Fifo<wire::Message> to_self_;
  std::vector<std::pair<Id, wire::RoutedBody>> routed_;
};

}  // namespace canopy::scribe::direct
