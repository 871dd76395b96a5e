// The anycasts or requests of this node for one group and one set of terms, oldest first.
//
// A search only finds a member, which answers with an invitation. The line then offers messages to
// that member directly, and gives them to another only after the member has refused them or has
// failed. A search that is delayed, rerouted or repeated can therefore not deliver a message twice.
// A member without room calls the line when it has some, which is an invitation without a search.
//
// Each message is in exactly one of three parts, and the line moves it between them:
//
//   AnycastQueue   It waits for its turn.
//   OpenSearches   A search is looking for a member for it.
//   OpenOffers     It has been offered to a member, whose receipt has not come yet.
//
// Three further parts decide where the oldest message goes next:
//
//   KnownMembers   The members that have invited the line, and whose turn it is.
//   SearchRounds   When to search although members are known.
//   SearchBackoff  How long to pause after a search that has found nobody.
//
// Each message has its own search while a peer on the way limits rates.
//
// A part of Anycasts. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>

#include "overlay/scribe/common/operations.hpp"
#include "overlay/scribe/request/anycast_queue.hpp"
#include "overlay/scribe/request/known_members.hpp"
#include "overlay/scribe/request/open_offers.hpp"
#include "overlay/scribe/request/open_searches.hpp"
#include "overlay/scribe/request/search_backoff.hpp"
#include "overlay/scribe/request/search_rounds.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

// The time that a large message may need on a link with the minimum rate. Sending it again sooner
// would only delay it further.
Duration transfer_time(const Config& config, const Buffer& body);

class AnycastLine {
 public:
  struct Terms {
    Id group;
    bool wants_reply = false;
    Patience patience = Patience::none;
    wire::ProofRef proof = nullptr;
    wire::Peers passed_over = {};  // These members must not get the messages.
  };

  using Caller = AnycastCaller;
  using Run = AnycastRun;

  // None of these functions may call the line before it returns.
  class Host {
   public:
    virtual void launch(std::uint64_t line, const wire::Anycast& search) = 0;
    virtual void transmit(PeerRef member, wire::Message message) = 0;
    virtual void finish(const Run& run, boost::system::error_code error, PeerRef member) = 0;
    // Sets the line's only timer, which calls tick().
    virtual void wake(std::uint64_t line, MonoTime at) = 0;
    virtual std::uint32_t next_turn(const Id& group) = 0;

   protected:
    ~Host() = default;
  };

  AnycastLine(Environment& core, const GroupTable& table, Host& host, std::uint64_t number,
              Terms terms);

  const Terms& terms() const noexcept { return terms_; }
  bool empty() const noexcept { return queue_.empty() && searches_.empty() && offers_.empty(); }
  // Whether the line is empty, and what it knows of members is out of date.
  bool is_spent() const;

  void add(Run run);
  // Takes a request out of the line, without finishing it.
  std::optional<Run> remove(std::uint64_t sequence);
  void fail_all(errc error);

  void on(const wire::AnycastReply& reply);
  void on(PeerRef from, const wire::AnycastInvitation& invitation);
  void on(PeerRef from, const wire::AnycastReceipt& receipt);
  void unreachable(PeerRef peer);
  void peer_failed(PeerRef peer);
  void tick();

 private:
  using Member = KnownMembers::Member;
  using Search = OpenSearches::Search;
  using Offer = OpenOffers::Offer;

  // The result of trying this node's own member.
  enum class OwnMember : std::uint8_t {
    offered,      // It has been offered the oldest messages.
    answering,    // It has room, but must first answer earlier offers. The line waits for that.
    unavailable,  // The messages have to go to another member.
  };

  // --- The queue ---
  void dispatch();
  bool dispatch_next(MonoTime now, std::uint32_t share);
  OwnMember offer_to_own_member();
  bool searches_each() const;
  void enqueue(Run run);
  void renew_streams();
  void finish(const Run& run, boost::system::error_code error, PeerRef member);

  // --- Searches ---
  void begin_search(MonoTime now, const wire::Peers& saturated = {});
  bool may_release(const Search& search);
  void release(OpenSearches::Iterator search);
  void launch(Search& search);
  void wait_out_rate_limit(OpenSearches::Iterator found, std::uint32_t retry_after_ms);
  bool doubts_refusal(const Search& search, MonoTime now) const;
  void found_nobody(OpenSearches::Iterator found, bool busy, bool under_repair);

  // --- Offers ---
  void offer_after_search(Member& member, Run run);
  void make_offer(Member& member, Run run, std::uint32_t backlog_max);
  void send(Offer& offer);

  // --- Failures and time ---
  void probe(PeerRef peer);
  void suspect(PeerRef peer);
  void tick_searches(MonoTime now);
  void postpone_if_queued(Offer& offer);
  void tick_offers(MonoTime now);
  errc timeout_of(const Run& run) const;
  Duration order_wait() const;
  MonoTime awaited_until(const Search& search) const;
  MonoTime spent_at() const;
  void wake(MonoTime at);
  wire::MessageId id_of(std::uint64_t sequence) const;

  Environment& core_;
  const GroupTable& table_;
  Host& host_;
  const std::uint64_t number_;
  const Terms terms_;

  AnycastQueue queue_;
  OpenSearches searches_;
  OpenOffers offers_;
  KnownMembers members_;
  SearchRounds rounds_;
  SearchBackoff backoff_;

  bool metered_ = false;  // A peer on the way limits rates. The line never forgets this.
  // Messages that were added up to this time count as having found no member with room.
  MonoTime starved_until_ = MonoTime::min();
  MonoTime renew_from_ = MonoTime::min();  // renew_streams() does nothing before this time.
  MonoTime added_at_{};                    // Run::since of the latest run.
  MonoTime timer_at_ = never;              // The time that the host's timer is set to.
};

}  // namespace canopy::scribe
