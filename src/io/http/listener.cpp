#include "io/http/listener.hpp"

#include <algorithm>
#include <utility>

#include <boost/asio/post.hpp>

#include "io/clock.hpp"
#include "io/http/tls_context.hpp"
#include "io/log.hpp"

namespace canopy::net {

using boost::asio::ip::tcp;

namespace {

constexpr auto listener_tick_interval = std::chrono::milliseconds(500);
constexpr auto unused_listener_tick_interval = std::chrono::seconds(5);

// A connection may close, and so leave the list, while it is used.
template <class Use>
void for_each_connection(const std::list<std::shared_ptr<Connection>>& all, const Use& use) {
  for (auto next = all.begin(); next != all.end();) std::invoke(use, *std::shared_ptr(*next++));
}

}  // namespace

std::unique_ptr<gateway::TlsContext> load_tls(const std::string& certificate_file,
                                              const std::string& key_file) {
  if (certificate_file.empty() && key_file.empty()) return nullptr;
  return std::make_unique<gateway::TlsContext>(certificate_file, key_file);
}

void reload_file(const std::string& path, std::string_view option,
                 std::vector<std::string>& problems, const std::function<void()>& load) {
  if (path.empty()) return;
  try {
    load();
    log::info("reloaded {} for {}", path, option);
  } catch (const std::runtime_error& error) {
    log::error("{}: keeping the previous values", error.what());
    problems.emplace_back(error.what());
  }
}

Listener::Listener(const std::vector<boost::asio::io_context*>& loops, Options options,
                   Handlers handlers)
    : options_(std::move(options)),
      handlers_(std::move(handlers)),
      tls_(load_tls(options_.certificate_file, options_.key_file)) {
  acceptor_.emplace(*loops.front(), options_.listen, std::bind_front(&Listener::accept, this),
                    options_.option);
  endpoint_ = acceptor_->endpoint();
  for (boost::asio::io_context* io : loops)
    tick(*loops_.emplace_back(std::make_unique<Loop>(Loop{*io})));
}

Listener::~Listener() {
  for (const auto& loop : loops_) for_each_connection(loop->connections, &Connection::close);
}

void Listener::accept(tcp::socket socket) {
  ++traffic_.accepted;
  // A new descriptor has the lowest free number, so all below it are in use.
  if (traffic_.connections >= options_.connections_max ||
      static_cast<std::size_t>(socket.native_handle()) >= options_.descriptors_max) {
    ++traffic_.refused;
    return handlers_.refused(client_of(socket));
  }
  ++traffic_.connections;
  const std::size_t index = turn_++ % loops_.size();
  if (index == 0) return serve(index, std::move(socket));
  boost::system::error_code ignored;
  const tcp protocol = socket.local_endpoint(ignored).protocol();
  boost::asio::post(loops_[index]->io, [this, index, protocol, file = socket.release(ignored)] {
    tcp::socket moved(loops_[index]->io);
    boost::system::error_code failed;  // then the first read closes the connection
    moved.assign(protocol, file, failed);
    serve(index, std::move(moved));
  });
}

void Listener::serve(std::size_t index, tcp::socket socket) {
  Loop& loop = *loops_[index];
  if (std::exchange(loop.is_unused, false)) wait_for_tick(loop, {});
  const auto place = loop.connections.emplace(loop.connections.end());
  const auto closed = [this, &loop, place] {
    loop.connections.erase(place);
    if (loop.stopping && loop.connections.empty()) loop.timer.cancel();
    if (--traffic_.connections != 0) return;
    const std::lock_guard lock(mutex_);
    all_closed_.notify_all();
  };
  const auto connection = *place =
      std::make_shared<Connection>(std::move(socket), tls_.get(), traffic_, closed);
  connection->start(handlers_.serve(index, connection));
}

// One timer serves the deadlines and heartbeats of all connections.
void Listener::tick(Loop& loop) {
  const MonoTime now = mono_now();
  for_each_connection(loop.connections, [now](Connection& connection) { connection.tick(now); });
  if (handlers_.tick && &loop == loops_.front().get()) handlers_.tick(now);
  if (loop.stopping && loop.connections.empty()) return;
  loop.is_unused = loop.connections.empty();
  wait_for_tick(loop,
                loop.is_unused ? Duration(unused_listener_tick_interval) : listener_tick_interval);
}

void Listener::wait_for_tick(Loop& loop, Duration pause) {
  loop.timer.expires_after(pause);
  loop.timer.async_wait([this, &loop](boost::system::error_code error) {
    if (!error) tick(loop);
  });
}

// Only the first loop sends connections to the others, so this arrives behind the last of them.
void Listener::stop(void (Connection::*end)()) {
  boost::asio::post(loops_.front()->io, [this, end] {
    acceptor_.reset();
    for (const auto& each : loops_)
      boost::asio::post(each->io, [&loop = *each, end] {
        loop.stopping = true;
        for_each_connection(loop.connections, end);
        if (loop.connections.empty()) loop.timer.cancel();
      });
  });
}

bool Listener::wait_until_closed(Duration time_max) {
  std::unique_lock lock(mutex_);
  return all_closed_.wait_for(lock, time_max, [this] { return traffic_.connections == 0; });
}

}  // namespace canopy::net
