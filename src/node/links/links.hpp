// TCP links between this peer and others: at most one for each process that is
// a peer, made when there is something to send, agreed by a handshake, closed
// when unused.
//
// Sending is best effort: messages wait in bounded outboxes, control before
// bulk, and what is dropped is counted. Between two peers the order within a
// class of traffic and lane (outbox.hpp) holds for as long as a link lives, also where the dials of
// two peers that know each other have crossed and one link gives way. A peer that does not
// answer is dialled again, after growing pauses, while something waits for it. A connection
// that an outage has silenced is replaced as soon as the peer can be dialled.
//
// One thread, the one that runs the io_context; nothing here blocks it but
// listen() with a host name, at start-up.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>

#include "base/peer.hpp"
#include "base/random.hpp"
#include "io/log_limit.hpp"
#include "io/tcp_listener.hpp"
#include "node/links/counters.hpp"
#include "node/links/dialer.hpp"
#include "node/links/link.hpp"
#include "node/links/link_events.hpp"
#include "node/links/link_rules.hpp"
#include "node/links/options.hpp"
#include "node/links/peer_book.hpp"
#include "node/links/tls/policy.hpp"
#include "overlay/wire/env.hpp"
#include "overlay/wire/hello.hpp"
#include "overlay/wire/message.hpp"

namespace canopy::net {

class Links final : private LinkHost {
 public:
  // `self`: what this peer says in its handshakes; its descriptor's incarnation
  // must be larger than at its last start. `seed` spreads pauses.
  Links(boost::asio::io_context& io, PeerTable& peers, LinkEvents& events, wire::Hello self,
        const LinkOptions& options, std::uint64_t seed);
  ~Links();
  Links(const Links&) = delete;
  Links& operator=(const Links&) = delete;

  // Accepts peers from now on; returns where, as port 0 lets the system choose.
  // Throws ListenError.
  Endpoint listen(const Endpoint& where);

  // Handshakes from now on say this. The id stays.
  void set_self(wire::Hello self);
  const wire::Hello& self() const noexcept { return self_; }
  // For new links. The options of dials stay as they are.
  void set_options(const LinkOptions& options) { options_ = options; }

  // Turns TLS on or replaces the credentials, and closes links that they would refuse. Without
  // credentials, only processes of this user on this machine are admitted. Unless proof is
  // `required`, any peer may make a plain connection.
  void use_tls(std::shared_ptr<const TlsCredentials> credentials, bool required);
  const TlsPolicy& tls() const noexcept { return tls_; }

  // Hands a message over for sending. Never calls back.
  void send(PeerRef to, wire::Message message);

  // Links with whoever is at this address; its name is resolved anew. `done`
  // comes once, never inside this call, unless Links goes before.
  void dial_seed(const Endpoint& seed, SeedDone done);

  // The general form of dial_seed(). It uses the first address that accepts a connection.
  void dial_address(std::vector<Endpoint> addresses, AddressDial request);

  // The process with this id to which there is a link, if any.
  PeerRef linked_peer(const Id& id) const;
  bool has_link(PeerRef peer);
  // What waits for the peer; beyond the limits of OutboxLimits the oldest goes.
  std::size_t queued_bytes(PeerRef peer);
  std::size_t queued_bytes(PeerRef peer, const Id& lane);
  wire::LinkStatus status(PeerRef peer);
  wire::LinkProgress progress(PeerRef peer);

  // Stops listening and dialling, writes all the messages that wait for
  // linked peers and closes, within drain_time_max; then calls `done`. Nothing
  // is received any more, and what is sent is dropped.
  void shutdown(std::function<void()> done);

  LinkCounters counters() const;

 private:
  // LinkHost
  void link_hello(Link& link, wire::Hello hello) override;
  void link_rejected(Link& link, const wire::HelloReject& reject) override;
  void link_frame(Link& link, const wire::Frame& frame) override;
  void link_alive(Link& link) override;
  void link_gather(Link& link, WriteBatch& batch) override;
  bool link_has_more(Link& link) override;
  void link_lost(Link& link, const StreamEnd& end) override;
  void link_gone(Link& link) override;
  bool has_distant_traffic() const override;

  // Dialling (links_dial.cpp)
  void dial_if_due(PeerEntry& entry);
  enum class Encryption { if_configured, off };
  void start_dial(PeerEntry& entry, std::vector<Endpoint> addresses, Encryption encryption);
  void start_dial(AddressDial request, std::vector<Endpoint> addresses, Encryption encryption);
  void dialled(PeerEntry& entry, DialResult result, Encryption encryption);
  void redial_without_tls(Link& link);
  std::vector<Endpoint> addresses_of(const PeerEntry& entry) const;
  void cancel_dial(PeerEntry& entry);
  void dial_failed(PeerEntry& entry, const std::string& text);
  void retry_later(PeerEntry& entry);
  void wait_to_retry(PeerEntry& entry, Duration pause);
  void retry(PeerEntry& entry);
  void greet(DialResult result, PeerEntry* wanted, AddressDial request, Encryption encryption,
             Duration delay = {});
  void greeting_failed(Link& link, const boost::system::error_code& error, const std::string& text);
  void accepted(boost::asio::ip::tcp::socket socket);
  std::shared_ptr<Link> make_link(Link::Side side, boost::asio::ip::tcp::socket socket);

  // Outages (links_redial.cpp)
  void check_for_outages();
  void redial_if_due(PeerEntry& entry);
  void redialled(PeerEntry& entry, DialResult result);

  // Handshakes (links_handshake.cpp)
  std::optional<std::string> authenticate(const Link& link, const std::string& name);
  std::optional<wire::HelloReject> refusal_of(const Link& link, const wire::Hello& hello) const;
  void answer_check(Link& link, const wire::Hello& hello);
  bool note_refusal(const Link& link, const wire::HelloReject& reject);
  void refuse_namesake(Link& link, const PeerDescriptor& other);
  void refuse(Link& link, const wire::HelloReject& reject);
  void refuse_quietly(Link& link, const wire::HelloReject& reject);
  void settle(Link& link, const wire::Hello& hello, PeerRef peer, PeerEntry& rival);
  void take(Link& link, const wire::Hello& hello, PeerRef peer);
  void take_beside(Link& link, PeerRef peer, PeerEntry& entry, Verdict verdict);
  PeerEntry* establish(Link& link, PeerEntry& entry, PeerRef peer);
  void report_seed(Link& link);
  void challenge(PeerEntry& entry, Link& link, const wire::Hello& hello, PeerRef peer);
  void challenge_won(PeerEntry& entry);
  void end_challenge(PeerEntry& entry, const wire::HelloReject& reject);
  void retire_others(const PeerEntry& entry, const PeerEntry* wanted);
  void retire(PeerEntry& entry);
  void end_handshake(Link& link);
  void drop(Link& link);

  // Established links (links.cpp)
  void gather_message(Link& link, const wire::Message& message, WriteBatch& batch);
  void lose_link(PeerEntry& entry, Disconnect reason);
  void report_lost_frames(const Link& link);
  std::shared_ptr<Link> another_link(const PeerEntry& entry, const Link& lost) const;
  void erase_if_unused(PeerEntry& entry);
  bool make_room_for_link();
  void close_idle(PeerEntry& entry);
  void recheck_certificates();
  void sweep_later();
  void sweep();
  void begin_shutdown();
  void end_shutdown();

  // Runs only while this object lives.
  template <class Call>
  auto guarded(Call call) const {
    return [alive = std::weak_ptr<const int>(alive_), call = std::move(call)](auto&&... args) {
      if (alive.lock()) call(std::forward<decltype(args)>(args)...);
    };
  }

  boost::asio::io_context& io_;
  PeerTable& peers_;
  LinkEvents& events_;
  wire::Hello self_;
  LinkOptions options_;
  Random random_;
  LinkCounters counters_;
  TlsPolicy tls_;
  std::shared_ptr<StreamPool> pool_ = std::make_shared<StreamPool>();
  PeerBook book_;
  Dialer dialer_;
  std::unique_ptr<TcpListener> listener_;
  std::map<std::uint64_t, std::shared_ptr<Link>> links_;  // every open one, by number
  std::uint64_t next_number_ = 1;
  std::size_t seeds_dialling_ = 0;
  std::map<std::string, std::size_t> handshakes_by_host_;  // accepted ones
  boost::asio::steady_timer sweep_timer_;
  boost::asio::steady_timer outage_timer_;
  bool sweep_armed_ = false;
  bool may_have_untrusted_links_ = false;  // since the credentials were replaced
  MonoTime distant_used_at_ = MonoTime::min();
  LogLimit log_;
  bool shutting_down_ = false;
  boost::asio::steady_timer shutdown_timer_;
  std::function<void()> shutdown_done_;
  std::shared_ptr<const int> alive_ = std::make_shared<const int>(0);
};

}  // namespace canopy::net
