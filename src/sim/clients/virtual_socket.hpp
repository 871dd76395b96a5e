// One end of a connection between a simulated client and its daemon.
//
// It behaves like TCP: frames arrive in order after the hosts' delay, and wait while the hosts are
// cut off from each other. What an end has sent before it closes still arrives, unless they are cut
// off at that moment. The other end then notices nothing but silence.
#pragma once

#include <deque>

#include "node/links/channel.hpp"
#include "sim/clients/virtual_loop.hpp"

namespace canopy::sim {

class VirtualSocket final : public net::Channel,
                            public std::enable_shared_from_this<VirtualSocket> {
 public:
  using Ref = std::shared_ptr<VirtualSocket>;

  // Returns the ends in the order of their loops.
  static std::pair<Ref, Ref> pair(VirtualLoop& first, VirtualLoop& second);
  // The time that a frame takes. A host that is no_node is near all others, and never cut off.
  static Duration delay(PeerCluster& cluster, NodeIndex from, NodeIndex to);
  static bool is_cut(PeerCluster& cluster, NodeIndex from, NodeIndex to);

  explicit VirtualSocket(VirtualLoop& loop);

  // Like the pings of a WebSocket: the connection ends if the other process has not run, or has
  // been out of reach, for `silence_max`. Until then, `tick` is called once a second.
  void watch(Duration silence_max, std::function<void()> tick = {});

  void start(net::ChannelHandlers handlers) override;
  void set_reading(bool reading) override;
  bool send(wire::EncodedFrame frame) override;
  std::size_t queued_bytes() const override { return unread_bytes_; }
  void finish() override { close(); }
  void close() override;

 private:
  enum class State : std::uint8_t { open, closed };

  // Without a frame, it is the end of the stream.
  struct Segment {
    MonoTime due;
    std::optional<wire::EncodedFrame> frame;
  };

  void after(Duration delay, std::function<void(VirtualSocket&)> task);
  bool is_cut() const { return is_cut(cluster_, host_, other_host_); }
  void transmit(std::optional<wire::EncodedFrame> frame);
  void read_after(Duration delay);
  void read();
  void on_read_by_other(std::size_t bytes);
  void end(std::string_view reason);

  PeerCluster& cluster_;
  const NodeIndex host_;
  const std::weak_ptr<VirtualLoop> loop_;
  std::weak_ptr<VirtualSocket> other_;
  NodeIndex other_host_ = no_node;
  State state_ = State::open;
  std::shared_ptr<net::ChannelHandlers> handlers_;  // shared by a call under way
  std::deque<Segment> incoming_;
  std::size_t unread_bytes_ = 0;  // of those that this end has sent
  Duration silence_ = {};
  bool reading_ = true;
  bool read_is_due_ = false;
  bool has_refused_ = false;  // send() has returned false since the last `writable`
};

}  // namespace canopy::sim
