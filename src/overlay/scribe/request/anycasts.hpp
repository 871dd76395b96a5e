// Anycast: a message to one willing member, near the sender. This is the origin's side.
//
// Messages wait in one line for each group and set of terms (anycast_line.hpp). Together the lines
// hold at most Config::pending_publishes_max messages and Config::pending_bytes_max bytes. Two
// members get a message only if the first one fails with it.
//
// A part of a Scribe node. Takes no memory before it is used. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <tuple>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>

#include <canopy/error.hpp>

#include "overlay/scribe/request/anycast_line.hpp"
#include "overlay/scribe/request/anycast_visits.hpp"

namespace canopy::scribe {

class Anycasts final : AnycastLine::Host {
 public:
  Anycasts(Environment& core, const GroupTable& table, AnycastVisits& visits, AnycastTaker& taker)
      : core_(core), table_(table), visits_(visits), taker_(taker) {}

  // The first message's id; zero if it cannot be sent, which `done` is told.
  wire::MessageId start(const wire::GroupName& name, Buffer body, const AnycastTerms& terms,
                        AnycastCompletion done);

  // --- For requests ---
  struct Request {
    const wire::Anycast& message;
    MonoTime since{};
    MonoTime deadline{};
    Patience patience = Patience::none;
    AnycastCompletion done;
  };
  // What forbids to send this now; errc{} if nothing does.
  errc refusal(const wire::GroupName& name, const Buffer& body, bool streamed = false) const;
  void begin(Request request);
  // Nobody is told any more how it ends.
  void forget(std::uint64_t sequence);

  void on(const wire::AnycastReply& reply);
  void on(PeerRef from, const wire::AnycastInvitation& invitation);
  void on(PeerRef from, const wire::AnycastReceipt& receipt);

  void unreachable(PeerRef peer);
  void peer_failed(PeerRef peer);
  void shut_down();
  void tick();
  MonoTime next_deadline() const { return state_ ? state_->timers.next() : never; }

 private:
  using Run = AnycastLine::Run;
  using Key = std::tuple<Id, bool, Patience, PublicKey>;
  struct State {
    std::map<std::uint64_t, AnycastLine> lines;  // by number
    std::map<Key, std::uint64_t> shared;         // the lines that later messages may join
    // By sequence, for requests and for messages that have been searched for.
    boost::unordered_flat_map<std::uint64_t, std::uint64_t> line_of;
    std::uint64_t lines_made = 0;
    std::size_t messages = 0;  // outside streams
    std::size_t streamed = 0;
    std::size_t bytes = 0;
    DeadlineSet<std::uint64_t> timers;
  };

  // AnycastLine::Host
  void launch(std::uint64_t line, const wire::Anycast& search) override;
  void transmit(PeerRef member, wire::Message message) override;
  void finish(const Run& run, boost::system::error_code error, PeerRef member) override;
  void wake(std::uint64_t line, MonoTime at) override;
  std::uint32_t next_turn(const Id& group) override;

  static Key key_of(const AnycastLine::Terms& terms);
  void add(AnycastLine::Terms terms, Run run);
  // For how many more messages. Streams have a limit of their own.
  std::size_t room(bool streamed) const;
  void release(const Run& run);
  AnycastLine* find(std::uint64_t number);
  void close_if_spent(std::uint64_t number);

  Environment& core_;
  const GroupTable& table_;
  AnycastVisits& visits_;
  AnycastTaker& taker_;
  std::unique_ptr<State> state_;
};

}  // namespace canopy::scribe
