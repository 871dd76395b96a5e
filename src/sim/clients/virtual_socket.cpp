#include "sim/clients/virtual_socket.hpp"

namespace canopy::sim {
namespace {

constexpr std::size_t socket_bytes_max = std::size_t{1} << 20;
constexpr Duration local_delay = std::chrono::microseconds(20);
constexpr Duration retransmission_interval = std::chrono::milliseconds(200);
constexpr Duration ping_interval = std::chrono::seconds(1);

}  // namespace

std::pair<VirtualSocket::Ref, VirtualSocket::Ref> VirtualSocket::pair(VirtualLoop& first,
                                                                      VirtualLoop& second) {
  const auto near = std::make_shared<VirtualSocket>(first);
  const auto far = std::make_shared<VirtualSocket>(second);
  near->other_ = far;
  near->other_host_ = second.host();
  far->other_ = near;
  far->other_host_ = first.host();
  return {near, far};
}

Duration VirtualSocket::delay(PeerCluster& cluster, NodeIndex from, NodeIndex to) {
  if (from == to || from == no_node || to == no_node) return local_delay;
  return local_delay + cluster.simulation().network().delay(from, to);
}

bool VirtualSocket::is_cut(PeerCluster& cluster, NodeIndex from, NodeIndex to) {
  return from != no_node && to != no_node &&
         cluster.simulation().network().cut(from, to, cluster.now());
}

VirtualSocket::VirtualSocket(VirtualLoop& loop)
    : cluster_(loop.cluster()), host_(loop.host()), loop_(loop.weak_from_this()) {}

void VirtualSocket::after(Duration delay, std::function<void(VirtualSocket&)> task) {
  const auto loop = loop_.lock();
  if (!loop) return;
  loop->after(delay, [weak = weak_from_this(), task = std::move(task)] {
    if (const auto self = weak.lock(); self && self->state_ == State::open) task(*self);
  });
}

// The other end answers on its own loop, so a paused process is silent.
void VirtualSocket::watch(Duration silence_max, std::function<void()> tick) {
  after(ping_interval, [silence_max, tick = std::move(tick)](VirtualSocket& self) {
    self.silence_ += ping_interval;
    if (self.silence_ > silence_max) return self.end("nothing has arrived in time");
    if (const auto other = self.other_.lock(); other && !self.is_cut()) {
      other->after({}, [](VirtualSocket& pinged) {
        if (const auto asking = pinged.other_.lock()) asking->silence_ = {};
      });
    }
    if (tick) tick();
    self.watch(silence_max, tick);
  });
}

void VirtualSocket::start(net::ChannelHandlers handlers) {
  handlers_ = std::make_shared<net::ChannelHandlers>(std::move(handlers));
  read_after({});
}

void VirtualSocket::set_reading(bool reading) {
  if (!std::exchange(reading_, reading) && reading) read_after({});
}

bool VirtualSocket::send(wire::EncodedFrame frame) {
  if (state_ == State::closed) return true;
  if (unread_bytes_ != 0 && unread_bytes_ + frame.size() > socket_bytes_max) {
    has_refused_ = true;
    return false;
  }
  unread_bytes_ += frame.size();
  transmit(std::move(frame));
  return true;
}

void VirtualSocket::close() {
  if (std::exchange(state_, State::closed) == State::closed) return;
  incoming_.clear();
  if (!is_cut())
    transmit(std::nullopt);
  else if (const auto other = other_.lock())
    other->incoming_.clear();
  handlers_.reset();
}

void VirtualSocket::transmit(std::optional<wire::EncodedFrame> frame) {
  const auto other = other_.lock();
  if (!other || other->state_ == State::closed) return;
  const Duration time = delay(cluster_, host_, other_host_);
  other->incoming_.push_back({cluster_.now() + time, std::move(frame)});
  other->read_after(time);
}

void VirtualSocket::read_after(Duration delay) {
  if (!std::exchange(read_is_due_, true)) after(delay, &VirtualSocket::read);
}

void VirtualSocket::read() {
  read_is_due_ = false;
  while (handlers_ && reading_ && !incoming_.empty()) {
    if (is_cut()) return read_after(retransmission_interval);
    if (const Duration wait = incoming_.front().due - cluster_.now(); wait > Duration())
      return read_after(wait);
    const std::optional<wire::EncodedFrame> frame = std::move(incoming_.front().frame);
    incoming_.pop_front();
    if (!frame) return end("end of stream");
    if (const auto other = other_.lock()) other->on_read_by_other(frame->size());
    const auto handlers = handlers_;
    handlers->frame(wire::view_of(*frame));
  }
}

void VirtualSocket::on_read_by_other(std::size_t bytes) {
  unread_bytes_ -= bytes;
  if (!has_refused_ || unread_bytes_ > socket_bytes_max / 2) return;
  has_refused_ = false;
  after({}, [](const VirtualSocket& self) {
    const auto handlers = self.handlers_;
    handlers->writable();
  });
}

void VirtualSocket::end(std::string_view reason) {
  const auto handlers = handlers_;
  close();
  if (handlers) handlers->closed(reason);
}

}  // namespace canopy::sim
